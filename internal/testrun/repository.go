package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/internal/testkit/suite"
)

// productDir is the package of the binary that end-to-end tests run.
const productDir = "cmd/spinifex"

// goPackage is the part of "go list" that the runner uses. Its imports are directories of this module.
type goPackage struct {
	ImportPath                         string
	GoFiles, TestGoFiles, XTestGoFiles []string
	IgnoredGoFiles, EmbedFiles         []string
	Imports, TestImports, XTestImports []string
	// tagged says that the package has files only with build tags.
	tagged bool
}

// repository has the declarations and the import graph. Both are keyed by directory.
type repository struct {
	root     string
	module   string
	suites   map[string]suite.Declaration
	packages map[string]*goPackage
	// ignored has the files and directories that Git ignores, which tests and builds generate.
	ignored map[string]bool
	// digests and trees save reading files and directories again for each unit.
	digests map[string][]byte
	trees   map[tree][]string
}

func loadRepository(ctx context.Context, root string) (*repository, error) {
	r := &repository{
		root: root, suites: map[string]suite.Declaration{}, packages: map[string]*goPackage{},
		digests: map[string][]byte{}, trees: map[tree][]string{},
	}
	r.ignored = r.listIgnored(ctx)
	declarations, err := suite.Find(root)
	if err != nil {
		return nil, err
	}
	var tags []string
	for _, d := range declarations {
		r.suites[d.Dir] = d
		for _, v := range d.Variants {
			tags = slices.Concat(tags, v.Tags, d.NeedsOf(v).BinaryTags)
		}
	}
	if r.module, err = r.output(ctx, "go", "list", "-m"); err != nil {
		return nil, err
	}
	if err := r.listPackages(ctx, nil); err != nil {
		return nil, err
	}
	return r, r.listPackages(ctx, tags)
}

// listIgnored returns nothing outside a Git checkout.
func (r *repository) listIgnored(ctx context.Context) map[string]bool {
	listed, _ := r.output(ctx, "git", "ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory")
	ignored := map[string]bool{}
	for name := range strings.SplitSeq(listed, "\x00") {
		ignored[strings.TrimSuffix(name, "/")] = true
	}
	return ignored
}

// listPackages adds the packages and imports that exist with the tags.
func (r *repository) listPackages(ctx context.Context, tags []string) error {
	const fields = "ImportPath,GoFiles,TestGoFiles,XTestGoFiles,IgnoredGoFiles,EmbedFiles," +
		"Imports,TestImports,XTestImports"
	listed, err := r.output(ctx, "go", "list", "-e", "-tags", strings.Join(tags, ","), "-json="+fields, "./...")
	if err != nil {
		return err
	}
	for decoder := json.NewDecoder(strings.NewReader(listed)); decoder.More(); {
		p := &goPackage{tagged: len(tags) > 0}
		if err := decoder.Decode(p); err != nil {
			return fmt.Errorf("read the output of go list: %w", err)
		}
		p.Imports = r.ownImports(p.Imports)
		p.TestImports = r.ownImports(slices.Concat(p.TestImports, p.XTestImports))
		dir := r.dirOf(p.ImportPath)
		if known := r.packages[dir]; known != nil {
			known.Imports = append(known.Imports, p.Imports...)
			known.TestImports = append(known.TestImports, p.TestImports...)
		} else if !strings.Contains(dir, "node_modules/") {
			r.packages[dir] = p
		}
	}
	return nil
}

func (r *repository) dirOf(importPath string) string {
	return strings.TrimPrefix(importPath, r.module+"/")
}

func (r *repository) ownImports(importPaths []string) []string {
	var dirs []string
	for _, importPath := range importPaths {
		if dir := r.dirOf(importPath); dir != importPath {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// dependencies returns the packages that the tests in dirs compile, and dirs themselves.
func (r *repository) dependencies(dirs ...string) map[string]bool {
	seen := map[string]bool{}
	for _, dir := range dirs {
		r.addImports(seen, dir)
		if p := r.packages[dir]; p != nil {
			r.addImports(seen, p.TestImports...)
		}
	}
	return seen
}

func (r *repository) addImports(seen map[string]bool, dirs ...string) {
	for _, dir := range dirs {
		if p := r.packages[dir]; p != nil && !seen[dir] {
			seen[dir] = true
			r.addImports(seen, p.Imports...)
		}
	}
}

var (
	testFunction = regexp.MustCompile(`(?m)^func (Test\w*\(\w+ \*testing\.T\)|Fuzz|Example)`)
	goStatement  = regexp.MustCompile(`(?m)^\s*go |\.Go\(`)
)

// members returns the packages of a group. It leaves out those without tests, which would only be linked.
func (r *repository) members(v suite.Variant) []string {
	var dirs []string
	for _, dir := range slices.Sorted(maps.Keys(r.packages)) {
		p := r.packages[dir]
		declared := r.suites[dir]
		declared.Dir = dir
		if declared.IsSeparate() || p.tagged || !withinAny(dir, v.Group) || withinAny(dir, v.Except) {
			continue
		}
		if !r.anyFileMatches(dir, slices.Concat(p.TestGoFiles, p.XTestGoFiles), testFunction) {
			continue
		}
		if !v.Concurrent || r.anyFileMatches(dir, p.GoFiles, goStatement) {
			dirs = append(dirs, dir)
		}
	}
	// Packages with few dependencies come first, so that results arrive steadily while an empty cache fills.
	weight := map[string]int{}
	for _, dir := range dirs {
		weight[dir] = len(r.dependencies(dir))
	}
	slices.SortStableFunc(dirs, func(a, b string) int { return weight[a] - weight[b] })
	return dirs
}

func (r *repository) anyFileMatches(dir string, files []string, pattern *regexp.Regexp) bool {
	return slices.ContainsFunc(files, func(file string) bool {
		text, err := os.ReadFile(filepath.Join(r.root, dir, file))
		return err != nil || pattern.Match(text) // "go test" reports a file that cannot be read
	})
}

// withinAny reports whether a path is one of the parents, or below one.
func withinAny(path string, parents []string) bool {
	return slices.ContainsFunc(parents, func(parent string) bool {
		return parent == "." || path == parent || strings.HasPrefix(path, parent+"/")
	})
}

// output runs a command in the repository and returns what it prints.
func (r *repository) output(ctx context.Context, name string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = r.root
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", name, args[0], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(bytes.TrimSpace(out)), nil
}

// commit names the checked-out commit, with a plus if there are uncommitted changes.
func (r *repository) commit(ctx context.Context) string {
	head, err := r.output(ctx, "git", "rev-parse", "--short=8", "HEAD")
	if err != nil {
		return "unknown" // a source archive
	}
	changes, err := r.output(ctx, "git", "status", "--porcelain", "--", ".", ":!"+tableFile)
	if err != nil || changes != "" {
		return head + "+"
	}
	return head
}
