package testkit

import (
	"flag"
	"testing"
)

var full = flag.Bool("full", false, "run the long forms of the tests too")

// Full reports whether the flag -full asks for the long forms. A TestMain must define its own flags first.
func Full() bool {
	if !flag.Parsed() {
		flag.Parse()
	}
	return *full
}

// RequireFull skips a test that belongs to the long form, unless -full is given.
func RequireFull(t testing.TB) {
	t.Helper()
	RequireFlag(t, Full(), "-full")
}

// RequireFlag skips a test that runs only with a flag, unless that flag is given.
func RequireFlag(t testing.TB, given bool, name string) {
	t.Helper()
	if !given {
		t.Skipf("runs only with %s (make e2e)", name)
	}
}

// IncludeFull is Full for a part of a test. If that part is left out, it is reported as a skipped subtest.
func IncludeFull(tb testing.TB, name string) bool {
	tb.Helper()
	if t, isTest := tb.(*testing.T); isTest && !Full() {
		t.Run(name, func(t *testing.T) { RequireFull(t) })
	}
	return Full()
}
