package conformance

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/auditlog"
)

// auditRetention is how long the audit log keeps an event, less a margin for the run of the test.
const auditRetention = 90*24*time.Hour - time.Hour

// missingEvents compares a recorded listing of the audit log with the present one. The recording has three kinds of
// events:
//
//   - Those in the release's data directory must be unchanged until they expire.
//   - The later ones of successful reads and commands, which the test repeats, must have a counterpart with the same
//     members.
//   - The other later ones, of failed reads and of background work, are not repeated.
//
// The present encoding must keep the members of all of them, which also holds after the first kind has expired.
func missingEvents(t *testing.T, was, is printed, now time.Time) (found []string) {
	recorded := was.Output.([]any)
	listed := is.Output.([]any)
	events := convert[[]auditlog.Event](t, recorded)
	stored := storedEvents(events)
	require.NotZero(t, stored)
	for i, event := range events {
		if encoded := convert[any](t, event); !reflect.DeepEqual(recorded[i], encoded) {
			found = append(found, fmt.Sprintf("audit event %v is now printed as %v", recorded[i], encoded))
		}
		isSame := func(other any) bool { return reflect.DeepEqual(recorded[i], other) }
		switch {
		case i < stored && now.Sub(event.Time) < auditRetention && !slices.ContainsFunc(listed, isSame):
			found = append(found, fmt.Sprintf("audit event %v was lost or changed", recorded[i]))
		case i >= stored && event.Code == "" && event.InvokedBy == "":
			found = append(found, missing(was.Command, []any{recorded[i]}, listed)...)
		}
	}
	return found
}

// storedEvents returns how many of the first events are certainly in the data directory. That was packed after the
// fixture's last change, and only reads and commands followed.
func storedEvents(events []auditlog.Event) int {
	for i, event := range slices.Backward(events) {
		if !event.ReadOnly && event.InvokedBy == "" && event.Service != "operator" {
			return i + 1
		}
	}
	return 0
}

// convert encodes a value as JSON, and decodes that as a T.
func convert[T any](t *testing.T, value any) (converted T) {
	t.Helper()
	text, err := json.Marshal(value)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &converted))
	return converted
}

func TestMissingEvents(t *testing.T) {
	var commands []printed
	readPacked(t, filepath.Join(releases, "8aa7bf09", "commands.json.gz"), &commands)
	was := commands[slices.IndexFunc(commands, func(c printed) bool {
		return c.Command == "audit --account 000000000001"
	})]
	events := convert[[]auditlog.Event](t, was.Output)
	recordedAt := events[0].Time
	listing := func(events []auditlog.Event) printed { return printed{Output: convert[any](t, events)} }
	later := slices.Clone(events[storedEvents(events):])
	repeated := slices.DeleteFunc(later, func(e auditlog.Event) bool { return e.Code != "" })
	changed := slices.Clone(events)
	changed[0].Action = "DeleteVpc"

	assert.Empty(t, missingEvents(t, was, was, recordedAt))
	assert.Len(t, missingEvents(t, was, listing(events[1:]), recordedAt), 1, "a lost event")
	assert.Len(t, missingEvents(t, was, listing(changed), recordedAt), 1, "a changed event")
	nextYear := recordedAt.AddDate(1, 0, 0)
	assert.Empty(t, missingEvents(t, was, listing(repeated), nextYear), "the stored events have expired")
	assert.NotEmpty(t, missingEvents(t, was, listing(events[:0]), nextYear), "new events are not recorded")
}
