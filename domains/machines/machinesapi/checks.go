package machinesapi

// Work is a kind of work that a node checks by trying it.
type Work string

// The kinds of work. WorkInstances and WorkVolumes concern system containers, which include appliances.
const (
	WorkTasks      Work = "tasks"
	WorkFunctions  Work = "functions"
	WorkInstances  Work = "instances"
	WorkVolumes    Work = "volumes"
	WorkEncrypted  Work = "encrypted-volumes"
	WorkReplicated Work = "replicated-volumes"
)

// Action completes a sentence such as "the node cannot".
func (w Work) Action() string {
	switch w {
	case WorkInstances:
		return "start instances or appliances"
	case WorkVolumes:
		return "attach volumes"
	case WorkEncrypted:
		return "open encrypted volumes"
	case WorkReplicated:
		return "attach replicated volumes"
	}
	return "start " + string(w)
}

// CheckState is the outcome of a Check.
type CheckState string

const (
	// CheckOK means that the last attempt succeeded.
	CheckOK CheckState = "ok"
	// CheckNotSetUp means that the host lacks root, a program or a setting. That is no fault.
	CheckNotSetUp CheckState = "not-set-up"
	// CheckBroken means that everything is installed, and repeated attempts failed.
	CheckBroken CheckState = "broken"
	// CheckSuspect means that the last attempt failed or timed out, perhaps for a passing reason. The node gets such
	// work only if no other node can take it.
	CheckSuspect CheckState = "suspect"
	// CheckUnknown means that the node has not tried yet, or could not try. It still gets such work.
	CheckUnknown CheckState = "unknown"
)

// Check is what a node has found out about one kind of work.
type Check struct {
	Work   Work       `json:"work"`
	State  CheckState `json:"state"`
	Cause  string     `json:"cause,omitzero"`
	Remedy string     `json:"remedy,omitzero"`
}

// Failure describes a broken check. It completes a sentence that begins with the node.
func (c Check) Failure() string { return "cannot " + c.Work.Action() + ": " + c.Cause }

// Check returns the node's result for a kind of work. It is CheckUnknown for a release that reports none.
func (o Offer) Check(work Work) Check {
	for _, check := range o.Checks {
		if check.Work == work {
			return check
		}
	}
	return Check{Work: work, State: CheckUnknown}
}

// MachineChecks returns the checks that a machine of a driver depends on. An empty driver is the node's default.
func (o Offer) MachineChecks(driver string) []Check {
	if driver == "" && len(o.Drivers) > 0 {
		driver = o.Drivers[0]
	}
	switch driver {
	case TaskDriver:
		return []Check{o.Check(WorkTasks)}
	case "container":
		return []Check{o.Check(WorkVolumes), o.Check(WorkInstances)}
	}
	return nil
}

// FirstFailure returns the Failure of the first broken check, or "".
func FirstFailure(checks ...Check) string {
	for _, check := range checks {
		if check.State == CheckBroken {
			return check.Failure()
		}
	}
	return ""
}

// Failures returns the Failure of each broken check.
func (o Offer) Failures() []string {
	var failures []string
	for _, check := range o.Checks {
		if check.State == CheckBroken {
			failures = append(failures, check.Failure())
		}
	}
	return failures
}
