package process

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
)

// Root returns the directory of the module that the working directory lies in.
func Root() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return "", errors.New("process: no go.mod above the working directory")
		}
		dir = parent
	}
}

// Build compiles the command pkg (such as "./cmd/spinifex") of this module into the directory dir
// and returns the path of the binary, named after the package. It is built as "make build" builds it, so that what that has
// compiled is not compiled anew, and tests of processes meet what people run.
func Build(ctx context.Context, dir, pkg string, tags ...string) (string, error) {
	return build(ctx, dir, pkg, "CGO_ENABLED=0", "-trimpath", "-gcflags=all=-dwarf=false", "-ldflags=-s -w", "-tags", strings.Join(tags, ","))
}

// BuildLikeCaller is Build with the race detector when the caller has it.
func BuildLikeCaller(ctx context.Context, dir, pkg string) (string, error) {
	if !RaceEnabled {
		return Build(ctx, dir, pkg)
	}
	return build(ctx, dir, pkg, "CGO_ENABLED=1", "-race")
}

func build(ctx context.Context, dir, pkg, setting string, flags ...string) (string, error) {
	root, err := Root()
	if err != nil {
		return "", err
	}
	// "go build" does not link again if its output is up to date, so all test packages share one file for each variant.
	variant := sha256.Sum256(fmt.Appendln(nil, root, pkg, setting, flags))
	shared := filepath.Join(root, ".tools", "built", fmt.Sprintf("%s-%x", filepath.Base(pkg), variant[:6]))
	if err := errors.Join(os.MkdirAll(filepath.Dir(shared), 0o755), os.MkdirAll(dir, 0o755)); err != nil {
		return "", err
	}
	lock, err := os.Create(shared + ".lock")
	if err != nil {
		return "", err
	}
	defer func() { _ = lock.Close() }()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", fmt.Errorf("process: lock %s: %w", shared, err)
	}
	binary := filepath.Join(dir, filepath.Base(pkg))
	// A copy written by this process could be open in a child that it forks meanwhile, and would not start.
	for _, line := range [][]string{
		slices.Concat([]string{"go", "build", "-o", shared}, flags, []string{pkg}), {"cp", "-f", shared, binary},
	} {
		cmd := exec.CommandContext(ctx, line[0], line[1:]...)
		cmd.Dir, cmd.Env = root, append(os.Environ(), setting)
		if out, err := cmd.CombinedOutput(); err != nil {
			return "", fmt.Errorf("process: build %s: %w\n%s", pkg, err, out)
		}
	}
	return binary, nil
}

// noted looks once at every file that a build can depend on, so that the test cache knows them.
var noted = sync.OnceValue(func() error {
	root, err := Root()
	if err != nil {
		return err
	}
	return filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != root && (strings.HasPrefix(d.Name(), ".") || d.Name() == "bin" || d.Name() == "node_modules"):
			return fs.SkipDir
		case d.IsDir() || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		_, err = os.Stat(path)
		return err
	})
})
