package index

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/btree/btreetest"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// rowPerLeaf is a page size at which every row has a leaf of its own.
const rowPerLeaf = 60

// fixture is a bucket and two gateways. kv is the client of x.
type fixture struct {
	t        *testing.T
	ctx      context.Context
	kv       *btreetest.KV
	x, other *Index
	bucket   string
}

func newFixture(t *testing.T, opts Options) *fixture {
	kv := btreetest.New()
	f := &fixture{t: t, ctx: t.Context(), kv: kv, x: New(kv, opts), other: New(kv.Client(), opts)}
	f.bucket = must(f.other.Create(f.ctx))
	return f
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func object(key string) Object { return Object{Key: key, Parts: []Part{{Blob: "blob of " + key}}} }

func (f *fixture) put(mode Versioning, key string) string {
	return must(f.other.Put(f.ctx, f.bucket, mode, object(key), nil)).Object.VersionID
}

// upload starts an upload with the blobs "1" to parts, and returns its completion with all of them.
func (f *fixture) upload(parts int) Completion {
	u := must(f.other.StartUpload(f.ctx, f.bucket, Upload{Key: "big"}))
	for n := 1; n <= parts; n++ {
		must(f.other.PutPart(f.ctx, f.bucket, u.Key, u.ID, Part{Number: n, Blob: fmt.Sprint(n)}))
	}
	return Completion{Key: u.Key, UploadID: u.ID,
		Assemble: func(_ Upload, parts []Part) (Object, error) { return Object{Parts: parts}, nil }}
}

func (f *fixture) named(x *Index) map[string]bool {
	named := map[string]bool{}
	require.NoError(f.t, x.Blobs(f.ctx, func(blob string) { named[blob] = true }))
	return named
}

// atEveryRequest runs a scenario once for each request that f.x makes in it. The scenario calls interrupt with what
// is to happen just before that request.
func atEveryRequest(t *testing.T, scenario func(f *fixture, interrupt func(func()))) {
	for n, reached := 0, true; reached; n++ {
		f, requests := newFixture(t, Options{PageSize: rowPerLeaf}), 0
		reached = false
		scenario(f, func(event func()) {
			f.kv.Before = func(bool) error {
				if requests++; requests == n+1 {
					reached = true
					event()
				}
				return nil
			}
		})
		require.True(t, reached || n > 1, "the scenario makes too few requests")
	}
}

func TestOfADropAndAPutOnlyOneSucceeds(t *testing.T) {
	atEveryRequest(t, func(f *fixture, interrupt func(func())) {
		f.upload(5)
		put := ErrNoBucket
		interrupt(func() { _, put = f.other.Put(f.ctx, f.bucket, Unversioned, object("k"), nil) })
		if drop := f.x.Drop(f.ctx, f.bucket); put == nil {
			require.ErrorIs(t, drop, ErrNotEmpty)
		} else {
			require.NoError(t, drop)
			require.ErrorIs(t, put, ErrNoBucket)
			require.Zero(t, f.kv.Len())
		}
	})
	atEveryRequest(t, func(f *fixture, interrupt func(func())) {
		f.upload(5)
		drop := ErrNotEmpty
		interrupt(func() { drop = f.other.Drop(f.ctx, f.bucket) })
		if _, put := f.x.Put(f.ctx, f.bucket, Unversioned, object("k"), nil); drop == nil {
			require.ErrorIs(t, put, ErrNoBucket)
		} else {
			require.NoError(t, put)
		}
	})
}

func TestACompletedObjectNeverHasAFreedPart(t *testing.T) {
	atEveryRequest(t, func(f *fixture, interrupt func(func())) {
		c, want := f.upload(3), "1"
		interrupt(func() {
			if _, err := f.other.PutPart(f.ctx, f.bucket, c.Key, c.UploadID, Part{Number: 1, Blob: "new"}); err == nil {
				want = "new"
			}
		})
		r := must(f.x.Complete(f.ctx, f.bucket, c))
		require.Equal(t, []string{want, "2", "3"}, blobsOf(r.Object.Parts))
		require.Empty(t, r.Freed)
	})
}

func TestTheSweepMissesNoPartOfAnUploadThatCompletesMeanwhile(t *testing.T) {
	for _, parts := range []int{3, inlineParts + 1} {
		atEveryRequest(t, func(f *fixture, interrupt func(func())) {
			c := f.upload(parts)
			interrupt(func() { must(f.other.Complete(f.ctx, f.bucket, c)) })
			require.Len(t, f.named(f.x), parts)
		})
	}
}

func TestACrashInCompleteLeavesTheUploadOrTheObject(t *testing.T) {
	atEveryRequest(t, func(f *fixture, interrupt func(func())) {
		c := f.upload(inlineParts + 1)
		interrupt(func() { f.kv.Before = func(bool) error { return kvsync.ErrUnavailable } })
		_, err := f.x.Complete(f.ctx, f.bucket, c)
		uploads := must(f.other.ListUploads(f.ctx, f.bucket, Query{Limit: 9})).Items
		objects := must(f.other.List(f.ctx, f.bucket, Query{Limit: 9})).Items
		require.Equal(t, 1, len(uploads)+len(objects))
		require.Equal(t, err == nil, len(objects) == 1)

		require.Len(t, must(f.other.Complete(f.ctx, f.bucket, c)).Object.Parts, inlineParts+1, "the client's retry")
		require.Len(t, f.named(f.other), inlineParts+1)
		_, left := f.other.scan(f.bucket, uploadRows).next(f.ctx)
		require.False(t, left, "the sweep clears part rows away")
	})
}

func TestAListingMissesNoKeyThatIsOverwrittenMeanwhile(t *testing.T) {
	atEveryRequest(t, func(f *fixture, interrupt func(func())) {
		// Leave a boundary between two leaves within the key "k", before its only version.
		f.other = New(f.kv.Client(), Options{PageSize: 170})
		f.put(Unversioned, "k")
		newer := f.put(Enabled, "k")
		f.put(Unversioned, "a")
		f.put(Unversioned, "z")
		must(f.other.Delete(f.ctx, f.bucket, Enabled, "k", newer, nil))
		_, boundary, err := f.other.trees.Scan(f.ctx, f.bucket, versionRows, past(versionRows))
		require.NoError(t, err)
		require.True(t, strings.HasPrefix(boundary, rowsOf(versionRows, "k")), "%q", boundary)

		interrupt(func() { f.put(Suspended, "k") })
		require.Len(t, must(f.x.List(f.ctx, f.bucket, Query{Limit: 9})).Items, 3)
	})
}

func TestTheSweepRemovesThePagesOfDroppedBucketsOnly(t *testing.T) {
	f := newFixture(t, Options{PageSize: rowPerLeaf})
	f.upload(5)
	pages, requests := f.kv.Len(), 0
	f.kv.Before = func(bool) error {
		if requests++; requests == 2 {
			return kvstore.ErrNotFound // a wrong answer about the root
		}
		return nil
	}
	require.ErrorIs(t, f.x.Blobs(f.ctx, func(string) {}), kvstore.ErrConflict)
	require.Equal(t, pages, f.kv.Len())

	require.NoError(t, f.kv.Delete(f.ctx, f.bucket+".root")) // a Destroy that was killed
	assert.Empty(t, f.named(f.other))
	assert.Zero(t, f.kv.Len())
}

func TestDeletingEachPageOfVersionsEmptiesTheBucket(t *testing.T) {
	f := newFixture(t, Options{})
	for _, mode := range []Versioning{Unversioned, Enabled, Suspended, Enabled} {
		f.put(mode, "k")
	}
	for page := (Page[Object]{Truncated: true}); page.Truncated; {
		page = must(f.x.ListVersions(f.ctx, f.bucket, Query{Limit: 1, After: page.Next, AfterID: page.NextID}))
		require.Len(t, page.Items, 1)
		must(f.x.Delete(f.ctx, f.bucket, Enabled, "k", page.Items[0].VersionID, nil))
	}
	assert.NoError(t, f.x.Drop(f.ctx, f.bucket))
}

func TestADeleteThatBeganBeforeVersioningDestroysNoVersion(t *testing.T) {
	f := newFixture(t, Options{})
	f.put(Enabled, "k")
	r := must(f.x.Delete(f.ctx, f.bucket, Unversioned, "k", "", nil))
	assert.True(t, r.Object.DeleteMarker)
	assert.Empty(t, r.Freed)
}

func TestAnObjectOfTheMostPartsIsWrittenAndFreed(t *testing.T) {
	f := newFixture(t, Options{})
	o := Object{Key: "big"}
	for n := range MaxParts {
		o.Parts = append(o.Parts, Part{Number: n + 1, Blob: fmt.Sprintf("%040d", n)})
	}
	must(f.x.Put(f.ctx, f.bucket, Unversioned, o, nil))
	assert.Equal(t, o.Parts, must(f.other.Get(f.ctx, f.bucket, "big", "")).Parts)
	assert.Len(t, must(f.x.Delete(f.ctx, f.bucket, Unversioned, "big", "", nil)).Freed, MaxParts)
	assert.Equal(t, 1, f.kv.Len())
}

func TestTheRequestsOfAnOperationDoNotGrowWithTheBucket(t *testing.T) {
	for _, objects := range []int{100, 3000} {
		f := newFixture(t, Options{PageSize: 1700})
		for i := range objects {
			f.put(Unversioned, fmt.Sprintf("%d/%04d", i%2, i))
		}
		f.kv.Count()
		f.put(Unversioned, "0/0050")
		assert.Equal(t, btreetest.Counts{Writes: 1}, f.kv.Count(), "a put")
		must(f.other.Get(f.ctx, f.bucket, "0/0050", ""))
		assert.Equal(t, btreetest.Counts{Reads: 1}, f.kv.Count(), "a get")
		assert.Len(t, must(f.other.List(f.ctx, f.bucket, Query{After: "1", Limit: 30})).Items, 30)
		assert.LessOrEqual(t, f.kv.Count().Reads, 4, "a page")
		assert.Len(t, must(f.other.List(f.ctx, f.bucket, Query{Delimiter: "/", Limit: 30})).Prefixes, 2)
		assert.LessOrEqual(t, f.kv.Count().Reads, 4, "two common prefixes")
	}
}

func TestANodeThatCannotWriteToTheClusterStopsReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, Options{Replicated: true})
		f.put(Unversioned, "k")
		f.kv.Count()
		for range 5 {
			must(f.x.Get(f.ctx, f.bucket, "k", ""))
		}
		assert.Equal(t, 1, f.kv.Count().Writes, "reads share a barrier")

		f.kv.Before = func(write bool) error {
			if write {
				return kvsync.ErrUnknownOutcome
			}
			return nil
		}
		<-time.After(readLease)
		_, err := f.x.Get(f.ctx, f.bucket, "k", "")
		assert.ErrorIs(t, err, kvsync.ErrUnavailable)
	})
}

func TestGatewaysOnAServerAgreeOnOneWinnerForEachKey(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	var gateways []*Index
	for range 3 {
		gateways = append(gateways, New(kvstore.Open(js, Bucket), Options{PageSize: 400}))
	}
	ctx := t.Context()
	bucket := must(gateways[0].Create(ctx))
	const keys = 20
	var wins atomic.Int64
	var wg sync.WaitGroup
	for writer := range 64 {
		wg.Go(func() {
			for i := range keys {
				_, err := gateways[writer%3].Put(ctx, bucket, Unversioned, object(fmt.Sprint((writer+i)%keys)), ifAbsent)
				if !errors.Is(err, errExists) && assert.NoError(t, err) {
					wins.Add(1)
				}
			}
		})
	}
	wg.Wait()
	assert.EqualValues(t, keys, wins.Load())
	for i := range keys {
		require.ErrorIs(t, gateways[0].Drop(ctx, bucket), ErrNotEmpty)
		assert.Len(t, must(gateways[i%3].Delete(ctx, bucket, Unversioned, fmt.Sprint(i), "", nil)).Freed, 1)
	}
	require.NoError(t, gateways[0].Drop(ctx, bucket))
	require.NoError(t, gateways[2].Drop(ctx, bucket), "again")
	assert.False(t, must(gateways[1].Exists(ctx, bucket)))
	assert.Empty(t, must(gateways[2].trees.Trees(ctx)))
}

func TestPut_StoredDespiteRejection(t *testing.T) {
	for _, mode := range []Versioning{Unversioned, Enabled, Suspended} {
		f := newFixture(t, Options{})
		f.kv.RejectStoredWrite(kvstore.ErrConflict)
		result := must(f.x.Put(f.ctx, f.bucket, mode, object("key"), nil))
		assert.Empty(t, result.Freed)
		must(f.x.Delete(f.ctx, f.bucket, mode, "key", result.Object.VersionID, nil))
		assert.Empty(t, f.named(f.x), "a second version shares the blob")
	}
}

func TestMultipart_StoredDespiteRejection(t *testing.T) {
	f := newFixture(t, Options{})
	f.put(Unversioned, "big")
	c := f.upload(1)
	f.kv.RejectStoredWrite(kvstore.ErrConflict)
	assert.Empty(t, must(f.x.PutPart(f.ctx, f.bucket, c.Key, c.UploadID, Part{Number: 2, Blob: "2"})))
	f.kv.RejectStoredWrite(kvstore.ErrConflict)
	assert.Equal(t, []string{"blob of big"}, must(f.x.Complete(f.ctx, f.bucket, c)).Freed)
	assert.Equal(t, map[string]bool{"1": true, "2": true}, f.named(f.x))
}

func TestUnusedSince(t *testing.T) {
	f := newFixture(t, Options{PageSize: rowPerLeaf})
	unused := func(age time.Duration) []string {
		write := Result{Freed: []string{"1", "other"}}
		return must(f.x.UnusedSince(f.ctx, f.bucket, "big", time.Now().Add(-age), write))
	}
	c := f.upload(inlineParts + 1)
	assert.Equal(t, []string{"other"}, unused(time.Hour), "a part of an upload")
	must(f.other.Complete(f.ctx, f.bucket, c))
	f.put(Enabled, "big")
	assert.Equal(t, []string{"other"}, unused(time.Hour), "a part of a noncurrent version")
	assert.Len(t, unused(-time.Hour), 2, "older versions are not read")
	require.NoError(t, f.other.Destroy(f.ctx, f.bucket))
	assert.Len(t, unused(time.Hour), 2)
}
