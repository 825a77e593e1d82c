package appliance

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/machine/image"
)

// software has a builder that writes a file for each package, and then calls before.
func software(t *testing.T, dir string, before func(image.Options) error) *Software {
	s := New(image.NewCache(filepath.Join(dir, "cache")), image.NewBuilder(filepath.Join(dir, "builds")), "")
	s.build = func(_ context.Context, root string, d image.Debian, o image.Options) error {
		assert.NoError(t, os.Mkdir(root, 0o700))
		for _, name := range d.Packages {
			assert.NoError(t, os.WriteFile(filepath.Join(root, name), nil, 0o600))
		}
		release := "ID=debian\nVERSION_CODENAME=" + cmp.Or(d.Suite, "bookworm") + "\n"
		assert.NoError(t, os.Mkdir(filepath.Join(root, "etc"), 0o700))
		assert.NoError(t, os.WriteFile(filepath.Join(root, "etc/os-release"), []byte(release), 0o600))
		return before(o)
	}
	return s
}

func TestOneBuildServesAllWhoWait(t *testing.T) {
	const callers = 20
	var builds, told atomic.Int32
	dir, proceed := t.TempDir(), make(chan struct{})
	s := software(t, dir, func(o image.Options) error {
		builds.Add(1)
		<-proceed
		o.Progress(image.Progress{Step: "half way"})
		return nil
	})
	var all sync.WaitGroup
	for range callers {
		all.Go(func() {
			root, err := s.Get(t.Context(), []string{"haproxy", "g++"}, func(p image.Progress) {
				if p.Step == "half way" {
					told.Add(1)
				}
			})
			assert.NoError(t, err)
			assert.FileExists(t, filepath.Join(root.Root, "haproxy"))
		})
	}
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.waiting) == callers, "not all wait"
	})
	close(proceed)
	all.Wait()
	assert.EqualValues(t, 1, builds.Load())
	assert.EqualValues(t, callers, told.Load())

	restarted := software(t, dir, func(image.Options) error { return errors.New("the source is down") })
	_, err := restarted.Get(t.Context(), []string{"g++", "haproxy", "g++"}, nil)
	require.NoError(t, err)
	_, err = restarted.Get(t.Context(), []string{"haproxy"}, nil)
	require.EqualError(t, err, "install haproxy: the source is down")
	keys, err := s.cache.Keys()
	require.NoError(t, err)
	assert.Equal(t, []string{Key([]string{"g++", "haproxy"})}, keys, "a failed build leaves nothing")
	_, err = s.Get(t.Context(), []string{"haproxy"}, nil)
	require.NoError(t, err, "and is not remembered")
}

func TestBadLists(t *testing.T) {
	s := software(t, t.TempDir(), func(image.Options) error { return errors.New("built") })
	for _, list := range [][]string{
		nil, {""}, {"a,b"}, {"--help"}, {"apt-"}, {"./x.deb"}, {"nginx\r"}, slices.Repeat([]string{"vim"}, MaxPackages+1),
	} {
		_, err := s.Get(t.Context(), list, nil)
		assert.ErrorContains(t, err, "expected", "%q", list)
	}
}

func TestGetSuite_ReusesOnlyAnImageOfThatSuite(t *testing.T) {
	s := software(t, t.TempDir(), func(image.Options) error { return nil })
	packages := []string{"mariadb-server"}
	old, err := s.Get(t.Context(), packages, nil)
	require.NoError(t, err)

	bookworm, err := s.GetSuite(t.Context(), "bookworm", packages, nil)
	require.NoError(t, err)
	assert.Equal(t, old, bookworm)
	trixie, err := s.GetSuite(t.Context(), "trixie", packages, nil)
	require.NoError(t, err)
	assert.Equal(t, "trixie", image.SuiteOf(trixie.Root))
	assert.Equal(t, "bookworm", image.SuiteOf(old.Root))
}
