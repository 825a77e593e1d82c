package status

import (
	"time"

	"github.com/mulgadc/spinifex/runtime/audit"
	"github.com/mulgadc/spinifex/runtime/status/finding"
)

// auditGrace is how long events may wait for the audit log before the doctor reports them.
const auditGrace = time.Minute

// auditFindings reports the events of a process that are missing from the audit log.
func auditFindings(process string, s audit.Status) []finding.Finding {
	var found []finding.Finding
	if s.Lost > 0 {
		found = append(found, finding.Faultf(`search the node's log for "cannot write an event to the audit log"`,
			"the audit log is incomplete: %s lost %d events, the last at %s",
			process, s.Lost, s.LastLoss.Format(time.RFC3339)))
	}
	if !s.Gap.To.IsZero() {
		found = append(found, finding.Warningf("spinifex audit --action UncleanStop",
			"%s did not stop cleanly: its calls between %s and %s may be missing from the audit log",
			process, s.Gap.From.Format(time.RFC3339), s.Gap.To.Format(time.RFC3339)))
	}
	if waited := time.Duration(s.WaitedSeconds) * time.Second; waited >= auditGrace {
		found = append(found, finding.Faultf(`search the node's log for "events are waiting for the audit log"`,
			"%s has %d events that the audit log has not accepted for %s", process, s.Waiting, waited))
	}
	return found
}
