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
