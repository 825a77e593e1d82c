package lockadmin

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/dns"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/status/finding"
)

// A dead node's offline replica and its unrenewed leases have the same cause.
func TestLockFindings_DeadNodeReportedOnce(t *testing.T) {
	s := healthySnapshot()
	s.bucket.ReplicasOnline = 2
	s.bucket.Away = []string{"n1/qz7"}
	s.processes = s.processes[1:]
	found := s.findings()
	require.Len(t, found, 1, "%+v", found)
	assert.Equal(t, "spinifex up", found[0].Remedy)
	assert.Empty(t, finding.WithoutSymptomsOf([]string{"n1"}, found))

	s.bucket.Away = nil // the node's NATS server is running, but its daemon does not respond
	assert.Len(t, finding.WithoutSymptomsOf(nil, s.findings()), 1)
}

// healthySnapshot returns a snapshot without findings: n1 holds the lease k, and n2 is a candidate.
func healthySnapshot() *lockSnapshot {
	created := time.Unix(1000, 0)
	s := &lockSnapshot{now: time.Unix(2000, 0), highestFence: 1_500}
	s.bucket.Bucket = kvstore.SyncBucket
	s.bucket.Exists = true
	s.bucket.Created = created
	s.bucket.FirstSeq = 1_000
	s.bucket.LastSeq = 2_000
	s.bucket.ReplicasWanted = 3
	s.bucket.ReplicasActual = 3
	s.bucket.ReplicasOnline = 3
	s.bucket.Entries = []kvstore.Entry{{Key: "k", Rev: 1_900}}
	setRecord(s, `{"holder":"n1/daemon","generation":1500,"ttl_ms":20000}`, time.Second)
	report := func(process string, lease LeaseView) ProcessLocks {
		lease.Key = "k"
		lease.TTLMS = 20_000
		return ProcessLocks{
			Process: process, Locks: []LeaseView{lease}, SyncSequence: 2_000, SyncCreated: created, SyncAlways: true,
		}
	}
	s.processes = []ProcessLocks{
		report("n1/daemon", LeaseView{Held: true, Generation: 1_500}),
		report("n2/daemon", LeaseView{}),
	}
	return s
}

// setRecord replaces the stored record of the lease k.
func setRecord(s *lockSnapshot, value string, age time.Duration) {
	s.bucket.Entries[0].Value = []byte(value)
	s.bucket.Entries[0].Created = s.now.Add(-age)
}

func TestLockFindings_CommandLease(t *testing.T) {
	for _, age := range []time.Duration{time.Second, time.Hour} {
		s := healthySnapshot()
		s.bucket.Entries[0].Key = SelftestLeaseKey
		setRecord(s, `{"holder":"n3/selftest","generation":1500,"ttl_ms":20000}`, age)
		assert.Empty(t, s.holderFindings(), age)
	}
}

func TestLockFindings_Faults(t *testing.T) {
	require.Empty(t, healthySnapshot().findings())
	for name, tc := range map[string]struct {
		change func(s *lockSnapshot)
		what   string
		remedy string
	}{
		"inspection fails": {
			func(s *lockSnapshot) { s.err = errors.New("no leader") },
			"cannot inspect the lock bucket: no leader", finding.RemedyAudit,
		},
		"bucket never created": {
			func(s *lockSnapshot) {
				s.bucket.Exists = false
				s.processes = nil
				s.highestFence = 0
			},
			"does not exist", "spinifex up",
		},
		"bucket lost and no process running": {
			func(s *lockSnapshot) {
				s.bucket.Exists = false
				s.processes = nil
			},
			"records are fenced at generation 1500", remedyRebuild,
		},
		"bucket lost": {
			func(s *lockSnapshot) { s.bucket.Exists = false },
			"n1/daemon had seen it at sequence 2000", remedyRebuild,
		},
		"wrong setting": {
			func(s *lockSnapshot) {
				s.bucket.Differences = []natskv.Difference{{Setting: "deny_purge", Have: "false", Want: "true"}}
			},
			"deny_purge is false, expected true", remedyOpenBucket,
		},
		"wrong immutable setting": {
			func(s *lockSnapshot) {
				s.bucket.Differences = []natskv.Difference{{Setting: "max_age", Have: "1h", Want: "0s", Fixed: true}}
			},
			"deleted when they reach that age", remedyRebuild,
		},
		"too few replicas": {
			func(s *lockSnapshot) { s.bucket.ReplicasActual, s.bucket.ReplicasOnline = 1, 1 },
			"1 replicas, but the declared size requires 3", finding.RemedyDaemon,
		},
		"replica offline": {
			func(s *lockSnapshot) { s.bucket.ReplicasOnline, s.bucket.Away = 2, []string{"s3/qz7"} },
			"2 of 3 replicas of the lock bucket are online: start the NATS server on s3", "spinifex up",
		},
		"low first sequence": {
			func(s *lockSnapshot) { s.bucket.FirstSeq = 0 },
			"starts at sequence 1", remedyForceRebuild,
		},
		"process saw a higher sequence": {
			func(s *lockSnapshot) { s.processes[1].SyncSequence = 2_001 },
			"last sequence is 2000, but n2/daemon had seen 2001", remedyRebuild,
		},
		"process saw a newer stream": {
			func(s *lockSnapshot) { s.processes[1].SyncCreated = s.bucket.Created.Add(time.Hour) },
			"n2/daemon had seen one created at", remedyRebuild,
		},
		"process rejects the lock bucket": {
			func(s *lockSnapshot) { s.processes[0].SyncRegressed = "truncated" },
			"n1/daemon rejects the lock bucket: truncated", remedyRebuild,
		},
		"re-created with a low sequence": {
			func(s *lockSnapshot) {
				s.bucket.Created = s.bucket.Created.Add(time.Minute)
				s.processes[0].SyncRegressed = "re-created"
			},
			"re-created at sequence 1000, but n1/daemon had seen 2000", remedyRebuild,
		},
		"process rejects a data bucket": {
			func(s *lockSnapshot) { s.processes[0].Refused = map[string]string{"records": "truncated"} },
			"bucket records has lost writes, and n1/daemon rejects it until the locks are rebuilt: truncated",
			remedyRebuild,
		},
		"fence above the last sequence": {
			func(s *lockSnapshot) { s.highestFence = 2_001 },
			"a bucket is fenced at generation 2001", remedyRebuild,
		},
		"undecodable record": {
			func(s *lockSnapshot) { setRecord(s, "?", 0) },
			"k does not contain a valid lock record", "spinifex locks break k --generation 1900 --reason TEXT",
		},
		"unresponsive lease holder": {
			func(s *lockSnapshot) { s.processes = s.processes[1:] },
			"held by n1/daemon, which does not respond", "spinifex locks show k",
		},
		"unresponsive claim owner": {
			func(s *lockSnapshot) { setRecord(s, `{"holder":"n3/daemon","generation":7}`, time.Hour) },
			"claimed by n3/daemon, which does not respond", "spinifex locks break k --generation 7 --reason TEXT",
		},
		"expired without candidates": {
			func(s *lockSnapshot) {
				setRecord(s, `{"holder":"n3/daemon","generation":7,"ttl_ms":20000}`, time.Hour)
				s.processes = []ProcessLocks{{Process: "n4/awsgw", SyncAlways: true}}
			},
			"has no other candidate", "spinifex locks break k --generation 7 --reason TEXT",
		},
		"holder denies holding": {
			func(s *lockSnapshot) {
				s.processes[0].Locks[0] = LeaseView{Key: "k", TTLMS: 20_000}
				s.bucket.Entries[0].Created = s.now.Add(-5 * time.Second)
			},
			"reports that it does not hold it", "spinifex locks show k",
		},
		"no leader": {
			func(s *lockSnapshot) {
				s.bucket.Entries = nil
				s.processes[0].Locks[0] = LeaseView{Key: "k", TTLMS: 20_000, WithoutLeaderMS: 21_000}
				s.processes[1].Locks[0].WithoutLeaderMS = 90_000
			},
			"k has had no leader for 21s", "spinifex locks watch k",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := healthySnapshot()
			tc.change(s)
			found := s.findings()
			require.Len(t, found, 1, "%+v", found)
			assert.True(t, found[0].Fault)
			assert.Contains(t, found[0].What, tc.what)
			assert.Equal(t, tc.remedy, found[0].Remedy)
			assert.Equal(t, tc.remedy == remedyRebuild, found[0].NeedsRebuild)
		})
	}
}

func TestLockFindings_NoFaults(t *testing.T) {
	for name, change := range map[string]func(s *lockSnapshot){
		"key held in a group": func(s *lockSnapshot) { s.processes[0].Locks = nil },
		"just released":       func(s *lockSnapshot) { s.processes[0].Locks[0].Held = false },
		"free for less than the TTL": func(s *lockSnapshot) {
			s.bucket.Entries = nil
			s.processes = s.processes[1:]
			s.processes[0].Locks[0].WithoutLeaderMS = 19_000
		},
		"one process sees the leader": func(s *lockSnapshot) { s.processes[1].Locks[0].WithoutLeaderMS = 90_000 },
		"rebuilt but not yet read":    func(s *lockSnapshot) { s.bucket.Created = s.bucket.Created.Add(time.Hour) },
		"claim of a running process": func(s *lockSnapshot) {
			s.bucket.Entries[0].Value = []byte(`{"holder":"n2/daemon","generation":3}`)
			s.processes[1].Locks = nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := healthySnapshot()
			change(s)
			assert.Empty(t, s.findings())
		})
	}
}

func TestLockFindings_UnknownDurabilityIsWarning(t *testing.T) {
	s := healthySnapshot()
	for i := range s.processes {
		s.processes[i].SyncAlways = false
	}
	found := s.findings()
	require.Len(t, found, 1)
	assert.False(t, found[0].Fault)
}

func TestRebuild_RunningCloud(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, js := testkit.StartTestJetStream(t)
		admin := newLockAdmin(t, srv)
		found, err := admin.Doctor(t.Context(), clustersize.Size{})
		require.NoError(t, err)
		require.Len(t, found, 1)
		assert.Contains(t, found[0].What, "does not exist")

		n1, n2 := startPeer(t, srv, "n1", true), startPeer(t, srv, "n2", true)
		ctx, cancel := context.WithCancel(t.Context())
		var elections sync.WaitGroup
		for _, p := range []*peer{n1, n2} {
			elections.Go(func() { kvsync.RunElection(ctx, p.lease(dns.ReconcileLeaseKey), nil, nil) })
		}
		leader := func() (token kvsync.Token, held int) {
			for _, p := range []*peer{n1, n2} {
				if current, ok := p.lease(dns.ReconcileLeaseKey).Token(); ok {
					token = current
					held++
				}
			}
			return token, held
		}
		time.Sleep(time.Minute)
		found, err = admin.Doctor(t.Context(), clustersize.Size{})
		require.NoError(t, err)
		require.Len(t, found, 1, "%+v", found)
		assert.False(t, found[0].Fault)
		before, held := leader()
		require.Equal(t, 1, held)
		_, err = admin.Rebuild(t.Context(), RebuildOptions{TTL: time.Second})
		require.ErrorIs(t, err, ErrHealthy)

		const fence = 1 << 52
		futureToken := kvsync.Token{Holder: "n3", Generation: fence}
		_, err = kvstore.Open(js, "records").Fence(t.Context(), "dns.reconcile", futureToken)
		require.NoError(t, err)
		start := time.Now()
		done, err := admin.Rebuild(t.Context(), RebuildOptions{TTL: time.Second}) // the high fence requires it
		require.NoError(t, err)
		assert.EqualValues(t, fence+1, done.FirstSequence)
		assert.Equal(t, []string{"dns.reconcile"}, done.Leases)
		assert.Empty(t, done.Claims)
		assert.GreaterOrEqual(t, time.Since(start), 20*time.Second, "waits for a partitioned holder to give up")

		time.Sleep(time.Minute)
		synctest.Wait()
		after, held := leader()
		require.Equal(t, 1, held, "acquired again without a restart")
		assert.Greater(t, after.Generation, before.Generation)
		assert.Greater(t, after.Generation, uint64(fence))
		found, err = admin.Doctor(t.Context(), clustersize.Size{})
		require.NoError(t, err)
		require.Len(t, found, 1, "%+v", found)
		assert.False(t, found[0].Fault)
		cancel()
		elections.Wait()
		n1.stop()
		n2.stop()
	})
}

func TestRebuild_BucketCreatedDuringWait(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, js := testkit.StartTestJetStream(t)
		claim := []byte(`{"holder":"n1/daemon"}`)
		_, err := kvstore.OpenSyncBucket(js).CompareAndSwap(t.Context(), "claimed", claim, 0)
		require.NoError(t, err)
		startDaemon := func(time.Duration) {
			_, err := kvstore.OpenSyncBucket(js).KV(t.Context())
			require.NoError(t, err)
		}
		opts := RebuildOptions{TTL: time.Minute, Force: true, Wait: startDaemon}
		done, err := newLockAdmin(t, srv).Rebuild(t.Context(), opts)
		require.ErrorIs(t, err, jetstream.ErrStreamNameAlreadyInUse)
		require.ErrorContains(t, err, "run it again")
		assert.Equal(t, []string{"claimed"}, done.Claims)
	})
}

func TestRebuild_FailedPrecheckDeletesNothing(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, js := testkit.StartTestJetStream(t)
		_, err := kvstore.OpenSyncBucket(js).KV(t.Context())
		require.NoError(t, err)
		_, err = kvstore.Open(js, "records").Fence(t.Context(), "k", kvsync.Token{Holder: "n1", Generation: 1 << 60})
		require.NoError(t, err)
		_, err = newLockAdmin(t, srv).Rebuild(t.Context(), RebuildOptions{TTL: time.Minute})
		require.ErrorContains(t, err, "highest allowed")
		_, err = js.Stream(t.Context(), "KV_"+kvstore.SyncBucket)
		require.NoError(t, err)
	})
}
