package programs

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/providers/container/images"
)

// KubernetesNames returns the programs in a set of Kubernetes.
func KubernetesNames() []string { return slices.Clone(kubernetesPrograms) }

func (s Store) cached(r Release) string { return filepath.Join(s.Cache, r.cacheName()) }

// Has reports whether Dir finds a release without a download.
func (s Store) Has(r Release) bool {
	if s.Supplied != "" {
		if dir, err := filepath.EvalSymlinks(filepath.Join(s.Supplied, Kubernetes(r.Minor()))); err == nil {
			return checkSupplied(dir, kubernetesPrograms) == nil
		}
	}
	_, err := os.Stat(s.cached(r))
	return err == nil
}

// Verify checks that a directory has the programs of a release, with their digests if the release pins any.
func (r Release) Verify(dir string) error {
	for _, name := range kubernetesPrograms {
		path := filepath.Join(dir, name)
		if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() {
			return fmt.Errorf("%s %s is missing", name, r.Version)
		}
		if len(r.Digests) == 0 {
			continue
		}
		have, err := digestOf(path)
		if err != nil {
			return err
		}
		if want := r.Digests[runtime.GOARCH+"/"+name]; !strings.EqualFold(have, want) {
			return fmt.Errorf("%s %s has the SHA-256 digest %s, but eks.releases says %q", name, r.Version, have, want)
		}
	}
	return nil
}

func digestOf(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }()
	sum := sha256.New()
	_, err = io.Copy(sum, f)
	return hex.EncodeToString(sum.Sum(nil)), err
}

// Adopt moves the programs of a release into the cache, unless it has them. dir has passed Release.Verify, and is on
// the cache's file system.
func (s Store) Adopt(ctx context.Context, r Release, dir string) error {
	if err := os.MkdirAll(s.Cache, 0o700); err != nil {
		return err
	}
	return images.Install(ctx, s.cached(r), func(target string) error {
		for _, name := range kubernetesPrograms {
			if err := os.Rename(filepath.Join(dir, name), filepath.Join(target, name)); err != nil {
				return err
			}
		}
		return nil
	})
}
