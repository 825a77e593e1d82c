package rds

import (
	"fmt"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// restartGrace is how long a reboot or a failover may take before it is reported. The status only becomes failed
	// after changeTimeout.
	restartGrace = 3 * time.Minute
	// standbyGrace is how long a standby or a read replica may need to catch up, as after a failover.
	standbyGrace = 2 * time.Minute
)

func (s *Service) healthChecks() []domainapi.HealthCheck {
	find := func(account *records.Snapshot) []domainapi.Problem { return databaseProblems(account, time.Now()) }
	return []domainapi.HealthCheck{domainapi.CheckAccounts("rds.databases", s.records, find)}
}

// databaseProblems returns at most one problem for each DB instance and DB cluster.
func databaseProblems(account *records.Snapshot, now time.Time) []domainapi.Problem {
	var problems []domainapi.Problem
	for d := range records.Each[database](account) {
		if d.Deletion != nil {
			continue
		}
		sourceType := "db-instance"
		if d.clustered() {
			sourceType = "db-cluster"
		}
		if p := d.problem(now); p.Detail != "" {
			problems = append(problems, problemOf(p, sourceType, d.name()))
		} else if until, skips := skipsBackups(account, d, now); skips {
			problems = append(problems, skippedBackupsProblem(sourceType, d.name(), until))
		}
		if !d.clustered() {
			continue
		}
		for _, i := range d.Instances {
			if p := i.statusProblem(now); p.Detail != "" {
				problems = append(problems, problemOf(p, "db-instance", i.Name))
			}
		}
	}
	return problems
}

func problemOf(p domainapi.Problem, sourceType, name string) domainapi.Problem {
	p.Resource = "database " + name
	if sourceType == "db-cluster" {
		p.Resource = "database cluster " + name
	}
	p.Remedy = fmt.Sprintf("aws rds describe-events --source-type %s --source-identifier %s --duration 1440",
		sourceType, name)
	return p
}

// skipsBackups reports whether an automated snapshot from the future postpones the next one. Taking one regardless
// would put the snapshots out of order, which is worse if it is the present clock that is wrong.
func skipsBackups(account *records.Snapshot, d *database, now time.Time) (until time.Time, skips bool) {
	open := openArchive(account, d.ID)
	for _, s := range snapshotsOf(account, d.ID) {
		postpones := s.Automated && s.Status == failed || open != nil && s.Archive == open.ID
		if postpones && s.Created.Sub(now) > day {
			until = s.Created
		}
	}
	return until, !until.IsZero()
}

func skippedBackupsProblem(sourceType, name string, until time.Time) domainapi.Problem {
	detail := "gets no daily snapshot until " + until.Format(time.DateOnly) + ", because a clock is or was wrong"
	p := problemOf(domainapi.Problem{Severity: domainapi.Warning, Detail: detail}, sourceType, name)
	p.Remedy = "correct the nodes' clocks; if the warning persists, "
	if sourceType == "db-cluster" { // whose retention period cannot be 0
		p.Remedy += "take manual snapshots until then, or restore a manual snapshot as a new cluster"
	} else {
		p.Remedy += "take a manual snapshot, set the backup retention period to 0 with --apply-immediately, " +
			"and set it back once the automated snapshots are deleted"
	}
	return p
}

// problem returns the worst problem of the database as a whole. Its Detail is empty if there is none.
func (d *database) problem(now time.Time) domainapi.Problem {
	if p := d.statusProblem(now); p.Detail != "" {
		return p
	}
	p := domainapi.Problem{Severity: domainapi.Warning, Grace: standbyGrace}
	switch {
	case d.lacksStandby():
		p.Detail = "has no in-sync standby, so it cannot fail over"
	case d.Status == available && d.ReplicaFault != "":
		p.Detail = "is a read replica that is not receiving its source's log"
	}
	return p
}

func (p *progress) statusProblem(now time.Time) domainapi.Problem {
	problem := domainapi.Problem{Severity: domainapi.Critical}
	lasted := now.Sub(p.Since)
	switch {
	case p.Status.among(failed, storageFull, badRestore, keyInaccessible):
		problem.Detail = "has the status " + string(p.Status)
	case p.Status == badParameters:
		problem.Severity = domainapi.Warning
		problem.Detail = "has the status " + string(p.Status)
	case p.Status.among(rebooting, failingOver) && lasted > restartGrace:
		problem.Detail = fmt.Sprintf("has been %s for %s", p.Status, lasted.Round(time.Second))
	}
	return problem
}

// lacksStandby reports whether a database that serves, and should be able to fail over, cannot.
func (d *database) lacksStandby() bool {
	if !d.Status.settled() || d.Status == failed || d.Promotable || d.closed() {
		return false
	}
	if !d.clustered() {
		return d.MultiAZ
	}
	members := slices.DeleteFunc(slices.Clone(d.Instances), func(i *instance) bool {
		return i.Status.among(creating, deleting)
	})
	return len(members) > 1
}

// trackStandby tells the owner of a Multi-AZ instance when it serves without a standby, and when it has one again.
// As in AWS (RDS-EVENT-0361 and 0362), these are events: the status stays available and MultiAZ stays true.
func (p *plan) trackStandby() {
	switch {
	case !p.MultiAZ:
		p.StandbyRecovering = false
	case !p.StandbyRecovering && p.lacksStandby():
		p.StandbyRecovering = true
		p.announce(nil, recoveryStarted, "Recovery of standby DB instance has started.")
	case p.StandbyRecovering && p.Promotable:
		p.StandbyRecovering = false
		p.announce(nil, recoveryCompleted, "Recovery of standby DB instance has completed.")
	}
}
