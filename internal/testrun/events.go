package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// failureLines bounds the output that is printed for each failed test. The unit's log has all of it.
const failureLines = 80

// event is a line of "go test -json".
type event struct {
	Action, Package, Test, Output string
	FailedBuild                   string
}

// testID is a top-level test. An empty name stands for the package's own output.
type testID struct{ dir, name string }

// tally follows the events of one "go test".
type tally struct {
	repo *repository
	log  io.Writer
	// onStart is called when a package is built and its tests begin, and onEnd gets its summary line.
	onStart func()
	onEnd   func(summary string)

	passed, skipped int
	// output has the lines of the tests that have not passed yet, which at the end are the failed ones.
	output map[testID][]string
	// incomplete says that something other than a test has failed, such as a build, or that a package has crashed.
	incomplete bool
	failed     map[testID]bool
}

func (t *tally) add(line []byte) {
	var e event
	if err := json.Unmarshal(line, &e); err != nil || e.Action == "" {
		e = event{Action: "output", Output: string(line)}
	}
	name, _, isSubtest := strings.Cut(e.Test, "/")
	id := testID{t.repo.dirOf(e.Package), name}
	switch e.Action {
	case "start":
		t.onStart()
	case "output", "build-output":
		_, _ = io.WriteString(t.log, e.Output)
		if !strings.HasPrefix(e.Output, "=== ") && !strings.Contains(e.Output, " level=DEBUG ") {
			t.output[id] = append(t.output[id], e.Output)
		}
		if strings.HasPrefix(e.Output, "panic: ") || e.Action == "build-output" {
			t.incomplete = true
		}
	case "pass", "skip", "fail":
		t.end(id, e, isSubtest)
	}
}

func (t *tally) end(id testID, e event, isSubtest bool) {
	switch {
	case id.name == "":
		if lines := t.output[id]; len(lines) > 0 {
			t.onEnd(strings.Replace(lines[len(lines)-1], t.repo.module+"/", "", 1))
		}
		if e.Action == "fail" && !slices.Contains(t.failedPackages(), id.dir) {
			t.incomplete = true
		}
	case e.Action == "pass":
		t.passed++
	case e.Action == "skip":
		t.skipped++
	default:
		t.failed[id] = true
	}
	switch {
	case e.Action == "fail" || isSubtest:
	case id.name == "": // benchmarks and tests that exit have no end of their own
		maps.DeleteFunc(t.output, func(other testID, _ []string) bool { return other.dir == id.dir })
	default:
		delete(t.output, id)
	}
}

func (t *tally) failedPackages() []string {
	dirs := map[string]bool{}
	for id := range t.failed {
		dirs[id.dir] = true
	}
	return slices.Sorted(maps.Keys(dirs))
}

func (t *tally) failedTests() []string {
	names := map[string]bool{}
	for id := range t.failed {
		names[id.name] = true
	}
	return slices.Sorted(maps.Keys(names))
}

// details returns what the failed tests and packages have printed.
func (t *tally) details() string {
	ids := slices.SortedFunc(maps.Keys(t.output), func(a, b testID) int {
		return strings.Compare(a.dir+" "+a.name, b.dir+" "+b.name)
	})
	var text strings.Builder
	for _, id := range ids {
		lines := t.output[id]
		if omitted := len(lines) - failureLines; omitted > 0 {
			// The cause comes first, and the logs of the nodes after it.
			head, tail := lines[:failureLines*3/4], lines[len(lines)-failureLines/4:]
			lines = slices.Concat(head, []string{fmt.Sprintf("    [%d lines omitted]\n", omitted)}, tail)
		}
		fmt.Fprintf(&text, "=== FAIL: %s %s\n%s", id.dir, id.name, strings.Join(lines, ""))
	}
	return text.String()
}
