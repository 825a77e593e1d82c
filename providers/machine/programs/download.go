package programs

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

const (
	maxProgram  = 1 << 30
	wordTimeout = 30 * time.Second
)

func (s Store) download(ctx context.Context, release, dir string, progress func(string)) error {
	for _, name := range kubernetesPrograms {
		progress("downloading " + name + " " + release)
		path := release + "/bin/linux/" + runtime.GOARCH + "/" + name
		want, err := s.firstWord(ctx, path+".sha256")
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
	response, err := http.DefaultClient.Do(request)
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
