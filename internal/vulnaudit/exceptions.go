package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// exception accepts advisories that have no fix. policyFile describes the fields.
type exception struct {
	Dependency, Reason, Program string
	Advisories, Unlinked        []string
}

func (e exception) covers(f finding) bool {
	return f.fixedIn == "" && f.dependency == e.Dependency && slices.Contains(e.Advisories, f.advisory)
}

// judge prints the harmless findings. It returns an error for the others, and for exceptions that no longer apply.
func (t target) judge(w io.Writer, imported map[finding]bool) error {
	byAdvisory := func(a, b finding) int { return cmp.Compare(a.advisory, b.advisory) }
	accepted := map[string]bool{}
	var problems []error
	for _, f := range slices.SortedFunc(maps.Keys(imported), byAdvisory) {
		switch {
		case !imported[f]:
			fmt.Fprintf(w, "  %s in %s: no affected package is imported\n", f.advisory, f.dependency)
		case slices.ContainsFunc(t.Exceptions, func(e exception) bool { return e.covers(f) }):
			accepted[f.advisory] = true
			fmt.Fprintf(w, "  %s in %s: has an exception in %s\n", f.advisory, f.dependency, policyFile)
		default:
			problems = append(problems, fmt.Errorf("%s: %s is affected by https://pkg.go.dev/vuln/%s, fixed in %s",
				t.Dir, f.dependency, f.advisory, cmp.Or(f.fixedIn, "no version")))
		}
	}
	for _, e := range t.Exceptions {
		for _, advisory := range e.Advisories {
			if !accepted[advisory] {
				problems = append(problems, fmt.Errorf(
					"%s: the exception for %s does not apply: update %s or the database", t.Dir, advisory, policyFile))
			}
		}
	}
	return errors.Join(problems...)
}

// verify builds the program, and checks that the linker has left out the affected functions.
func (e exception) verify(ctx context.Context, moduleDir string) error {
	if e.Reason == "" || e.Program == "" || len(e.Unlinked) == 0 {
		return fmt.Errorf("%s: the exception for %s needs reason, program and unlinked", policyFile, e.Dependency)
	}
	dir, err := os.MkdirTemp("", "vulnaudit")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	binary := filepath.Join(dir, "program")
	if _, err := output(ctx, nil, "go", "-C", moduleDir, "build", "-ldflags=-s", "-o", binary, e.Program); err != nil {
		return err
	}
	content, err := os.ReadFile(binary)
	if err != nil {
		return err
	}
	// Unlike the symbol table, the names that a binary keeps for stack traces include inlined functions.
	for _, function := range e.Unlinked {
		if bytes.Contains(content, []byte(function)) {
			return fmt.Errorf("%s: the exception for %v is wrong: %s is linked", moduleDir, e.Advisories, function)
		}
	}
	return nil
}
