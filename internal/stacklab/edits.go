package stacklab

import (
	"maps"
	"slices"
	"strings"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// EditEachType duplicates and renames one resource of each type, with and without a failure afterwards. An edit may be
// refused, but must not remove anything that the template in force declares. Unless it is nil, selected chooses the
// resources. It returns the template that is in force at the end.
func (s *Stack) EditEachType(d Template, selected func(id string) bool, options ...Option) Template {
	s.lab.T.Helper()
	edited := map[string]bool{}
	for _, id := range slices.Sorted(maps.Keys(s.PhysicalIDs())) {
		if typeName := d.TypeOf(id); !edited[typeName] && (selected == nil || selected(id)) {
			edited[typeName] = true
			d = s.editResource(d, id, options)
		}
	}
	return d
}

// editResource returns the template that is in force afterwards.
func (s *Stack) editResource(d Template, id string, options []Option) Template {
	t := s.lab.T
	other := id + "Two"
	duplicated, renamed := d.With(other, d.Resources()[id]), d.renamed(id, other)
	accepted := func(edit string, edited Template) bool {
		t.Logf("%s %s", edit, id)
		_, failures := s.tryUpdate(edited.FailingAfter(other), options)
		if !strings.Contains(failures, "Failing CREATE_FAILED") {
			t.Logf("refused: %.200s", failures)
			return false
		}
		done, _ := s.tryUpdate(edited, options)
		return done
	}
	if accepted("duplicate", duplicated) {
		done, failures := s.tryUpdate(d, options)
		require.True(t, done, failures)
	}
	if accepted("rename", renamed) {
		return renamed
	}
	return d
}

// tryUpdate returns whether an update completed, and its failures. Either way, all that the stack declares must exist.
func (s *Stack) tryUpdate(d Template, options []Option) (done bool, failures string) {
	t := s.lab.T
	t.Helper()
	seen := len(s.Failures())
	if err := s.StartUpdate(d.String(), options...); err != nil {
		return false, err.Error()
	}
	status := s.Wait()
	failures = s.Failures()[seen:]
	require.Contains(t, []string{"UPDATE_COMPLETE", "UPDATE_ROLLBACK_COMPLETE"}, status, failures)
	assert.NotContains(t, failures, "DELETE_FAILED")
	require.Empty(t, s.Drifts(), "after %s\n%s", status, failures)
	return status == "UPDATE_COMPLETE", failures
}
