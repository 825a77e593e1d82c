package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// sharedDirs have code that every node runs, so a change in them can affect any test that starts the product.
var sharedDirs = []string{"cmd", "foundation", "ingress", "runtime", "domains/all", "domains/domainapi"}

// supportFiles are the scripts and programs that tests run without importing them.
var supportFiles = []string{
	"Makefile", "scripts", "tools/spinifex-kine", "internal/debianimage", "internal/lambdalab/bootstrap",
	"internal/natsd", "internal/testkit/fakeengine",
}

// selection has the flags that choose units.
type selection struct {
	tier, shard, changed string
	// only has patterns that must all match, so that ARGS narrows what a Make target selects.
	only []*regexp.Regexp
}

func (s selection) apply(ctx context.Context, repo *repository) ([]*unit, error) {
	units := slices.DeleteFunc(repo.units(), func(u *unit) bool {
		excludes := func(only *regexp.Regexp) bool { return !only.MatchString(u.name) }
		return (s.tier != "" && u.Tier != s.tier) || slices.ContainsFunc(s.only, excludes)
	})
	if len(units) == 0 {
		return nil, errors.New("no unit matches -tier and -only; -list prints them all")
	}
	units, err := shard(units, s.shard)
	if err != nil {
		return nil, err
	}
	affected := func(string) bool { return true }
	if s.changed != "" {
		found, err := repo.changesSince(ctx, s.changed)
		if err != nil {
			return nil, err
		}
		affected = found.affectTests
		units = slices.DeleteFunc(units, func(u *unit) bool { return !u.isGroup() && !found.affectSuite(u) })
	}
	for _, u := range units {
		if u.isGroup() {
			repo.setMembers(u, slices.DeleteFunc(repo.members(u.Variant), func(dir string) bool {
				return !affected(dir)
			}))
		}
	}
	return slices.DeleteFunc(units, func(u *unit) bool { return len(u.packages) == 0 }), nil
}

func shard(units []*unit, spec string) ([]*unit, error) {
	if spec == "" {
		return units, nil
	}
	var index, count int
	if _, err := fmt.Sscanf(spec+"\n", "%d/%d\n", &index, &count); err != nil || index < 1 || index > count {
		return nil, fmt.Errorf("-shard %s: want I/N with I from 1 to N, such as 2/3", spec)
	}
	var part []*unit
	for i, u := range units {
		if i%count == index-1 {
			part = append(part, u)
		}
	}
	return part, nil
}

// changes are the files that differ from a commit, uncommitted and new ones included.
type changes struct {
	repo  *repository
	files []string
	// code has the packages that compile to something else now, and tests those with any changed file.
	code, tests map[string]bool
}

func (r *repository) changesSince(ctx context.Context, commit string) (*changes, error) {
	tracked, err := r.output(ctx, "git", "diff", "--name-only", "--no-renames", "-z", "--end-of-options", commit, "--")
	if err != nil {
		return nil, err
	}
	untracked, err := r.output(ctx, "git", "ls-files", "--others", "--exclude-standard", "-z")
	if err != nil {
		return nil, err
	}
	c := &changes{repo: r, code: map[string]bool{}, tests: map[string]bool{}}
	for file := range strings.SplitSeq(tracked+"\x00"+untracked, "\x00") {
		if file != "" {
			c.add(file)
		}
	}
	return c, nil
}

func (c *changes) add(file string) {
	c.files = append(c.files, file)
	for dir, p := range c.repo.packages {
		name, inside := strings.CutPrefix(file, dir+"/")
		beside := path.Dir(file) == dir
		isCode := beside && strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go")
		// A deleted package leaves no trace in the graph but the imports of it.
		lostImport := c.repo.packages[path.Dir(file)] == nil &&
			slices.Contains(slices.Concat(p.Imports, p.TestImports), path.Dir(file))
		switch {
		case file == "go.mod" || file == "go.sum", isCode, lostImport, inside && slices.Contains(p.EmbedFiles, name):
			c.code[dir] = true
		case beside, inside && strings.HasPrefix(name, "testdata/"):
			c.tests[dir] = true
		}
	}
}

// affectPackage reports whether a package, its tests or anything that they import has changed.
func (c *changes) affectPackage(dir string) bool {
	for dependency := range c.repo.dependencies(dir) {
		if c.code[dependency] {
			return true
		}
	}
	return c.tests[dir]
}

func (c *changes) touch(dirs []string) bool {
	return slices.ContainsFunc(c.files, func(file string) bool {
		return withinAny(file, dirs) && (!strings.HasSuffix(file, "_test.go") || slices.Contains(dirs, "."))
	})
}

func (c *changes) affectTests(dir string) bool {
	return c.affectPackage(dir) || c.touch(c.repo.suites[dir].Covers)
}

func (c *changes) affectSuite(u *unit) bool {
	if u.runsProduct() && c.touch(slices.Concat(sharedDirs, supportFiles)) {
		return true
	}
	return c.affectTests(u.dir) || c.touch([]string{u.dir})
}

// buildable returns the affected packages that exist without build tags.
func (c *changes) buildable() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.repo.packages)), func(dir string) bool {
		return c.repo.packages[dir].tagged || !c.affectPackage(dir)
	})
}
