package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// baseline says how a benchmark measures the last release. The benchmark's code is always this tree's.
type baseline int

const (
	// The zero value starts the release's binary in place of this tree's.
	_ baseline = iota
	// releaseSource compiles a benchmark of libraries in the release's source tree.
	releaseSource
	notInRelease
	notSpeed
)

// benchmark is a function or a command that produces one report.
type benchmark struct {
	// id is a directory of bench. For a test package, a slash and the function's name without "Benchmark" follow.
	id string
	// section is the name of the report, and its heading on the page.
	section string
	about   string
	// seconds estimates one run on two cores.
	seconds int
	// peers has keys of peerScripts.
	peers             []string
	baseline          baseline
	args, releaseArgs []string
	needsMirror       bool
}

func (b benchmark) suite() string {
	suite, _, _ := strings.Cut(b.id, "/")
	return suite
}

// function is empty for a command.
func (b benchmark) function() string {
	_, function, _ := strings.Cut(b.id, "/")
	return function
}

func (b benchmark) estimate() time.Duration { return time.Duration(b.seconds) * time.Second }

// notCompared returns why the benchmark cannot be compared with the last release, or "" if it can.
func (b benchmark) notCompared() string {
	switch b.baseline {
	case notInRelease:
		return "not compared: the last release lacks this feature"
	case notSpeed:
		return "not compared: it measures placement, not speed"
	default:
		return ""
	}
}

// selectBenchmarks returns the named suites and benchmarks in the order of the names, or else all.
func selectBenchmarks(names []string) ([]benchmark, error) {
	if len(names) == 0 {
		return slices.Clone(catalog), nil
	}
	var selected []benchmark
	seen := map[string]bool{}
	for _, name := range names {
		matches := func(b benchmark) bool { return name == b.id || name == b.suite() }
		if !slices.ContainsFunc(catalog, matches) {
			return nil, fmt.Errorf("unknown benchmark %q; -list shows the names, and flags must precede them", name)
		}
		for _, b := range catalog {
			if matches(b) && !seen[b.id] {
				seen[b.id] = true
				selected = append(selected, b)
			}
		}
	}
	return selected, nil
}
