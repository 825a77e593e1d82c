package locks

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/lifecycle/election"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// streamLeader returns the index of the server that leads the bucket of the locks; ready says that all its
// replicas are up to date.
func streamLeader(ctx context.Context, js jetstream.JetStream, servers []*natsServer) (leader int, ready bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	stream, err := js.Stream(ctx, "KV_"+kvstore.SyncBucket)
	if err != nil {
		return -1, false, err
	}
	info := stream.CachedInfo()
	if info.Cluster == nil || info.Cluster.Leader == "" {
		return -1, false, nil
	}
	leader = slices.IndexFunc(servers, func(s *natsServer) bool { return s.name == info.Cluster.Leader })
	current := 0
	for _, peer := range info.Cluster.Replicas {
		if peer.Current && !peer.Offline {
			current++
		}
	}
	return leader, current == len(servers)-1, nil
}

// outages is told what happens to leases and measures how long none of them was renewed.
type outages struct {
	mu sync.Mutex
	// Everything below is protected by mu.
	renewed time.Time     // the last renewal
	longest time.Duration // without one, since the last call of begin
	losses  int
}

// Record implements kvsync.Recorder.
func (o *outages) Record(e kvsync.Event) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch e.Kind {
	case kvsync.EventLost:
		o.losses++
	case kvsync.EventRenewed:
		now := time.Now()
		o.longest = max(o.longest, now.Sub(o.renewed))
		o.renewed = now
	}
}

func (o *outages) lastRenewal() time.Time {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.renewed
}

// begin counts from now on.
func (o *outages) begin() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.renewed, o.longest, o.losses = time.Now(), 0, 0
}

// end returns what there was since begin.
func (o *outages) end() (longest time.Duration, losses int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.longest, o.losses
}

// TestLeasesOutliveTheLeadersOfTheirStream holds 50 leases at the default time to live and kills the server
// that leads their stream, again and again, each time after all servers are well. NATS elects another in 4 to
// 9 s, and needs that long once more when the first candidate does not win, which is rare: a lease outlives
// what is shorter than V-R, and nothing longer.
func TestLeasesOutliveTheLeadersOfTheirStream(t *testing.T) {
	t.Parallel()
	const leases, ttl = 50, 20 * time.Second
	const outlived = ttl*2/3 - ttl/6
	servers := startServers(t, 3)
	js := connect(t, servers...)
	size, err := clustersize.Declare(3)
	require.NoError(t, err)
	var seen outages
	bucket := kvstore.OpenSyncBucket(js, kvstore.WithSize(size), kvstore.WithRecorder(&seen))
	testkit.EventuallyPrecise(t, time.Minute, func() (bool, string) {
		_, err := bucket.KV(t.Context())
		return err == nil, fmt.Sprint(err)
	})
	all := holdAll(t, bucket, leases, ttl)
	short, long, lostShort, lostLong := 0, 0, 0, 0
	for range *kills {
		leader := -1
		testkit.EventuallyPrecise(t, 2*time.Minute, func() (bool, string) {
			at, ready, err := streamLeader(t.Context(), js, servers)
			leader = at
			held := 0
			for _, l := range all {
				if l.ValidFor() > outlived {
					held++
				}
			}
			ready = ready && !slices.ContainsFunc(servers, func(s *natsServer) bool { return !s.healthy() })
			return err == nil && ready && at >= 0 && held == leases, fmt.Sprint(at, ready, err, held, " freshly renewed")
		})
		seen.begin()
		killed := time.Now()
		servers[leader].kill()
		testkit.EventuallyPrecise(t, 2*time.Minute, func() (bool, string) {
			at, _, err := streamLeader(t.Context(), js, servers)
			return err == nil && at >= 0 && at != leader && seen.lastRenewal().Sub(killed) > time.Second, fmt.Sprint(at, err)
		})
		servers[leader].start()
		outage, lost := seen.end()
		if outage < outlived {
			short, lostShort = short+1, lostShort+lost
		} else {
			long, lostLong = long+1, lostLong+lost
		}
		t.Logf("%.1f s without a renewal, %d leases lost", outage.Seconds(), lost)
	}
	t.Logf("%d leases at %v: %d kills with less than %v without a renewal, %d lost; %d kills with more, %d lost",
		leases, ttl, short, outlived, lostShort, long, lostLong)
	assert.Zero(t, lostShort)
	// Rounded up, because NATS's timeouts are random, so even a short run can have one such election.
	assert.LessOrEqual(t, long, (*kills+9)/10, "elections that took two rounds")
}

// holdAll holds leases until the end of the test, and acquires again what is lost.
func holdAll(t *testing.T, bucket *kvstore.Bucket, n int, ttl time.Duration) []*kvsync.Lease {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var holding sync.WaitGroup
	t.Cleanup(holding.Wait)
	t.Cleanup(cancel)
	all := make([]*kvsync.Lease, n)
	for i := range all {
		all[i] = kvsync.NewLease(bucket, fmt.Sprintf("e2e.k%d", i), "test/e2e", ttl)
		holding.Go(func() {
			_ = election.Lead(ctx, all[i], slog.New(slog.DiscardHandler), func(ctx context.Context, _ kvsync.Token) error {
				<-ctx.Done()
				return ctx.Err()
			})
		})
	}
	return all
}

// TestAKilledHolderIsReplacedAfterItsTimeToLive kills the processes that hold leases, all at once.
func TestAKilledHolderIsReplacedAfterItsTimeToLive(t *testing.T) {
	t.Parallel()
	const ttl = shortTTL
	nats := startServers(t, 1)[0]
	js := connect(t, nats)
	bucket := kvstore.OpenSyncBucket(js)
	slow := watchStalls(t, js)
	takeOvers := make(chan time.Duration, *holders)
	for i := range *holders {
		key := fmt.Sprintf("e2e.k%d", i)
		p, generation := startHolder(t, nats.url(), key, fmt.Sprintf("e2e-records-%d", i), ttl)
		contender := kvsync.NewLease(bucket, key, "test/e2e", ttl)
		acquired := make(chan time.Time, 1)
		go func() {
			tok, err := contender.Lock(t.Context())
			acquired <- time.Now()
			assert.NoError(t, err)
			assert.Greater(t, tok.Generation, generation)
			contender.Unlock(context.WithoutCancel(t.Context()), tok)
		}()
		// The contender has seen the record and waits; each holder is at another point of its interval.
		seen, cancel := context.WithTimeout(t.Context(), ttl/6*time.Duration(i%6+1)/6+ttl/6)
		<-seen.Done()
		cancel()
		killed := time.Now()
		require.NoError(t, p.Kill())
		go func() { takeOvers <- (<-acquired).Sub(killed) }()
	}
	var times []time.Duration
	for range *holders {
		times = append(times, (<-takeOvers).Round(time.Millisecond))
	}
	slices.Sort(times)
	t.Logf("T = %v, R = %v: take-overs after %v; the slowest plain write took %v", ttl, ttl/6, times, slow.worst().Round(time.Millisecond))
	assert.GreaterOrEqual(t, times[0], ttl-ttl/6-slow.worst(), "T after the last renewal, which is due each R")
	assert.LessOrEqual(t, times[len(times)-1], ttl+500*time.Millisecond+slow.worst())
}

// TestAStoppedHolderKnowsAtOnceThatItHasLost stops a holder for twice its time to live.
func TestAStoppedHolderKnowsAtOnceThatItHasLost(t *testing.T) {
	t.Parallel()
	const ttl = shortTTL
	nats := startServers(t, 1)[0]
	js := connect(t, nats)
	p, generation := startHolder(t, nats.url(), "e2e.stopped", "e2e-guarded", ttl)
	stopped := time.Now()
	require.NoError(t, p.Signal(syscall.SIGSTOP))
	contender := kvsync.NewLease(kvstore.OpenSyncBucket(js), "e2e.stopped", "test/e2e", ttl)
	tok, err := contender.Lock(t.Context())
	require.NoError(t, err)
	require.Greater(t, tok.Generation, generation)
	guarded := kvstore.Open(js, "e2e-guarded")
	fence, err := guarded.Fence(t.Context(), contender.Key(), tok)
	require.NoError(t, err)
	_, err = fence.Put(t.Context(), "last", []byte("test/e2e"))
	require.NoError(t, err)
	testkit.EventuallyPrecise(t, 4*ttl, func() (bool, string) {
		return time.Since(stopped) >= 2*ttl, "waiting for twice T"
	})
	require.NoError(t, p.Signal(syscall.SIGCONT))
	testkit.EventuallyPrecise(t, 30*time.Second, func() (bool, string) {
		return strings.Count(p.Output(), "\n") >= 3, p.Output()
	})
	t.Logf("after %v: %q", time.Since(stopped).Round(time.Millisecond), strings.Split(p.Output(), "\n"))
	assert.Contains(t, p.Output(), "woke held=false\n")
	assert.Contains(t, p.Output(), "write "+kvstore.ErrFenced.Error())
	entry, err := guarded.Get(t.Context(), "last")
	require.NoError(t, err)
	assert.Equal(t, "test/e2e", string(entry.Value))
	contender.Unlock(t.Context(), tok)
}
