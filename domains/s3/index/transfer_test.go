package index

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/btree/btreetest"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestImport_ManyPartsAndConcurrentWriter(t *testing.T) {
	ctx := t.Context()
	_, _, js := testkit.StartTestJetStream(t)
	x := New(kvstore.Open(js, Bucket), Options{})
	from := testkit.Must(x.Create(ctx))(t)
	to := testkit.Must(x.Create(ctx))(t)
	contested := testkit.Must(x.Create(ctx))(t)
	large := Object{Key: "large"}
	for n := range chunkParts + 1 {
		large.Parts = append(large.Parts, Part{Number: n + 1, Blob: fmt.Sprint("s3/", n)})
	}
	testkit.Must(x.Put(ctx, from, Unversioned, large, nil))(t)

	require.NoError(t, x.Export(ctx, from, large.Key, func(e *Exported) error {
		assert.False(t, testkit.Must(x.Has(ctx, contested, e))(t))
		testkit.Must(x.Put(ctx, contested, Unversioned, Object{Key: large.Key}, nil))(t)
		assert.ErrorIs(t, x.Import(ctx, contested, e), ErrOccupied)
		return x.Import(ctx, to, e)
	}))
	assert.Equal(t, testkit.Must(x.Get(ctx, from, large.Key, ""))(t), testkit.Must(x.Get(ctx, to, large.Key, ""))(t))
}

func TestImport_AfterFalseConflict(t *testing.T) {
	ctx := t.Context()
	kv := btreetest.New()
	x := New(kv, Options{})
	from := testkit.Must(x.Create(ctx))(t)
	to := testkit.Must(x.Create(ctx))(t)
	older := testkit.Must(x.Put(ctx, from, Enabled, Object{Key: "k"}, nil))(t)
	testkit.Must(x.Put(ctx, from, Enabled, Object{Key: "k"}, nil))(t)

	kv.RejectStoredWrite(kvstore.ErrConflict)
	require.NoError(t, x.Export(ctx, from, "k", func(e *Exported) error { return x.Import(ctx, to, e) }))
	_, err := x.Get(ctx, to, "k", older.Object.VersionID)
	assert.NoError(t, err)
}
