package selftest

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// Status is the outcome of a check on a node.
type Status string

// The outcomes. Skipped means that the node is not set up for the check.
const (
	Passed  Status = "passed"
	Failed  Status = "failed"
	Skipped Status = "skipped"
)

// Report is the result of a run.
type Report struct {
	// Passed is true if nothing failed.
	Passed  bool     `json:"passed"`
	Account string   `json:"account"`
	Checks  []Result `json:"checks"`
}

// Result is the result of a check on a node.
type Result struct {
	Node   string `json:"node"`
	Check  string `json:"check"`
	Status Status `json:"status"`
	// Cause says why the check failed or was skipped. Only a failure has a Remedy.
	Cause      string `json:"cause"`
	Remedy     string `json:"remedy"`
	DurationMS int64  `json:"duration_ms"`
}

type skipError struct{ error }

func skip(format string, args ...any) error { return skipError{fmt.Errorf(format, args...)} }

func isSkip(err error) bool {
	_, ok := errors.AsType[skipError](err)
	return ok
}

type remedyError struct {
	error
	remedy string
}

// withRemedy replaces the check's general advice for a failure.
func withRemedy(err error, remedy string) error { return remedyError{err, remedy} }

func newResult(node string, c check, took time.Duration, err error) Result {
	result := Result{Node: node, Check: c.name, Status: Passed, DurationMS: took.Milliseconds()}
	if err == nil {
		return result
	}
	lines := strings.FieldsFunc(err.Error(), func(r rune) bool { return r == '\n' || r == '\r' })
	result.Cause = strings.TrimSpace(strings.Join(lines, "; "))
	if isSkip(err) {
		result.Status = Skipped
		return result
	}
	result.Status = Failed
	result.Remedy = c.remedy
	if specific, ok := errors.AsType[remedyError](err); ok {
		result.Remedy = specific.remedy
	}
	if errors.Is(err, errTimeout) {
		result.Remedy = "on a slow host, raise --timeout; otherwise " + result.Remedy
	}
	return result
}
