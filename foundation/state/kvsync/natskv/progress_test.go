package natskv

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestProgressJudgesLooks(t *testing.T) {
	t0 := time.Unix(1000, 0)
	fresh := func() *progress { return &progress{created: t0, high: 100, base: 90, reconnects: 1} }
	same := streamState{mark: 100, created: t0, firstSeq: 10, lastSeq: 100, replicas: 1, reconnects: 2}

	t.Run("the same stream", func(t *testing.T) {
		p := fresh()
		require.True(t, p.stale(2))
		why, replaced := p.check(same)
		assert.Empty(t, why)
		assert.False(t, replaced)
		assert.False(t, p.stale(2))
		assert.True(t, p.stale(3))
	})
	t.Run("one copy that is short stays refused", func(t *testing.T) {
		p := fresh()
		short := same
		short.lastSeq = 99
		why, _ := p.check(short)
		assert.Contains(t, why, "last sequence is 99")
		why, _ = p.check(same)
		assert.NotEmpty(t, why)
		assert.True(t, p.stale(2))
		assert.NotEmpty(t, p.acked(100, 101))
	})
	t.Run("a cut-off server's answer is refused and forgotten", func(t *testing.T) {
		p := fresh()
		short := same
		short.lastSeq, short.replicas = 99, 3
		why, _ := p.check(short)
		assert.NotEmpty(t, why)
		assert.True(t, p.stale(2), "looked at again")
		why, _ = p.check(same)
		assert.Empty(t, why)
	})
	t.Run("an older stream", func(t *testing.T) {
		p := fresh()
		older := same
		older.created, older.lastSeq = t0.Add(-time.Second), 500
		why, _ := p.check(older)
		assert.Contains(t, why, "created")
	})
	t.Run("a later stream that begins above", func(t *testing.T) {
		p := fresh()
		later := same
		later.created, later.firstSeq, later.lastSeq = t0.Add(time.Second), 1000, 999
		why, replaced := p.check(later)
		assert.Empty(t, why)
		assert.True(t, replaced)
		assert.Empty(t, p.acked(p.mark(), 1000))
	})
	t.Run("a later stream that has grown above", func(t *testing.T) {
		p := fresh()
		later := same
		later.created, later.firstSeq, later.lastSeq = t0.Add(time.Second), 0, 5000
		why, _ := p.check(later)
		assert.Contains(t, why, "re-created")
	})
	t.Run("a later stream that was written to before it was looked at", func(t *testing.T) {
		p := fresh()
		require.Empty(t, p.acked(100, 1003))
		later := same
		later.created, later.firstSeq, later.lastSeq, later.mark = t0.Add(time.Second), 1000, 1003, 1003
		why, replaced := p.check(later)
		assert.Empty(t, why)
		assert.True(t, replaced)
	})
	t.Run("an acknowledgement below what had been seen", func(t *testing.T) {
		p := fresh()
		assert.Contains(t, p.acked(100, 100), "sequence 100")
		assert.True(t, p.stale(1))
	})
	t.Run("acknowledgements in any order", func(t *testing.T) {
		p := fresh()
		mark := p.mark()
		assert.Empty(t, p.acked(mark, 102))
		assert.Empty(t, p.acked(mark, 101))
	})
}

func TestRevisionsAreBoundedAndOnlyGrow(t *testing.T) {
	r := newRevisions(4)
	r.see("a", known{rev: 5})
	r.see("a", known{rev: 3, deleted: true})
	r.pushed("a", known{rev: 5, deleted: true})
	k, ok := r.get("a")
	require.True(t, ok)
	assert.Equal(t, known{rev: 5}, k)
	for i := range 100 {
		r.see(string(rune('b'+i%20)), known{rev: uint64(i + 10)})
		_, ok := r.get("a")
		require.True(t, ok, "what is asked for is kept")
		require.LessOrEqual(t, len(r.young)+len(r.old), 8)
	}
	r.forget()
	_, ok = r.get("a")
	assert.False(t, ok)
}

func TestHeartbeatTellsOfLostMessages(t *testing.T) {
	w := &watch{consumer: 3, ready: true}
	require.NoError(t, w.control(&nats.Msg{Header: nats.Header{"Nats-Last-Consumer": {"3"}}}))
	require.NoError(t, w.control(&nats.Msg{}))
	require.ErrorIs(t, w.control(&nats.Msg{Header: nats.Header{"Nats-Last-Consumer": {"4"}}}), errGap)
}

// A process that did not run for long has not listened, either.
func TestSilenceIsCountedNotTimed(t *testing.T) {
	w := &watch{taken: 1}
	for range 2 {
		for range silence {
			require.NoError(t, w.silent())
		}
		w.taken++
	}
	for range silence {
		require.NoError(t, w.silent())
	}
	require.ErrorIs(t, w.silent(), errSilence)
}

func TestMessageOutOfSequenceBreaksTheWatch(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	_, err := js.CreateStream(t.Context(), StreamConfig("b", 1))
	require.NoError(t, err)
	s, err := Open(t.Context(), js, "b")
	require.NoError(t, err)
	changes := make(chan Change, 8)
	w, err := s.startWatch(t.Context(), "", watchOptions{}, func(c Change) bool { changes <- c; return true })
	require.NoError(t, err)
	require.True(t, (<-changes).Ready)
	_, err = s.Put(t.Context(), "k", nil)
	require.NoError(t, err)
	require.Equal(t, "k", (<-changes).Key)
	w.mu.Lock()
	w.consumer-- // as if the first had never come
	w.mu.Unlock()
	_, err = s.Put(t.Context(), "k", nil)
	require.NoError(t, err)
	require.ErrorIs(t, <-w.broken, errGap)
	w.leave()
}

func TestALeaderThatMayBeDeposedIsNotBelieved(t *testing.T) {
	heard := func(ago ...time.Duration) *jetstream.ClusterInfo {
		c := &jetstream.ClusterInfo{}
		for _, a := range ago {
			c.Replicas = append(c.Replicas, &jetstream.PeerInfo{Active: a})
		}
		return c
	}
	assert.False(t, cutOff(nil))
	assert.False(t, cutOff(heard()))
	assert.False(t, cutOff(heard(time.Second, time.Minute)), "one of three is down")
	assert.False(t, cutOff(heard(0, 0)), "a single copy that gets two more")
	assert.True(t, cutOff(heard(12*time.Second, 12*time.Second)))
	assert.True(t, cutOff(heard(soonestElection)))
	assert.True(t, cutOff(heard(time.Second, time.Minute, time.Minute, time.Minute)))
	joining := heard(0, 0, 0)
	joining.RaftGroup = "S-R3F-1"
	assert.True(t, cutOff(joining), "a new replica that has not heard from the leader")
	joining.Leader = "n1"
	assert.False(t, cutOff(joining))
	ours := heard(time.Second, time.Second)
	assert.False(t, cutOff(ours), "a leader of NATS's own timers says nothing for so long")
	ours.Name = "00112233445566778899aabbccddeeff"
	assert.True(t, cutOff(ours), "the nodes' own servers may have another leader by then")
}

func TestAWatchThatMayHaveMissedAMarkerBreaks(t *testing.T) {
	fetched := func(uint64) bool { return true }
	a := ahead{last: glance{newest: 9}, before: glance{at: time.Now(), reached: 5}}
	a.pass(5)
	require.ErrorIs(t, a.look(time.Now(), 10, fetched), errBehind, "it does not move")
	a.pass(6)
	require.NoError(t, a.look(time.Now(), 10, fetched), "it does")
	a.pass(10)
	a.before.at = time.Now().Add(-MarkerLife)
	require.ErrorIs(t, a.look(time.Now(), 10, fetched), errBehind, "the leader could not be asked for long")
}

func TestMarkersThatAWatchHasYetToComeTo(t *testing.T) {
	var a ahead
	require.Empty(t, a.pass(5))
	require.True(t, a.keep([]Entry{{Rev: 4}, {Rev: 5}, {Rev: 7}, {Rev: 8}, {Rev: 9}}))
	require.Empty(t, a.pass(6))
	require.Equal(t, []Entry{{Rev: 7}, {Rev: 8}}, a.pass(8))
	require.Equal(t, []Entry{{Rev: 9}}, a.pass(20))
}
