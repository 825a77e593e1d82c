package mirror

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"time"
)

const ociType = "application/vnd.oci.image."

type blob struct {
	mediaType string
	content   []byte
}

func (b blob) digest() string { return fmt.Sprintf("sha256:%x", sha256.Sum256(b.content)) }

func (b blob) descriptor() string {
	return fmt.Sprintf(`{"mediaType":%q,"digest":%q,"size":%d}`, b.mediaType, b.digest(), len(b.content))
}

// image has its parts by digest, and the manifest also by tag.
type image map[string]blob

// pauseImage packs catatonit, a static program that with -P only waits and reaps.
func pauseImage(program []byte) (image, error) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	if err := w.WriteHeader(&tar.Header{Name: "pause", Mode: 0o755, Size: int64(len(program))}); err != nil {
		return nil, err
	}
	_, err := w.Write(program)
	if err := errors.Join(err, w.Close()); err != nil {
		return nil, err
	}
	layer := blob{ociType + "layer.v1.tar", archive.Bytes()}
	config := blob{ociType + "config.v1+json", fmt.Appendf(nil, `{"os":"linux","architecture":%q,
		"config":{"User":"65535:65535","Entrypoint":["/pause","-P"]},"rootfs":{"type":"layers","diff_ids":[%q]}}`,
		runtime.GOARCH, layer.digest())}
	manifest := blob{mediaType: ociType + "manifest.v1+json"}
	manifest.content = fmt.Appendf(nil, `{"schemaVersion":2,"mediaType":%q,"config":%s,"layers":[%s]}`,
		manifest.mediaType, config.descriptor(), layer.descriptor())
	return image{"latest": manifest, manifest.digest(): manifest, config.digest(): config, layer.digest(): layer}, nil
}

func (i image) serve(w http.ResponseWriter, r *http.Request, reference string) {
	part, found := i[reference]
	if !found {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", part.mediaType)
	w.Header().Set("Docker-Content-Digest", part.digest())
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(part.content))
}
