package s3

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/btree/btreetest"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/files"
)

func TestOverwrite_AfterFalseConflict(t *testing.T) {
	for _, kind := range []string{"object", "part", "deletion"} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testOverwriteAfterFalseConflict(t, kind) })
		})
	}
}

func testOverwriteAfterFalseConflict(t *testing.T, kind string) {
	ctx := t.Context()
	host := domainapi.Host{Log: slog.New(slog.DiscardHandler), Blobs: files.New(t.TempDir(), nil)}
	gateway := func(kv *btreetest.KV) *Service {
		return &Service{
			host:       host,
			index:      index.New(kv, index.Options{}),
			overwrites: overwrites{delay: overwriteDelay},
		}
	}
	kv := btreetest.New()
	first := gateway(kv)
	second := gateway(kv.Client())
	id, err := first.index.Create(ctx)
	require.NoError(t, err)
	b := &bucket{ID: id, read: time.Now()}
	upload, err := first.index.StartUpload(ctx, id, index.Upload{Key: "k"})
	require.NoError(t, err)
	put := func(s *Service) string {
		part := index.Part{Blob: objectstore.NewKey(blobPrefix), Size: 1}
		_, err := host.Blobs.Put(ctx, part.Blob, strings.NewReader("x"), 1)
		assert.NoError(t, err)
		if kind == "part" {
			err = s.commitPart(ctx, b, upload, 1, &part)
		} else {
			_, err = s.commit(ctx, b, "k", part, index.Attributes{}, nil, cause{})
		}
		assert.NoError(t, err)
		return part.Blob
	}

	remove := func() {
		_, err := second.remove(ctx, &request{call: &aws.Call{}, bucket: b}, "k", "", nil, nil)
		assert.NoError(t, err)
	}

	// The second gateway changes the key between the two runs of the first one's transaction.
	var replaced string
	written := false
	kv.Before = func(write bool) error {
		if written && replaced == "" {
			if kind == "deletion" {
				remove()
			}
			replaced = put(second)
		}
		written = written || write
		return nil
	}
	kv.RejectStoredWrite(kvstore.ErrConflict)
	current := put(first)
	time.Sleep(2 * overwriteDelay)

	var named []string
	require.NoError(t, second.index.Blobs(ctx, func(blob string) { named = append(named, blob) }))
	require.Equal(t, []string{current}, named)
	body, err := host.Blobs.Get(ctx, current, 0, 1)
	require.NoError(t, err)
	require.NoError(t, body.Close())
	_, err = host.Blobs.Get(ctx, replaced, 0, 1)
	assert.ErrorIs(t, err, objectstore.ErrNotFound)
	assert.Zero(t, first.overwrites.waiting.Load())

	if kind == "deletion" {
		time.Sleep(overwriteSkew)
		remove()
		_, err = host.Blobs.Get(ctx, current, 0, 1)
		assert.ErrorIs(t, err, objectstore.ErrNotFound, "an old object is freed immediately")
	}
}

func TestDeletionDuringRestore_AfterFalseConflict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		kv := btreetest.New()
		restorer := index.New(kv, index.Options{})
		s := &Service{
			host:       domainapi.Host{Log: slog.New(slog.DiscardHandler), Blobs: files.New(t.TempDir(), nil)},
			index:      index.New(kv.Client(), index.Options{}),
			overwrites: overwrites{delay: overwriteDelay},
		}
		from := testkit.Must(restorer.Create(ctx))(t)
		to := &bucket{ID: testkit.Must(restorer.Create(ctx))(t)}
		blob := objectstore.NewKey(blobPrefix)
		testkit.Must(s.host.Blobs.Put(ctx, blob, strings.NewReader("x"), 1))(t)
		o := index.Object{Key: "k", Parts: []index.Part{{Blob: blob, Size: 1}}}
		testkit.Must(restorer.Put(ctx, from, index.Unversioned, o, nil))(t)
		time.Sleep(time.Hour)

		removals := 0
		remove := func() {
			removals++
			_, err := s.remove(ctx, &request{call: &aws.Call{}, bucket: to}, "k", "", nil, nil)
			assert.NoError(t, err)
		}
		written := false
		kv.Before = func(write bool) error {
			if written && removals == 0 {
				remove()
			}
			written = written || write
			return nil
		}
		kv.RejectStoredWrite(kvstore.ErrConflict)
		restore := func(e *index.Exported) error { return restorer.Import(ctx, to.ID, e) }
		require.NoError(t, restorer.Export(ctx, from, "k", restore))
		require.Equal(t, 1, removals)
		time.Sleep(2 * overwriteDelay)
		require.Equal(t, o.Parts, testkit.Must(s.index.Get(ctx, to.ID, "k", ""))(t).Parts)
		_, err := s.host.Blobs.Stat(ctx, blob)
		require.NoError(t, err, "the second run of the import has added the object again")

		remove()
		time.Sleep(2 * overwriteDelay)
		_, err = s.host.Blobs.Stat(ctx, blob)
		assert.ErrorIs(t, err, objectstore.ErrNotFound)
	})
}
