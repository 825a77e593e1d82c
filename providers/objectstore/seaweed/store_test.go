package seaweed

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/storetest"
)

// collect removes all leftovers, and returns how many there were.
func (r *rig) collect(t *testing.T) int {
	leftovers, err := r.Leftovers(t.Context(), time.Now().Add(time.Hour))
	require.NoError(t, err)
	for _, leftover := range leftovers {
		require.NoError(t, leftover.Remove(t.Context()))
	}
	return len(leftovers)
}

func TestStore_Contract(t *testing.T) { storetest.Run(t, newRig(t)) }

func TestPut_SyncsTwoCopiesThatOutlastAServer(t *testing.T) {
	r := newRig(t)
	data := storetest.Random(chunkSize + 1)
	key := storetest.Put(t, r, data)
	assert.Equal(t, 2*copies, r.storedCopies())
	for i := range r.servers {
		assert.Empty(t, r.servers[i].unsynced)
		r.change(func() { r.servers[i].down = true })
		storetest.Check(t, r, key, data)
		usage, err := r.Usage(t.Context())
		assert.ErrorIs(t, err, objectstore.ErrUnavailable)
		assert.EqualValues(t, 1, usage.MissingCopy)
		r.change(func() { r.servers[i].down = false })
	}
	r.change(func() { r.servers[1].down, r.servers[2].down = true, true })
	err := storetest.Read(t, r, key)
	assert.ErrorIs(t, err, objectstore.ErrUnavailable)
	assert.NotErrorIs(t, err, objectstore.ErrNotFound)
}

func TestPut_TriesOtherVolumesAndLeaksNothing(t *testing.T) {
	r := newRig(t)
	r.servers[2].refusesWrites = true
	key := storetest.Put(t, r, []byte("data"))
	assert.Equal(t, 2, r.collect(t), "each of two volumes got only one copy")
	assert.Equal(t, copies, r.storedCopies())
	storetest.Check(t, r, key, []byte("data"))
}

func TestPut_FailedBodyLeavesNothing(t *testing.T) {
	r := newRig(t)
	failure := errors.New("the client has left")
	body := io.MultiReader(bytes.NewReader(make([]byte, chunkSize+2)), iotest.ErrReader(failure))
	_, err := r.Put(t.Context(), "test/a", body, objectstore.UnknownSize)
	assert.ErrorIs(t, err, failure)
	assert.Equal(t, 1, r.assigned)
	assert.Zero(t, r.storedCopies())
	assert.Zero(t, r.collect(t))
}

// duringRead is an empty body that calls a function.
type duringRead func()

func (do duringRead) Read([]byte) (int, error) {
	do()
	return 0, io.EOF
}

func TestPut_FailsIfItsChunksWereCollected(t *testing.T) {
	r := newRig(t)
	collect := duringRead(func() { r.collect(t) })
	body := io.MultiReader(bytes.NewReader(make([]byte, chunkSize+2)), collect)
	_, err := r.Put(t.Context(), "test/a", body, objectstore.UnknownSize)
	assert.ErrorIs(t, err, objectstore.ErrUnavailable)
	assert.Empty(t, storetest.Keys(t, r, "test/"))
	assert.Zero(t, r.storedCopies())
}

func TestDelete_FinishesAfterAServerReturns(t *testing.T) {
	r := newRig(t)
	key := storetest.Put(t, r, []byte("data"))
	r.change(func() { r.servers[2].down = true })
	require.NoError(t, r.Delete(t.Context(), key))
	assert.ErrorIs(t, storetest.Read(t, r, key), objectstore.ErrNotFound)
	r.change(func() { r.servers[2].down = false })
	assert.Equal(t, 1, r.collect(t))
	assert.Zero(t, r.storedCopies())
}

func TestDelete_RemovesACorruptChunk(t *testing.T) {
	r := newRig(t)
	key := storetest.Put(t, r, []byte("data"))
	r.change(func() {
		for id := range r.servers[1].chunks {
			r.servers[1].corrupt = map[string]bool{id: true}
		}
	})
	require.Len(t, r.servers[1].corrupt, 1)
	require.NoError(t, r.Delete(t.Context(), key))
	assert.Zero(t, r.storedCopies())
}

func TestDelete_BeforeTheMastersKnowTheVolume(t *testing.T) {
	r := newRig(t)
	key := storetest.Put(t, r, []byte("data"))
	r.cluster.locations.Clear()
	r.change(func() { r.mastersRestarted = true })
	require.NoError(t, r.Delete(t.Context(), key))
	assert.Zero(t, r.storedCopies())
}

func TestDelete_ContinuesAfterAChunkThatCannotBeOverwritten(t *testing.T) {
	r := newRig(t)
	key := storetest.Put(t, r, make([]byte, chunkSize+1))
	blob, err := r.load(t.Context(), key)
	require.NoError(t, err)
	r.change(func() {
		r.servers[1].corrupt = map[string]bool{blob.Value.Chunks[0]: true}
		r.servers[1].refusesWrites = true
	})
	require.NoError(t, r.Delete(t.Context(), key))
	assert.Equal(t, 1, r.storedCopies())
	r.change(func() { r.servers[1].refusesWrites = false })
	assert.Equal(t, 1, r.collect(t))
	assert.Zero(t, r.storedCopies())
}

func TestLocate_RepairsEachCopy(t *testing.T) {
	r := newRig(t)
	key := storetest.Put(t, r, []byte("data"))
	r.change(func() { clear(r.servers[1].chunks) })
	var places []string
	corrupt := 0
	for range copies {
		replica, err := r.Locate(t.Context(), key, places)
		require.NoError(t, err)
		places = append(places, replica.Place)
		body, err := replica.Open(t.Context(), 0, objectstore.ToEnd)
		if errors.Is(err, objectstore.ErrCorrupt) {
			corrupt++
			require.NoError(t, replica.Write(t.Context(), bytes.NewReader([]byte("data")), 4))
			continue
		}
		require.NoError(t, err)
		require.NoError(t, body.Close())
	}
	assert.Equal(t, 1, corrupt)
	assert.Equal(t, r.servers[2].chunks, r.servers[1].chunks)
	_, err := r.Locate(t.Context(), key, places)
	assert.ErrorIs(t, err, objectstore.ErrNotFound)
}

func TestPut_SmallBlobsOutlastBulkData(t *testing.T) {
	r := newRig(t)
	r.bulkStopped.Store(true)
	_, err := r.Put(t.Context(), objectstore.NewKey("s3/"), bytes.NewReader(make([]byte, 2000)), 2000)
	require.ErrorIs(t, err, objectstore.ErrFull)
	small := storetest.Random(1000)
	storetest.Check(t, r, storetest.Put(t, r, small), small)
}
