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
	// running has the tests that have begun and not ended.
	running map[testID]bool
	// crash says why tests have not ended, if that is known.
	crash string
}

func newTally(repo *repository) *tally {
	return &tally{repo: repo, output: map[testID][]string{}, failed: map[testID]bool{}, running: map[testID]bool{}}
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
	case "run":
		if !isSubtest && !strings.HasPrefix(name, "Benchmark") { // a benchmark has no end of its own
			t.running[id] = true
		}
	case "output", "build-output":
		_, _ = io.WriteString(t.log, e.Output)
		// The event "pass" proves nothing: Go also reports it for a test that ends its process with status 0.
		if !isSubtest && strings.HasPrefix(e.Output, "--- ") && strings.Contains(e.Output, ": "+name+" (") {
			delete(t.running, id)
		}
		if !isNoise(e.Output) {
			t.output[id] = append(t.output[id], e.Output)
		}
		if strings.HasPrefix(e.Output, "panic: ") || e.Action == "build-output" {
			t.incomplete = true
		}
		if strings.HasPrefix(e.Output, "panic: test timed out") {
			t.crash = strings.TrimSpace(strings.TrimPrefix(e.Output, "panic: test "))
		}
	case "pass", "skip", "fail":
		t.end(id, e, isSubtest)
	}
}

func isNoise(line string) bool {
	return strings.HasPrefix(line, "=== ") || strings.HasPrefix(strings.TrimSpace(line), "--- PASS: ") ||
		strings.Contains(line, " level=DEBUG ")
}

// failUnfinished fails the tests that were running when their package's process ended, whatever its exit status.
func (t *tally) failUnfinished() {
	for id := range t.running {
		t.failed[id] = true
		t.incomplete = true
	}
}

func (t *tally) end(id testID, e event, isSubtest bool) {
	switch {
	case id.name == "":
		if e.FailedBuild != "" {
			t.crash = "cannot build " + id.dir
		}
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
	case e.Action == "fail" || isSubtest || t.running[id]:
	case id.name == "":
		maps.DeleteFunc(t.output, func(of testID, _ []string) bool { return of.dir == id.dir && !t.failed[of] })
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
