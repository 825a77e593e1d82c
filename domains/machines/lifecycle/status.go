package lifecycle

import "github.com/mulgadc/spinifex/domains/machines/machinesapi"

// Status is what users see of a machine: the agent's report, which may be nil or behind, in the light of the record.
func Status(r *machinesapi.Record, report *machinesapi.Report) machinesapi.Status {
	s := machinesapi.Status{State: machinesapi.Pending, Booted: r.Booted}
	if report != nil && report.UID == r.UID && report.Run == r.Run {
		s = report.Status
	}
	if r.Unplaced() {
		return unplacedStatus(r)
	}
	if r.Spec.Task != nil {
		s = taskStatus(r, s)
	}
	leaving, left := machinesapi.Stopping, machinesapi.Stopped
	switch {
	case !r.Retired.IsZero():
		leaving, left = machinesapi.ShuttingDown, machinesapi.Terminated
	case r.Wanted(), s.State.AtRest():
		return s
	}
	switch {
	case s.State == left:
	case r.Abandoned:
		s = machinesapi.Status{
			State: left, Reason: machinesapi.ReasonNodeLost, Message: "node " + r.Node + " is unreachable",
			Booted: s.Booted,
		}
	default:
		s.State, s.Health = leaving, ""
	}
	return s
}

// unplacedStatus is the status of a restored machine that has no node, and so no agent to wait for.
func unplacedStatus(r *machinesapi.Record) machinesapi.Status {
	s := machinesapi.Status{State: machinesapi.Stopped, Reason: machinesapi.ReasonRequested, Booted: r.Booted}
	switch {
	case r.Wanted():
		return machinesapi.Status{State: machinesapi.Pending, Message: "waiting for a node with room", Booted: r.Booted}
	case !r.Retired.IsZero():
		s.State = machinesapi.Terminated
	}
	return s
}
