package testkit

import "testing"

// RequireFull skips a test that belongs to the long form, unless full is set. The test commands list what is skipped.
func RequireFull(t testing.TB, full bool) {
	t.Helper()
	if !full {
		t.Skip("runs only with -full (make e2e)")
	}
}

// IncludeFull returns full. It guards a part of a test that belongs to the long form: if that part is left out, it is
// reported as a skipped subtest with the given name.
func IncludeFull(tb testing.TB, full bool, name string) bool {
	tb.Helper()
	if t, isTest := tb.(*testing.T); isTest && !full {
		t.Run(name, func(t *testing.T) { RequireFull(t, false) })
	}
	return full
}
