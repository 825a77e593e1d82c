package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// inputsDigestLength is in hexadecimal digits.
const inputsDigestLength = 12

// inputsOf digests the sources of the binary and of the tests, the suite's own files and what it covers. Sources
// stand in for the binary, so that the digest needs no build and is the same on every machine.
func (r *repository) inputsOf(u *unit) (string, error) {
	files := map[string]bool{"go.mod": true, "go.sum": true}
	compiled := r.dependencies(u.packages...)
	if u.runsProduct() {
		r.addImports(compiled, productDir)
	}
	for dir := range compiled {
		p := r.packages[dir]
		for _, name := range slices.Concat(p.GoFiles, p.IgnoredGoFiles, p.EmbedFiles) {
			if !strings.HasSuffix(name, "_test.go") {
				files[path.Join(dir, name)] = true
			}
		}
	}
	var trees []tree
	for _, dir := range slices.Concat(u.packages, []string{u.dir}) {
		trees = append(trees, tree{top: dir, own: true})
	}
	for _, covered := range slices.Concat(u.covers, supportFiles) {
		trees = append(trees, tree{top: covered})
	}
	for _, t := range trees {
		names, err := r.filesIn(t)
		if err != nil {
			return "", err
		}
		for _, name := range names {
			files[name] = true
		}
	}
	sum := sha256.New()
	for _, file := range slices.Sorted(maps.Keys(files)) {
		digest, err := r.digest(file)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(sum, "%s %x\n", file, digest)
	}
	return hex.EncodeToString(sum.Sum(nil))[:inputsDigestLength], nil
}

// overrides are the variables that make tests run something other than this repository's sources on this host.
var overrides = []string{"CURRENT_BINARY", "RELEASE_BINARY", "HOST_ROOT", "PREPARED_IMAGES"}

// checkEnvironment returns why the results of this run and the recorded ones say nothing about each other.
func checkEnvironment() error {
	for _, name := range overrides {
		if os.Getenv(name) != "" {
			return fmt.Errorf("%s is set", name)
		}
	}
	for flag := range strings.FieldsSeq(os.Getenv("GOFLAGS")) {
		name, _, _ := strings.Cut(flag, "=")
		name = strings.TrimPrefix(strings.TrimLeft(name, "-"), "test.")
		if slices.Contains([]string{"short", "run", "skip", "overlay"}, name) {
			return fmt.Errorf("GOFLAGS has -%s", name)
		}
	}
	return nil
}

// checkInputs returns why the result of a unit says nothing about its planned inputs.
func (r *repository) checkInputs(ctx context.Context, u *unit) error {
	if err := checkEnvironment(); err != nil {
		return err
	}
	uncached := *r
	uncached.ignored = r.listIgnored(ctx)
	uncached.digests = map[string][]byte{}
	uncached.trees = map[tree][]string{}
	inputs, err := uncached.inputsOf(u)
	if err == nil && inputs != u.inputs {
		return errors.New("its sources have changed during the run")
	}
	return err
}

// tree is a file, or a directory with everything below it. Tests belong to it only if they are the unit's own.
type tree struct {
	top string
	own bool
}

func (r *repository) filesIn(t tree) ([]string, error) {
	if known, ok := r.trees[t]; ok {
		return known, nil
	}
	var files []string
	err := fs.WalkDir(os.DirFS(r.root), t.top, func(name string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		base := entry.Name()
		if entry.IsDir() && name != t.top {
			_, otherSuite := r.suites[name]
			generated := strings.HasPrefix(base, ".") || base == "node_modules" || base == "__pycache__"
			if generated || r.ignored[name] || (t.own && otherSuite) || (!t.own && base == "testdata") {
				return fs.SkipDir
			}
		}
		isTest := strings.HasSuffix(base, "_test.go") || base == "suite.toml"
		isNotes := base == "README.md" && name != t.top
		if entry.Type().IsRegular() && !r.ignored[name] && !isNotes && (t.own || !isTest) {
			files = append(files, name)
		}
		return nil
	})
	r.trees[t] = files
	return files, err
}

func (r *repository) digest(file string) ([]byte, error) {
	if known, ok := r.digests[file]; ok {
		return known, nil
	}
	content, err := os.ReadFile(filepath.Join(r.root, file))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	sum := sha256.Sum256(content)
	r.digests[file] = sum[:]
	return sum[:], nil
}
