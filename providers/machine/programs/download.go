package programs

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/stall"
)

const (
	maxProgram  = 1 << 30
	wordTimeout = 30 * time.Second
	// stallTimeout is how long the mirror may send nothing.
	stallTimeout = time.Minute
)

var errStalled = errors.New("no data from the mirror")

func (s Store) download(ctx context.Context, release Release, dir string, progress func(string)) error {
	for _, name := range kubernetesPrograms {
		progress("downloading " + name + " v" + release.Version)
		path := "v" + release.Version + "/bin/linux/" + runtime.GOARCH + "/" + name
		want, err := s.digest(ctx, release, name, path)
		if err != nil {
			return err
		}
		sum := sha256.New()
		if err := s.get(ctx, path, func(body io.Reader) error {
			return writeProgram(filepath.Join(dir, name), io.TeeReader(io.LimitReader(body, maxProgram), sum))
		}); err != nil {
			return err
		}
		if have := hex.EncodeToString(sum.Sum(nil)); !strings.EqualFold(have, want) {
			return fmt.Errorf("%s has the SHA-256 digest %s, but its release says %.64q", path, have, want)
		}
	}
	return nil
}

// digest returns the one that a program must have. The mirror is not trusted for a release that has pinned digests.
func (s Store) digest(ctx context.Context, release Release, program, path string) (string, error) {
	if len(release.Digests) == 0 {
		return s.firstWord(ctx, path+".sha256")
	}
	pinned := release.Digests[runtime.GOARCH+"/"+program]
	if pinned == "" {
		return "", fmt.Errorf("eks.releases has digests of %s, but none for %s", release.Version, runtime.GOARCH)
	}
	return pinned, nil
}

func (s Store) firstWord(ctx context.Context, path string) (word string, err error) {
	ctx, cancel := context.WithTimeout(ctx, wordTimeout)
	defer cancel()
	err = s.get(ctx, path, func(body io.Reader) error {
		_, err := fmt.Fscan(io.LimitReader(body, 1<<10), &word)
		return err
	})
	return strings.TrimPrefix(word, "\ufeff"), err
}

func (s Store) get(ctx context.Context, path string, read func(io.Reader) error) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(s.Mirror, "/")+"/"+path, nil)
	if err != nil {
		return err
	}
	transport := stall.Transport{Next: http.DefaultTransport, Timeout: stallTimeout, Err: errStalled}
	client := http.Client{Transport: transport}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", request.URL, response.Status)
	}
	if err := read(response.Body); err != nil {
		return fmt.Errorf("%s: %w", request.URL, err)
	}
	return nil
}
