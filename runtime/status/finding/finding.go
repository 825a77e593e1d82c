package finding

import (
	"fmt"
	"slices"
)

// Commands that findings suggest.
const (
	RemedyStart  = "spinifex up"
	RemedyDaemon = "spinifex daemon"
	RemedyStatus = "spinifex cluster status"
	RemedyAudit  = "spinifex bucket audit"
	RemedyDisk   = "df -h"
)

// Finding is one problem that the doctor reports.
type Finding struct {
	// Fault is false for a warning: a risk rather than a failure.
	Fault bool `json:"fault"`
	// What describes the problem, in a sentence without a period.
	What string `json:"what"`
	// Remedy is the command or action that fixes the problem.
	Remedy string `json:"mend"`
	// Check, Account and Resource are set if the finding comes from a service's health check.
	Check    string `json:"check,omitzero"`
	Account  string `json:"account,omitzero"`
	Resource string `json:"resource,omitzero"`

	// NeedsRebuild is true if only a rebuild of the lock bucket fixes the problem.
	NeedsRebuild bool `json:"-"`

	nodes []string // if all of these nodes are down, that fully explains the finding
}

// Faultf returns a finding about a failure.
func Faultf(remedy, format string, args ...any) Finding {
	return Finding{Fault: true, What: fmt.Sprintf(format, args...), Remedy: remedy}
}

// Warningf returns a finding about a risk.
func Warningf(remedy, format string, args ...any) Finding {
	return Finding{What: fmt.Sprintf(format, args...), Remedy: remedy}
}

// CausedBy returns the finding, marked as a symptom of these nodes being down.
func (f Finding) CausedBy(nodes ...string) Finding {
	f.nodes = nodes
	return f
}

// WithoutSymptomsOf removes the findings that the given down nodes fully explain, since those nodes are reported
// separately.
func WithoutSymptomsOf(down []string, found []Finding) []Finding {
	isUp := func(name string) bool { return !slices.Contains(down, name) }
	return slices.DeleteFunc(found, func(f Finding) bool {
		return len(f.nodes) > 0 && !slices.ContainsFunc(f.nodes, isUp)
	})
}
