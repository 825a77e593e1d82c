package lifecycle

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/providers/machine"
)

const (
	// MaxRestarts within CrashWindow are followed by Failed.
	MaxRestarts = 3
	CrashWindow = 10 * time.Minute
	// StartPatience is how long a start is retried while it fails for a reason that may pass.
	StartPatience = 5 * time.Minute

	firstBackoff = time.Second
	maxDoublings = 6
	minRetry     = 200 * time.Millisecond
	maxRetry     = 10 * time.Second
	// minBootGap keeps a guest that reboots at once from using up the host.
	minBootGap = time.Second
)

// Action is what the agent does next.
type Action string

// The actions.
const (
	// Idle waits for a change, or until Report.RetryAt.
	Idle Action = "idle"
	// Boot takes the claim, prepares the image and the volumes, and starts the machine.
	Boot Action = "boot"
	// Supervise keeps the ports and volumes of a running machine as the record says, and probes it.
	Supervise Action = "supervise"
	// Shutdown stops the machine within its grace period, Kill at once.
	Shutdown Action = "shutdown"
	Kill     Action = "kill"
	// Release gives up the volumes and the claim, and clears Report.Claimed.
	Release Action = "release"
	// Delete removes the machine from the driver.
	Delete Action = "delete"
	// Forget deletes the report: nothing of the machine is left on the node.
	Forget Action = "forget"
)

// Step decides. r is nil if the machine does not exist or belongs on another node; seen is zero if the driver does not
// have it. The arguments are not changed.
func Step(r *machinesapi.Record, report machinesapi.Report, seen machine.Status,
	now time.Time) (machinesapi.Report, Action) {
	b := parseToken(seen.Token)
	if r == nil || cmp.Or(report.UID, r.UID) != r.UID || cmp.Or(b.uid, r.UID) != r.UID {
		return report, cmp.Or(removal(report, seen, Shutdown), Forget)
	}
	if report.UID == "" || report.Run != r.Run {
		report = machinesapi.Report{
			UID: r.UID, Run: r.Run, Account: r.Account, Driver: r.Driver, Claimed: report.Claimed,
			Status: machinesapi.Status{State: machinesapi.Pending, Booted: r.Booted},
		}
	}
	if r.MovingTo != "" { // for this node, a move is a stop
		leaving := *r
		leaving.Spec.Stopped = true
		r = &leaving
	}
	observe(r, &report, seen, b, now)
	action := next(r, &report, seen, b, now)
	return report, action
}

// removal is the next step in taking a machine off the node, "" when it is done.
func removal(report machinesapi.Report, seen machine.Status, stop Action) Action {
	switch {
	case seen.State == machine.Running:
		return stop
	case seen.State != "":
		return Delete
	case report.Claimed:
		return Release
	}
	return ""
}

// observe enters into the report what has happened in the current run.
func observe(r *machinesapi.Record, report *machinesapi.Report, seen machine.Status, b boot, now time.Time) {
	s := &report.Status
	if seen.State != machine.Running {
		s.Ports, s.Volumes = nil, nil
	}
	if b.run != r.Run || seen.State == machine.Created || s.State.AtRest() {
		return
	}
	if !s.Booted.Equal(b.at) || s.State == machinesapi.Pending {
		s.State, s.Health, s.Booted, s.Message = machinesapi.Running, machinesapi.Initializing, b.at, ""
		report.Claimed, report.Blocked, report.RetryAt = true, time.Time{}, time.Time{}
	}
	if r.Spec.Task != nil { // its owner need not wait for the last container to learn why it stops
		s.Reason, s.Message = machinesapi.Reason(seen.Exit.Reason), seen.Exit.Detail
	}
	if seen.State != machine.Exited || report.Ended == seen.Token {
		return
	}
	exit := seen.Exit
	report.Ended, s.Health = seen.Token, machinesapi.Initializing
	if r.Spec.Task != nil {
		restTask(r, report, exit)
		return
	}
	s.Exit = &machinesapi.Exit{
		Code: exit.Code, Unknown: exit.Reason == machine.ReasonLost, OOM: exit.Reason == machine.ReasonOOM, At: exit.At,
	}
	if r.Wanted() {
		applyRestartPolicy(r.Spec.Restart, report, exit, now)
	}
}

// applyRestartPolicy brings a machine that has ended to rest, or sets the time of its next boot.
func applyRestartPolicy(policy machinesapi.Restart, report *machinesapi.Report, exit machine.Exit, now time.Time) {
	state, reason, message := machinesapi.Failed, machinesapi.ReasonCrashed, fmt.Sprint("exit code ", exit.Code)
	if exit.Detail != "" {
		message += ": " + exit.Detail
	}
	switch {
	case exit.Reason == machine.ReasonStopped, exit.Reason == machine.ReasonKilled: // a requested reboot
		return
	case exit.Reason == machine.ReasonReboot:
		if now.Sub(report.Status.Booted) < minBootGap {
			report.RetryAt = now.Add(minBootGap)
		}
		return
	case exit.Reason == machine.ReasonLost, exit.Reason == machine.ReasonExpired: // not the guest's fault
		if policy == machinesapi.RestartNever {
			rest(report, state, machinesapi.ReasonNodeLost, cmp.Or(exit.Detail, "the node could not reach the store"))
		}
		return
	case exit.Reason == machine.ReasonOOM:
		reason, message = machinesapi.ReasonOutOfMemory, "the init process was killed for lack of memory"
	case exit.Reason == machine.ReasonPowerOff, exit.Code == 0:
		state, reason, message = machinesapi.Stopped, machinesapi.ReasonGuestShutdown, "the guest shut down"
	}
	recent := slices.DeleteFunc(slices.Clone(report.Crashes), func(t time.Time) bool { return now.Sub(t) > CrashWindow })
	restarts := policy == machinesapi.RestartOnCrash && state == machinesapi.Failed && len(recent) < MaxRestarts
	if !restarts && policy != machinesapi.RestartAlways {
		rest(report, state, reason, message)
		return
	}
	report.RetryAt = now.Add(firstBackoff << min(len(recent), maxDoublings))
	report.Crashes = append(recent[max(0, len(recent)-maxDoublings):], now)
	report.Status.Restarts++
	report.Status.Health, report.Status.Message = machinesapi.Unhealthy, "restarting: "+message
}

func rest(report *machinesapi.Report, state machinesapi.State, reason machinesapi.Reason, message string) {
	s := &report.Status
	s.State, s.Reason, s.Message, s.Health = state, reason, message, ""
	report.RetryAt = time.Time{}
}

func next(r *machinesapi.Record, report *machinesapi.Report, seen machine.Status, b boot, now time.Time) Action {
	s, stop := &report.Status, Shutdown
	if !r.Wanted() && r.Spec.Force || r.Abandoned {
		stop = Kill
	}
	switch {
	case !r.Retired.IsZero():
		if action := removal(*report, seen, stop); action != "" {
			return action
		}
		if !s.State.AtRest() {
			rest(report, machinesapi.Terminated, machinesapi.ReasonRequested, "")
		}
		s.State = machinesapi.Terminated // one that had failed keeps its reason
		return Idle
	case seen.State == machine.Running:
		if !r.Wanted() || s.State.AtRest() || b.run != r.Run || b.reboots < r.Spec.Reboots {
			return stop
		}
		return Supervise
	case r.Wanted() && !s.State.AtRest():
		if now.Before(report.RetryAt) {
			return Idle
		}
		report.Claimed = true
		return Boot
	case report.Claimed:
		return Release
	case !s.State.AtRest():
		rest(report, machinesapi.Stopped, machinesapi.ReasonRequested, "")
	}
	return Idle
}

// Failure is why a Boot did not start the machine.
type Failure struct {
	Reason  machinesapi.Reason
	Message string
	// Transient failures may pass by themselves, as when the store is unavailable.
	Transient bool
	// Patient retries a transient failure without limit, even if the machine has not run yet.
	Patient bool
}

// BootFailed fails the machine or schedules the next try. One that has been running never fails for a transient reason.
func BootFailed(report machinesapi.Report, f Failure, now time.Time) machinesapi.Report {
	if report.Blocked.IsZero() {
		report.Blocked = now
	}
	waited := now.Sub(report.Blocked)
	if !f.Transient || !f.Patient && report.Status.State == machinesapi.Pending && waited > StartPatience {
		rest(&report, machinesapi.Failed, f.Reason, f.Message)
		return report
	}
	report.Status.Message, report.RetryAt = f.Message, now.Add(min(max(waited/2, minRetry), maxRetry))
	return report
}
