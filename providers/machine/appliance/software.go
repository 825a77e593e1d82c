// Package appliance gets the software of appliances from Debian's archive, when a machine first needs it.
//
// A list of packages becomes a minimal Debian root file system without an init, which all machines with the same list
// and suite share. Nothing of it is installed on the host. It stays in the image cache, with the versions of its day,
// until it is removed from there.
package appliance

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/providers/machine"
	"github.com/mulgadc/spinifex/providers/machine/image"
)

const (
	// MaxPackages bounds a list, without what its packages depend on.
	MaxPackages = 100
	// buildTimeout keeps a source that hangs from holding up all other builds.
	buildTimeout = time.Hour

	keyPrefix      = "packages-"
	suiteSeparator = "."
)

// packageName has no "-" at its end, which would tell apt to remove the package.
var packageName = regexp.MustCompile(`^[a-z0-9][a-z0-9+.-]{0,98}[a-z0-9+]$`)

// Check validates a list of packages.
func Check(packages []string) error {
	if len(packages) == 0 || len(packages) > MaxPackages {
		return fmt.Errorf("%d packages: want 1 to %d", len(packages), MaxPackages)
	}
	for _, name := range packages {
		if !packageName.MatchString(name) {
			return fmt.Errorf("package %.80q: want the name of a Debian package, such as haproxy", name)
		}
	}
	return nil
}

// Key returns the cache key of a list of packages, in any order, for machines that name no suite.
func Key(packages []string) string {
	sum := sha256.Sum256([]byte(strings.Join(slices.Compact(slices.Sorted(slices.Values(packages))), " ")))
	return fmt.Sprintf("%s%x", keyPrefix, sum[:16])
}

// SuiteKey returns the cache key of a list of packages from a Debian release.
func SuiteKey(suite string, packages []string) string {
	if suite == "" {
		return Key(packages)
	}
	return Key(packages) + suiteSeparator + suite
}

// WithoutSuite turns a result of SuiteKey into that of Key, and returns other cache keys unchanged.
func WithoutSuite(key string) string {
	if strings.HasPrefix(key, keyPrefix) {
		key, _, _ = strings.Cut(key, suiteSeparator)
	}
	return key
}

// Software makes and finds root file systems. It is safe for concurrent use.
type Software struct {
	cache   *image.Cache
	scratch string
	mirror  string
	build   func(context.Context, io.Writer, image.Debian, image.Options) (image.Info, error)
	// turn is held by the one build that runs, so that builds take one processor from the host's machines.
	turn chan struct{}

	mu      sync.Mutex
	waiting map[*func(image.Progress)]string // the key that each caller waits for
}

// New returns the Software of a cache. scratch is a directory that is its alone, and is emptied by every build. mirror
// is the URL of a Debian mirror, or "" for the default of image.Debian.
func New(cache *image.Cache, scratch, mirror string) *Software {
	return &Software{
		cache: cache, scratch: scratch, mirror: mirror, build: image.BuildDebian,
		turn: make(chan struct{}, 1), waiting: map[*func(image.Progress)]string{},
	}
}

// Get is GetSuite for the default suite of image.Debian.
func (s *Software) Get(ctx context.Context, packages []string, progress func(image.Progress)) (machine.Image, error) {
	return s.GetSuite(ctx, "", packages, progress)
}

// GetSuite returns the root file system of a list of packages from a Debian release. If it is missing, one caller
// builds it, and all waiting callers receive the progress. A build that fails or is cancelled leaves nothing behind.
func (s *Software) GetSuite(ctx context.Context, suite string, packages []string,
	progress func(image.Progress)) (machine.Image, error) {
	if err := Check(packages); err != nil {
		return machine.Image{}, err
	}
	// An image that was built without a suite needs no rebuild if it is of the right one.
	if root, ok := s.cache.Find(Key(packages)); ok && suite != "" && image.SuiteOf(root.Root) == suite {
		return root, nil
	}
	key := SuiteKey(suite, packages)
	s.mu.Lock()
	s.waiting[&progress] = key
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.waiting, &progress)
	}()
	var failure error
	root, err := s.cache.Get(ctx, key, func(ctx context.Context) (archive io.ReadCloser, _ error) {
		debian := image.Debian{Suite: suite, Packages: packages, Mirror: s.mirror, Bare: true}
		archive, failure = s.archive(ctx, debian, func(p image.Progress) { s.report(key, p) })
		return archive, failure
	})
	if failure != nil {
		err = fmt.Errorf("install %s: %w", strings.Join(packages, ", "), failure)
	}
	return root, err
}

func (s *Software) report(key string, p image.Progress) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for progress, wanted := range s.waiting {
		if wanted == key && *progress != nil {
			(*progress)(p)
		}
	}
}

// archive builds an image into a file that is gone once it is closed.
func (s *Software) archive(ctx context.Context, d image.Debian, report func(image.Progress)) (io.ReadCloser, error) {
	if len(s.turn) > 0 {
		report(image.Progress{Step: "waiting for the installation of other packages"})
	}
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, buildTimeout, fmt.Errorf("not done after %s", buildTimeout))
	defer cancel()
	if err := errors.Join(os.RemoveAll(s.scratch), os.MkdirAll(s.scratch, 0o700)); err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(s.scratch) }()
	file, err := os.CreateTemp(s.scratch, "image-")
	if err != nil {
		return nil, err
	}
	report(image.Progress{Step: "installing " + strings.Join(d.Packages, ", ")})
	if _, err = s.build(ctx, file, d, image.Options{TempDir: s.scratch, Progress: report}); err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	if err != nil {
		_ = file.Close()
		return nil, err
	}
	report(image.Progress{Step: "unpacking"})
	return file, nil
}
