package lockadmin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/status/finding"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

// Commands that repair the lock bucket.
const (
	remedyRebuild      = "spinifex locks rebuild --yes"
	remedyForceRebuild = "spinifex locks rebuild --yes --force"
	remedyOpenBucket   = "spinifex locks ls" // opening the lock bucket corrects its settings
)

// lockSnapshot is the input for diagnosing or rebuilding the lock bucket.
type lockSnapshot struct {
	bucket       kvstore.Inspection
	highestFence uint64 // of any bucket
	err          error  // from reading bucket or highestFence
	processes    []ProcessLocks
	now          time.Time
}

// Doctor checks the lock bucket and the holders of its locks, without changing anything. A failure to inspect the
// bucket is a finding; an error means that the processes could not be surveyed at all.
func (a *LockAdmin) Doctor(ctx context.Context, size clustersize.Size) ([]finding.Finding, error) {
	snap, err := a.snapshot(ctx, size)
	if err != nil {
		return nil, err
	}
	return snap.findings(), nil
}

func (a *LockAdmin) snapshot(ctx context.Context, size clustersize.Size) (*lockSnapshot, error) {
	began := time.Now() // a record that is written after this may be newer than its holder's report
	processes, err := SurveyLocks(ctx, a.conn)
	if err != nil {
		return nil, err
	}
	snap := &lockSnapshot{processes: processes, now: began}
	// Read the fences first. Otherwise a lease acquired between the reads has a fence beyond the bucket's last
	// sequence, which looks like lost writes.
	snap.highestFence, snap.err = kvstore.HighestFence(ctx, a.conn.JetStream())
	if snap.err == nil {
		snap.bucket, snap.err = kvstore.Inspect(ctx, a.conn.JetStream(), a.bucket.Name(), size)
	}
	return snap, nil
}

func (s *lockSnapshot) findings() []finding.Finding {
	switch {
	case s.err != nil:
		return []finding.Finding{finding.Faultf(finding.RemedyAudit, "cannot inspect the lock bucket: %v", s.err)}
	case !s.bucket.Exists:
		return []finding.Finding{s.missingBucketFinding()}
	}
	return slices.Concat(
		s.streamFindings(),
		s.regressionFindings(),
		finding.WithoutSymptomsOf(s.offlineNodes(), s.holderFindings()), // streamFindings reports the offline nodes
		s.leaderlessFindings(),
		s.drainFindings(),
		s.durabilityFindings(),
	)
}

// rebuildFaultf returns a fault that only a rebuild of the lock bucket fixes.
func rebuildFaultf(format string, args ...any) finding.Finding {
	f := finding.Faultf(remedyRebuild, format, args...)
	f.NeedsRebuild = true
	return f
}

// missingBucketFinding distinguishes a cloud that has never started from one that has lost its lock bucket.
func (s *lockSnapshot) missingBucketFinding() finding.Finding {
	var evidence string
	if s.highestFence > 0 {
		evidence += fmt.Sprintf("; records are fenced at generation %d", s.highestFence)
	}
	for _, p := range s.processes {
		if p.SyncSequence > 0 {
			evidence += fmt.Sprintf("; %s had seen it at sequence %d", p.Process, p.SyncSequence)
			break
		}
	}
	if evidence == "" {
		return finding.Faultf(finding.RemedyStart, "the bucket %s does not exist", s.bucket.Bucket)
	}
	return rebuildFaultf("the bucket %s does not exist%s", s.bucket.Bucket, evidence)
}

// streamFindings checks the configuration and the replicas of the lock bucket's stream.
func (s *lockSnapshot) streamFindings() []finding.Finding {
	var found []finding.Finding
	for _, difference := range s.bucket.Differences {
		f := finding.Faultf(remedyOpenBucket, "the lock bucket's setting %s", difference.String())
		if difference.Setting == "max_age" {
			f.What += ": locks would be deleted when they reach that age"
		}
		if difference.Fixed {
			f.Remedy = remedyRebuild
			f.NeedsRebuild = true
		}
		found = append(found, f)
	}
	if s.bucket.ReplicasActual < s.bucket.ReplicasWanted {
		found = append(found, finding.Faultf(finding.RemedyDaemon,
			"the lock bucket has %d replicas, but the declared size requires %d: "+
				"start a daemon while all NATS servers are running to add them",
			s.bucket.ReplicasActual, s.bucket.ReplicasWanted))
	}
	if offline := s.offlineNodes(); len(offline) > 0 {
		f := finding.Faultf(finding.RemedyStart,
			"%d of %d replicas of the lock bucket are online: start the NATS server on %s",
			s.bucket.ReplicasOnline, s.bucket.ReplicasActual, strings.Join(offline, ", "))
		found = append(found, f.CausedBy(offline...))
	}
	if s.bucket.FirstSeq <= 1 {
		found = append(found, finding.Faultf(remedyForceRebuild,
			"the lock bucket starts at sequence 1, so a daemon did not create it: generations may repeat"))
	}
	return found
}

// offlineNodes returns the nodes whose replica of the lock bucket is offline.
func (s *lockSnapshot) offlineNodes() []string {
	var names []string
	for _, server := range s.bucket.Away {
		names = append(names, cluster.ServerNode(server))
	}
	return names
}

// regressionFindings detects lost writes by comparing the stream with the fences and with what running processes
// have seen of it.
func (s *lockSnapshot) regressionFindings() []finding.Finding {
	var found []finding.Finding
	regressed := func(format string, args ...any) {
		found = append(found, rebuildFaultf("the store has regressed: %s", fmt.Sprintf(format, args...)))
	}
	bucket := &s.bucket
	for _, p := range s.processes {
		switch {
		case p.SyncRegressed != "" && !bucket.Created.After(p.SyncCreated):
			regressed("%s rejects the lock bucket: %s", p.Process, p.SyncRegressed)
		case p.SyncSequence > bucket.LastSeq:
			regressed("the lock bucket's last sequence is %d, but %s had seen %d",
				bucket.LastSeq, p.Process, p.SyncSequence)
		case p.SyncCreated.After(bucket.Created):
			regressed("the lock bucket was created at %s, but %s had seen one created at %s",
				formatTime(bucket.Created), p.Process, formatTime(p.SyncCreated))
		case !p.SyncCreated.IsZero() && p.SyncCreated.Before(bucket.Created):
			// A process that does not reject the new stream has simply not read it yet.
			if bucket.FirstSeq <= p.SyncSequence && p.SyncRegressed != "" {
				regressed("the lock bucket was re-created at sequence %d, but %s had seen %d",
					bucket.FirstSeq, p.Process, p.SyncSequence)
			}
		}
	}
	for _, p := range s.processes {
		for _, name := range slices.Sorted(maps.Keys(p.Refused)) {
			found = append(found, rebuildFaultf(
				"bucket %s has lost writes, and %s rejects it until the locks are rebuilt: %s",
				name, p.Process, p.Refused[name]))
		}
	}
	if s.highestFence > bucket.LastSeq {
		regressed("the lock bucket's last sequence is %d, but a bucket is fenced at generation %d",
			bucket.LastSeq, s.highestFence)
	}
	return found
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// holderFindings checks that each lock record is valid and that its holder is running.
func (s *lockSnapshot) holderFindings() []finding.Finding {
	var found []finding.Finding
	for _, entry := range s.bucket.Entries {
		lock := newLock(entry, s.processes, s.now)
		remedyBreak := fmt.Sprintf("spinifex locks break %s --generation %d --reason TEXT", lock.Key, lock.Generation)
		remedyShow := "spinifex locks show " + lock.Key
		holder := s.findProcess(lock.Holder)
		switch {
		case lock.Undecodable:
			found = append(found, finding.Faultf(remedyBreak, "%s does not contain a valid lock record", lock.Key))
		case strings.Contains(lock.Key, ".=session."):
			// Its leases are checked instead. The other daemons delete it some time after it has expired.
		case strings.HasPrefix(lock.Key, machines.ClaimPrefix), strings.HasPrefix(lock.Key, "volumes."):
			// These are held for guests, which outlive every process. Agents and the sweep release them.
		case holder == nil && lock.TTLMS > 0 && isCommandLease(lock.Key):
			// Commands do not respond to surveys. If one was killed, the next takes its lease over.
		case holder == nil && lock.TTLMS == 0:
			f := finding.Faultf(remedyBreak, "%s is claimed by %s, which does not respond", lock.Key, lock.Holder)
			found = append(found, f.CausedBy(survey.NodeOf(lock.Holder)))
		case holder == nil && lock.RenewedMS > lock.TTLMS && len(lock.Contenders) == 0:
			f := finding.Faultf(remedyBreak,
				"%s has expired, its holder %s does not respond, and it has no other candidate",
				lock.Key, lock.Holder)
			found = append(found, f.CausedBy(survey.NodeOf(lock.Holder)))
		case holder == nil:
			f := finding.Faultf(remedyShow,
				"%s is held by %s, which does not respond: it expires %s after its last renewal",
				lock.Key, lock.Holder, millis(lock.TTLMS))
			found = append(found, f.CausedBy(survey.NodeOf(lock.Holder)))
		case holder.deniesHolding(lock):
			found = append(found, finding.Faultf(remedyShow,
				"%s is recorded as held by %s at generation %d, but that process reports that it does not hold it",
				lock.Key, lock.Holder, lock.Generation))
		}
	}
	return found
}

// findProcess returns the report of the process that uses a holder name, or nil if that process did not respond.
func (s *lockSnapshot) findProcess(holder string) *ProcessLocks {
	for i, p := range s.processes {
		usesName := func(lease LeaseView) bool { return p.HolderOf(lease) == holder }
		if p.Process == holder || slices.ContainsFunc(p.Locks, usesName) {
			return &s.processes[i]
		}
	}
	return nil
}

// deniesHolding reports whether the process lists the lock's key but does not hold it as recorded. An unlisted key
// proves nothing, because processes do not list every key that they hold in groups. A record that is being
// transferred does not belong to its new holder yet.
func (p *ProcessLocks) deniesHolding(lock Lock) bool {
	listed := slices.ContainsFunc(p.Locks, func(lease LeaseView) bool { return lease.Key == lock.Key })
	return listed && !lock.Answered && lock.Reason == "" && lock.RenewedMS > lock.TTLMS/6
}

// leaderlessFindings reports leases that have candidates but have had no leader for longer than their TTL.
func (s *lockSnapshot) leaderlessFindings() []finding.Finding {
	var found []finding.Finding
	seen := map[string]bool{}
	for _, p := range s.processes {
		for _, lease := range p.Locks {
			if seen[lease.Key] {
				continue
			}
			seen[lease.Key] = true
			if ms := s.leaderlessMS(lease.Key); ms > lease.TTLMS {
				found = append(found, finding.Faultf("spinifex locks watch "+lease.Key,
					"%s has had no leader for %s; check the logs of its candidates",
					lease.Key, millis(ms).Round(time.Second)))
			}
		}
	}
	return found
}

// leaderlessMS returns how long a key has had no leader: the shortest time that any candidate reports.
func (s *lockSnapshot) leaderlessMS(key string) int64 {
	shortest := int64(-1)
	for _, p := range s.processes {
		for _, lease := range p.Locks {
			if lease.Key != key {
				continue
			}
			if lease.Held {
				return 0
			}
			if shortest < 0 || lease.WithoutLeaderMS < shortest {
				shortest = lease.WithoutLeaderMS
			}
		}
	}
	return max(0, shortest)
}

// drainFindings warns about drained nodes, because it is easy to forget to uncordon one after an upgrade.
func (s *lockSnapshot) drainFindings() []finding.Finding {
	var found []finding.Finding
	reported := map[string]bool{}
	for _, p := range s.processes {
		name := survey.NodeOf(p.Process)
		if p.Drained && !reported[name] {
			reported[name] = true
			found = append(found,
				finding.Warningf("spinifex node uncordon "+name, "%s is drained and acquires no leases", name))
		}
	}
	return found
}

// durabilityFindings warns unless a process runs the NATS server itself and syncs every write. A client cannot query
// that setting on an external server.
func (s *lockSnapshot) durabilityFindings() []finding.Finding {
	if slices.ContainsFunc(s.processes, func(p ProcessLocks) bool { return p.SyncAlways }) {
		return nil
	}
	return []finding.Finding{finding.Warningf("jetstream { sync_interval: always } in each nats-server's configuration",
		"cannot verify that the NATS servers sync every write: if they do not, "+
			"a power failure can lose acknowledged locks")}
}
