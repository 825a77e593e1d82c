package main

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestAuditFollower_ReportsTrimmedEvents(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	log := auditlog.New(js, clustersize.Size{})
	filter := auditFilter{cursorFile: filepath.Join(t.TempDir(), "cursor")}
	appendAndRead := func(ids ...string) (string, string) {
		for _, id := range ids {
			large := auditlog.Event{ID: id, Account: "000000000001", UserAgent: strings.Repeat("x", 600<<10)}
			require.NoError(t, log.Append(t.Context(), large))
		}
		var stdout, stderr bytes.Buffer
		f := auditFollower{app: &app{stdout: &stdout, stderr: &stderr}, filter: filter}
		f.cursor = testkit.Must(filter.start())(t)
		require.NoError(t, f.run(t.Context(), log))
		return stdout.String(), stderr.String()
	}
	require.NoError(t, log.Open(t.Context()))
	require.NoError(t, log.Fit(t.Context(), 1<<20)) // room for one event
	out, warnings := appendAndRead("first")
	assert.Regexp(t, `^.* first +1-\d+\n$`, out)
	assert.Empty(t, warnings)
	out, warnings = appendAndRead("second", "third", "fourth")
	assert.Regexp(t, `^.* fourth +4-\d+\n$`, out)
	assert.Regexp(t, `2 events after cursor 1-\d+ have been trimmed`, warnings)
	out, warnings = appendAndRead()
	assert.Empty(t, out+warnings)

	_, err := auditFilter{cursor: "latest"}.start()
	assert.ErrorContains(t, err, "is not a cursor")
}
