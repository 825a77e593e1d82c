package objects

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/files"
	"github.com/mulgadc/spinifex/providers/objectstore/framed"
	"github.com/mulgadc/spinifex/providers/objectstore/seaweed"
	"github.com/mulgadc/spinifex/runtime/node"
)

// StoredBlobs reads the blobs of all engines under their stored names and with their stored bytes, which needs no data
// keys. It leaves out the nodes that do not respond.
type StoredBlobs struct {
	store *Store
	// engines and Down are those of the last listing.
	engines []engine
	Down    []string
}

// Stored returns the source of a backup.
func (s *Store) Stored() *StoredBlobs { return &StoredBlobs{store: s} }

// List visits every blob, some more than once. It must not be called while blobs of an earlier listing are opened.
func (b *StoredBlobs) List(ctx context.Context, visit func(objectstore.Info) error) error {
	v, err := b.store.view(ctx, 0)
	if err != nil {
		return err
	}
	b.engines, b.Down = nil, nil
	for _, e := range slices.Backward(v.engines) { // in the direction that blobs move
		up, down, err := b.store.responding(ctx, e)
		if err != nil {
			return err
		}
		b.engines = append(b.engines, up)
		b.Down = append(b.Down, down...)
	}
	for _, e := range b.engines {
		err := e.raw.List(ctx, "", func(info objectstore.Info) error {
			if strings.HasPrefix(info.Key, probePrefix) {
				return nil
			}
			return visit(info)
		})
		if err != nil {
			return err
		}
	}
	return b.store.checkLayout(ctx, v, 0)
}

// Open reads a blob of the current listing, and verifies it if it has checksums.
func (b *StoredBlobs) Open(ctx context.Context, name string) (body io.ReadCloser, err error) {
	for _, e := range b.engines {
		if objectstore.FormOf(name) != objectstore.Plain {
			body, err = framed.Verified{Engine: e.raw, Keys: e.Framed.Keys}.Get(ctx, name, 0, objectstore.ToEnd)
		} else if err = b.store.rejectKnownCorrupt(ctx, name); err == nil {
			body, err = e.raw.Get(ctx, name, 0, objectstore.ToEnd)
		}
		if !errors.Is(err, objectstore.ErrNotFound) {
			break
		}
	}
	return body, err
}

// RestoreTarget is the engine that this node's settings name, for a cloud that has not been started.
type RestoreTarget struct {
	// Store takes blobs under their stored names and with their stored bytes.
	objectstore.Store
	owner *Store
	spec  engineSpec
	local *files.Store // nil for an S3 endpoint
}

// RestoreTarget returns the engine for the blobs of a backup. It uses no bucket.
func (s *Store) RestoreTarget() (*RestoreTarget, error) {
	t := &RestoreTarget{owner: s, spec: engineSpec{Kind: Files}}
	configured, err := configuredS3(&s.cfg.Objects)
	if err != nil {
		return nil, err
	}
	if configured.URL == "" {
		t.local = files.New(filepath.Join(s.cfg.Node.DataDir, "objects", "files"), node.BlobReserve)
		t.local.DeferSyncs() // a repeated restore compares the blobs that it finds
		t.Store = t.local
		return t, t.local.Recover()
	}
	k, err := s.loadKeys()
	if err != nil {
		return nil, err
	}
	if t.spec, err = sealS3(k.sealer, configured); err != nil {
		return nil, err
	}
	t.Store, err = s.openFolder(t.spec, blobsFolder)
	return t, err
}

// CheckSpace fails if this node's disk cannot hold the state and the blobs. It counts what an earlier attempt wrote.
func (t *RestoreTarget) CheckSpace(ctx context.Context, stateBytes, blobs, blobBytes int64) error {
	const lastBlock = 2 << 10 // the average unused part of a file's last block
	need := stateBytes
	disk := t.local
	if disk == nil {
		disk = files.New(t.owner.cfg.Node.DataDir, node.BlobReserve)
	} else {
		need += blobBytes + blobs*lastBlock
		err := disk.List(ctx, "", func(info objectstore.Info) error {
			need -= info.Size + lastBlock
			return nil
		})
		if err != nil {
			return err
		}
	}
	_, free, err := disk.Space()
	if err == nil && need > free {
		err = fmt.Errorf("the backup needs %d MiB in %s, which has %d MiB free above its reserve: use a larger disk",
			need>>20+1, t.owner.cfg.Node.DataDir, free>>20)
	}
	return err
}

// Adopt syncs the blobs, makes the target the only engine of the restored cloud, and deletes the records of the old
// cloud's SeaweedFS.
func (t *RestoreTarget) Adopt(ctx context.Context) error {
	if t.local != nil {
		if err := t.local.SyncAll(); err != nil {
			return fmt.Errorf("sync the restored blobs: %w", err)
		}
	}
	bucket := t.owner.layouts.Bucket()
	for _, keys := range seaweed.RecordKeys() {
		records, err := bucket.Heads(ctx, strings.TrimSuffix(keys, ">"))
		if err != nil {
			return err
		}
		for batch := range slices.Chunk(records, kvstore.MaxWrites) {
			var writes []kvstore.Write
			for _, record := range batch {
				writes = append(writes, kvstore.Write{Key: record.Key, Delete: true})
			}
			if _, err := bucket.Batch(ctx, writes); err != nil {
				return err
			}
		}
	}
	return save(ctx, bucket, bucket, layoutKey, &layout{Engines: []engineSpec{t.spec}})
}
