package status

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/runtime/audit"
	"github.com/mulgadc/spinifex/runtime/status/finding"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

func TestFindings_AuditLog(t *testing.T) {
	faults := func(status audit.Status) (texts []string) {
		var s ClusterStatus
		s.addProcess(survey.ProcessInfo{Process: "n1/awsgw", Node: "n1", Audit: status}, 0)
		for _, f := range s.Findings() {
			if f.Fault {
				texts = append(texts, f.What)
			}
		}
		return texts
	}
	assert.Empty(t, faults(audit.Status{Waiting: 3, WaitedSeconds: 5}))
	assert.Equal(t, []string{"n1/awsgw has 3 events that the audit log has not accepted for 2m0s"},
		faults(audit.Status{Waiting: 3, WaitedSeconds: 120}))
	assert.Equal(t, []string{"the audit log is incomplete: n1/awsgw lost 2 events, the last at 2030-01-02T00:00:00Z"},
		faults(audit.Status{Lost: 2, LastLoss: time.Date(2030, 1, 2, 0, 0, 0, 0, time.UTC)}))
}

func TestFindings_AuditGapIsANote(t *testing.T) {
	from := time.Date(2030, 1, 2, 0, 0, 0, 0, time.UTC)
	want := finding.Finding{
		What: "n1/awsgw did not stop cleanly: its calls between 2030-01-02T00:00:00Z and 2030-01-02T00:05:00Z " +
			"may be missing from the audit log",
		Remedy: "spinifex audit --action UncleanStop",
	}
	gap := audit.Gap{From: from, To: from.Add(5 * time.Minute)}
	assert.Equal(t, []finding.Finding{want}, auditFindings("n1/awsgw", audit.Status{Gap: gap}))
}
