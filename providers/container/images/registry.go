package images

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/mulgadc/spinifex/foundation/stall"
	"github.com/mulgadc/spinifex/providers/container"
)

// stallTimeout is how long a registry may send nothing. A pull that makes progress has no time limit.
const stallTimeout = 30 * time.Second

// ErrStalled is a registry that has stopped sending.
var ErrStalled = errors.New("no data from the registry")

func hostPlatform() v1.Platform { return v1.Platform{OS: "linux", Architecture: runtime.GOARCH} }

func remoteOptions(ctx context.Context, via http.RoundTripper, more ...remote.Option) []remote.Option {
	watched := stall.Transport{Next: via, Timeout: stallTimeout, Err: ErrStalled}
	return append(more, remote.WithContext(ctx), remote.WithTransport(watched), remote.WithPlatform(hostPlatform()))
}

// fetch gets the manifest of an image for this host's architecture, and the digest that the reference has in the
// registry. Layers are read later, under the same ctx.
func fetch(ctx context.Context, reference string, via http.RoundTripper,
	options ...remote.Option) (image v1.Image, digest string, err error) {
	ref, err := name.ParseReference(reference)
	if err != nil {
		return nil, "", err
	}
	found, err := remote.Get(ref, remoteOptions(ctx, via, options...)...)
	if err == nil {
		digest = found.Digest.String()
		image, err = found.Image()
	}
	if answer, ok := errors.AsType[*transport.Error](err); ok && answer.StatusCode == http.StatusNotFound {
		err = fmt.Errorf("%w: %w", container.ErrNotFound, err)
	}
	return image, digest, err
}

// Flatten returns the files of a registry's image as one tar archive. Hard links may come before their targets.
func Flatten(ctx context.Context, reference string) (io.ReadCloser, error) {
	image, _, err := fetch(ctx, reference, http.DefaultTransport)
	if err != nil {
		return nil, fmt.Errorf("pull image %s: %w", reference, err)
	}
	return mutate.Extract(image), nil
}

// FlattenArchive is Flatten for a file that "docker save" has written.
func FlattenArchive(path string) (io.ReadCloser, error) {
	image, err := tarball.ImageFromPath(path, nil)
	if err != nil {
		return nil, fmt.Errorf("read the archive in docker save format: %w", err)
	}
	return mutate.Extract(image), nil
}
