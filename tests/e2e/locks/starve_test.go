package locks

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// throttle lets a process run for 5 ms of every 100, as a quota of 5 % of a control group does to one that
// uses all that it gets. By signals it needs no privilege and no certain kind of control group.
func throttle(t *testing.T, p *process.Process, lasts time.Duration) {
	t.Helper()
	const period, share = 100 * time.Millisecond, 20
	for end := time.Now().Add(lasts); time.Now().Before(end); {
		require.NoError(t, p.Signal(syscall.SIGSTOP))
		<-time.After(period - period/share)
		require.NoError(t, p.Signal(syscall.SIGCONT))
		<-time.After(period / share)
	}
}

// TestScenario_StarvedHolder gives a holder that is busy 5 % of a processor for 3T. Whether it
// may work is answered by the clock, so that it fails closed however late its renewals run; the write that was
// checked in time and is sent too late is refused by the fence.
func TestScenario_StarvedHolder(t *testing.T) {
	t.Parallel()
	const ttl = shortTTL
	nats := startServers(t, 1)[0]
	js := connect(t, nats)
	p, generation := startHolder(t, nats.url(), "e2e.starved", "e2e-starved", ttl, "-busy", "16")
	guarded := kvstore.Open(js, "e2e-starved")
	writes, err := guarded.Watch(t.Context(), "last")
	require.NoError(t, err)

	var helpers sync.WaitGroup
	defer helpers.Wait()
	helpers.Go(func() { throttle(t, p, 3*ttl) })
	contender := kvsync.NewLease(kvstore.OpenSyncBucket(js), "e2e.starved", "test/e2e", ttl)
	tok, err := contender.Lock(t.Context())
	acquired := time.Now()
	require.NoError(t, err)
	require.Greater(t, tok.Generation, generation)
	fence, err := guarded.Fence(t.Context(), contender.Key(), tok)
	require.NoError(t, err)
	rev, err := fence.Put(t.Context(), "last", []byte(strconv.FormatUint(tok.Generation, 10)))
	require.NoError(t, err)

	testkit.EventuallyPrecise(t, time.Minute, func() (bool, string) {
		return strings.Contains(p.Output(), "\nrefused "), p.Output()
	})
	_, report, _ := strings.Cut(p.Output(), "\n")
	var held int64
	var before, after int
	_, err = fmt.Sscanf(report, "lost %d\nrefused %d %d", &held, &before, &after)
	require.NoError(t, err, report)
	t.Logf("the holder last held %v before another did; %d writes before it had lost the lease were taken, and %d after, before there was another",
		acquired.Sub(time.Unix(0, held)), before, after)
	assert.True(t, time.Unix(0, held).Before(acquired), "both held")
	require.Positive(t, before)

	// Of all writes in their order, none of the old generation follows one of the new.
	last, err := fence.Put(t.Context(), "last", []byte("end"))
	require.NoError(t, err)
	for u := range writes {
		if u.Rev > rev && u.Rev < last {
			assert.Fail(t, "a late write was taken", "%s at %d", u.Value, u.Rev)
		}
		if u.Rev == last {
			break
		}
	}
	contender.Unlock(t.Context(), tok)
}
