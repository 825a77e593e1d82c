package store

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/foundation/state/btree"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

func newJournalRig(t *testing.T) *rig {
	r := newRig(t)
	r.combine = func() bool { return true }
	return r
}

// write stores a random message of about that size in a stream of the group without a name.
func (r *rig) write(stream int, at int64, size int) string {
	noise := make([]byte, size/2)
	_, _ = rand.Read(noise)
	message := fmt.Sprintf("%x", noise)
	w := &Write{Stream: fmt.Sprint(stream), Events: []logsapi.Event{{Time: at, Message: message}}}
	assert.NoError(r.t, r.Write(r.t.Context(), w))
	return message
}

// fill writes to two streams until the journal has several pages.
func (r *rig) fill() (messages []string) {
	for i := range 20 {
		messages = append(messages, r.write(i%2, int64(i), 7000))
	}
	return messages
}

func (r *rig) journalBatches(g *Group) (batches int) {
	j, err := r.readJournal(r.t.Context(), g.ID)
	require.NoError(r.t, err)
	for _, row := range j.rows {
		batches += len(row.Batches)
	}
	return batches
}

func TestWrite_ConcurrentCallsShareOneWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newJournalRig(t)
		g, _ := r.group(Group{}, 16)
		proceed := make(chan struct{})
		r.kv.Before = func(bool) error {
			<-proceed
			return nil
		}
		r.kv.Count()
		var calls sync.WaitGroup
		want := make([]string, 16)
		for i := range want {
			calls.Go(func() { want[i] = r.write(i, int64(i), 100) })
			synctest.Wait()
		}
		refusal := errors.New("refused")
		calls.Go(func() { assert.ErrorIs(t, r.Write(t.Context(), &Write{Stream: "missing"}), ErrNoStream) })
		calls.Go(func() {
			w := &Write{Stream: "0", Accept: func(*Group) ([]logsapi.Event, error) { return nil, refusal }}
			assert.ErrorIs(t, r.Write(t.Context(), w), refusal)
		})
		synctest.Wait()
		close(proceed)
		calls.Wait()

		counts := r.kv.Count()
		assert.Equal(t, 2, counts.Writes, "the first call, and then all others")
		assert.Zero(t, counts.Batches)
		assert.Equal(t, want, r.otherNode().read(g, Query{}))
		one, err := r.NamedStreams(t.Context(), g, "7", "missing")
		require.NoError(t, err)
		events, _, err := r.Search(t.Context(), Query{Streams: one, End: math.MaxInt64, Limit: 100})
		require.NoError(t, err)
		require.Len(t, events, 1)
		assert.Equal(t, want[7], events[0].Message)
		assert.Equal(t, []int64{1, 7, 7}, []int64{one[0].Events, one[0].First, one[0].Last})
	})
}

func TestAppendRow_SplitsABusyPageRarely(t *testing.T) {
	r := newJournalRig(t)
	g, _ := r.group(Group{}, 0)
	const rows, rowBytes = 100, 3000
	r.kv.Count()
	for range rows {
		row := &journalRow{chunk: chunk{inline: strings.Repeat("x", rowBytes)}, Batches: make([]journalBatch, 1)}
		require.NoError(t, r.appendRow(t.Context(), g, row, 1))
	}
	assert.InDelta(t, rows*rowBytes/busyPageBytes, r.kv.Count().Batches, 2)
	assert.Equal(t, rows, r.journalBatches(g))
}

func TestWrite_NoJournalBeforeTheFormatOrWithAKMSKey(t *testing.T) {
	old := newRig(t)
	g, _ := old.group(Group{}, 1)
	old.write(0, 1, 100)
	for row := range old.table.Rows(t.Context(), journalRows, btree.End(journalRows)) {
		t.Errorf("%s was written", row.Key)
	}
	assert.Len(t, old.stored(g), 1)

	r := newJournalRig(t)
	g, _ = r.group(Group{Key: kmsKey("one")}, 1)
	r.write(0, 1, 100)
	assert.Zero(t, r.journalBatches(g))
	r.keys.(*fakeKeys).disabled = "one"
	_, _, err := r.Search(t.Context(), Query{Streams: r.streams(g), End: math.MaxInt64, Limit: 10})
	assert.ErrorIs(t, err, ErrKeyRefused)
}

func TestWrite_JournalIsEncrypted(t *testing.T) {
	r := newJournalRig(t)
	r.group(Group{}, 1)
	marker := r.write(0, 1, 20) // too short for compression to change it
	for row, err := range r.table.Rows(t.Context(), "", "\xff") {
		require.NoError(t, err)
		assert.NotContains(t, row.Value, marker)
	}
}

func TestWrite_FlushesALongJournal(t *testing.T) {
	r := newJournalRig(t)
	g, _ := r.group(Group{}, 1)
	var want []string
	for range 2 * flushBacklog / 15_000 {
		want = append(want, r.write(0, 1, 15_000))
	}
	assert.Less(t, r.journalBatches(g), len(want)/2)
	assert.Equal(t, want, r.read(g, Query{}))
}

// fullBlobs is an object store that refuses new blobs while full is set.
type fullBlobs struct {
	objectstore.Store
	full bool
}

func (b *fullBlobs) Put(ctx context.Context, key string, body io.Reader, size int64) (int64, error) {
	if b.full {
		return 0, objectstore.ErrFull
	}
	return b.Store.Put(ctx, key, body, size)
}

func TestWrite_JournalIsBoundedWhileTheObjectStoreIsFull(t *testing.T) {
	r := newJournalRig(t)
	blobs := &fullBlobs{Store: r.blobs, full: true}
	r.blobs = blobs
	g, _ := r.group(Group{}, 1)
	noise := make([]byte, 7500)
	var want []string
	var err error
	for err == nil {
		require.Less(t, len(want)*len(noise), stallWeight+2*flushBacklog, "the journal keeps growing")
		_, _ = rand.Read(noise)
		event := logsapi.Event{Time: 1, Message: fmt.Sprintf("%x", noise)}
		if err = r.Write(t.Context(), &Write{Stream: "0", Events: []logsapi.Event{event}}); err == nil {
			want = append(want, event.Message)
		}
	}
	require.ErrorIs(t, err, objectstore.ErrFull)

	other := r.otherNode()
	want = append(want, other.write(0, 1, 100), other.write(0, 1, 100)) // these need no blob
	assert.Equal(t, len(want)-2, r.journalBatches(g))

	blobs.full = false
	r.maintain(time.UnixMilli(1), math.MaxInt64)
	want = append(want, other.write(0, 1, 100))
	assert.Equal(t, 1, r.journalBatches(g), "the journal takes writes again")
	assert.True(t, slices.Equal(want, r.read(g, Query{})), "all acknowledged events, in order")
}

// atEachStep runs a scenario with an interruption at the first request of a second node, then at the second, and so on.
func atEachStep(t *testing.T, interrupt func(*rig, *Group) error, run func(other *rig, g *Group, want []string)) {
	for step, reached := 1, true; reached; step++ {
		r := newJournalRig(t)
		g, _ := r.group(Group{}, 2)
		want := r.fill()
		other := r.otherNode()
		var mu sync.Mutex
		requests := 0
		other.kv.Before = func(bool) error {
			mu.Lock()
			defer mu.Unlock()
			if requests++; requests == step {
				return interrupt(r, g)
			}
			return nil
		}
		run(other, g, want)
		reached = requests >= step

		require.Equal(t, want, r.read(g, Query{}), "step %d", step)
		require.NoError(t, r.flush(t.Context(), g))
		require.Zero(t, r.journalBatches(g))
		require.Equal(t, want, r.read(g, Query{}), "step %d", step)
		streams := r.streams(g)
		require.EqualValues(t, len(want), streams[0].Events+streams[1].Events)
	}
}

func flushGroup(r *rig, g *Group) error { return r.flush(r.t.Context(), g) }

func TestFlush_AtAnyStepOfARead(t *testing.T) {
	atEachStep(t, flushGroup, func(other *rig, g *Group, want []string) {
		require.Equal(t, want, other.read(g, Query{}))
	})
}

func TestFlush_AtAnyStepOfAnotherFlush(t *testing.T) {
	atEachStep(t, flushGroup, func(other *rig, g *Group, _ []string) {
		require.NoError(t, unlessRaced(flushGroup(other, g)))
	})
}

func TestFlush_FailsAtAnyStep(t *testing.T) {
	crash := errors.New("crash")
	atEachStep(t, func(*rig, *Group) error { return crash }, func(other *rig, g *Group, _ []string) {
		if err := flushGroup(other, g); err != nil {
			require.ErrorIs(t, err, crash)
		}
	})
}

func TestSearch_DoesNotRunAheadOfTheJournal(t *testing.T) {
	r := newJournalRig(t)
	g, _ := r.group(Group{}, 1)
	want := []string{r.write(0, 1, 10)}
	streams := r.streams(g)
	want = append(want, r.write(0, 1, 10), r.write(0, 1, 2*journalBatchBytes))

	events, _, err := r.Search(t.Context(), Query{Streams: streams, End: math.MaxInt64, Limit: 10})
	require.NoError(t, err)
	require.Len(t, events, 1, "a token after the third event would skip the second")
	assert.Equal(t, want[1:], r.read(g, Query{From: events[0].Next()}))
}

func TestMaintain_ExpiresAndDeletesJournaledEvents(t *testing.T) {
	r := newJournalRig(t)
	now := time.Now()
	g, _ := r.group(Group{Retention: 3}, 2)
	r.write(0, now.UnixMilli()-4*Day, 9000)
	recent := r.write(0, now.UnixMilli()-2*Day, 9000)
	r.write(1, now.UnixMilli(), 9000)
	require.NoError(t, r.RemoveStream(t.Context(), "", "", "1"))
	require.NoError(t, r.InsertStream(t.Context(), "", "", "1"))
	assert.Len(t, r.read(g, Query{}), 2, "a new stream does not inherit events")

	stored := r.maintain(now, math.MaxInt64)
	assert.Equal(t, []string{recent}, r.read(g, Query{}))
	counted, err := r.Group(t.Context(), "", "")
	require.NoError(t, err)
	assert.Equal(t, stored, counted.Bytes)

	r.fill()
	late := r.otherNode()
	purge := sync.OnceFunc(func() {
		assert.NoError(t, r.RemoveGroup(t.Context(), "", "", false))
		_, err := r.Maintain(t.Context(), now, math.MaxInt64)
		assert.NoError(t, err)
	})
	w := &Write{Stream: "0", Accept: func(*Group) ([]logsapi.Event, error) {
		purge()
		return []logsapi.Event{{Message: strings.Repeat("late", 10)}}, nil
	}}
	assert.ErrorIs(t, late.Write(t.Context(), w), ErrNoGroup)
	assert.Zero(t, r.maintain(now, math.MaxInt64))
	for row := range r.table.Rows(t.Context(), "", "\xff") {
		t.Errorf("%s is left", row.Key)
	}
}

func TestChunks_StoredDespiteRejection(t *testing.T) {
	t.Run("append", func(t *testing.T) {
		r := newRig(t)
		g, streams := r.group(Group{}, 1)
		noise := make([]byte, 2*inlineBytes)
		_, _ = rand.Read(noise)
		r.kv.RejectStoredWrite(kvstore.ErrConflict)
		require.NoError(t, r.append(streams[0], "id", logsapi.Event{Time: 1, Message: fmt.Sprintf("%x", noise)}))
		assert.Len(t, r.read(g, Query{}), 1)
	})
	t.Run("merge", func(t *testing.T) {
		r := newRig(t)
		g, streams := r.group(Group{}, 1)
		messages := []string{r.put(streams[0], 1, 10), r.put(streams[0], 2, 10)}
		r.kv.RejectStoredWrite(kvstore.ErrConflict)
		require.ErrorIs(t, r.compact(t.Context(), streams[0]), errReplaced)
		assert.Equal(t, messages, r.read(g, Query{}))
	})
	t.Run("flush", func(t *testing.T) {
		r := newJournalRig(t)
		g, _ := r.group(Group{}, 2)
		messages := r.fill()
		r.kv.RejectStoredWrite(kvstore.ErrConflict)
		require.NoError(t, unlessRaced(r.flush(t.Context(), g)))
		assert.Equal(t, messages, r.read(g, Query{}))
	})
}
