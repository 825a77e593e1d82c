package ecr

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"regexp"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/btree"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

var digestPattern = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)

func digestOf(content []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(content)) }

func noLayer(r *repository, digest string) *aws.Error {
	return aws.Errorf("LayersNotFoundException", "Layers with digests '[%s]' do not exist in %s", resource.Clip(digest), r)
}

func (s store) link(ctx context.Context, r *repository, digest string) (*link, error) {
	l, err := btree.Load[link](ctx, s.table, r.row(linkRows, digest))
	if err == nil && l == nil {
		err = noLayer(r, digest)
	}
	return l, err
}

// reserve is link for a client that will rely on the answer in a push: an unused layer gets its full time again.
func (s store) reserve(ctx context.Context, r *repository, digest string) (*link, error) {
	l, err := s.link(ctx, r, digest)
	if err == nil && !l.Unused.IsZero() {
		err = s.markUnused(ctx, r, digest, time.Time{})
	}
	return l, err
}

func (s store) markUnused(ctx context.Context, r *repository, digest string, since time.Time) error {
	key := r.row(linkRows, digest)
	return s.table.Update(ctx, key, func(tx *btree.Tx) error {
		l := btree.Get[link](tx, key)
		if l == nil {
			return noLayer(r, digest)
		}
		l.Unused = since
		tx.Set(key, l)
		return nil
	})
}

// addLink links content to a repository and returns its key, which is not b's if the cloud had the content.
func addLink(tx *btree.Tx, r *repository, b blob) string {
	shared := btree.Get[sharedBlob](tx, r.blobRow(b.Digest))
	if shared == nil {
		shared = &sharedBlob{blob: b}
	}
	if _, linked := tx.Get(r.row(linkRows, b.Digest)); !linked {
		shared.Links++
	}
	tx.Set(r.blobRow(b.Digest), shared)
	tx.Set(r.row(linkRows, b.Digest), link{blob: shared.blob})
	return shared.Key
}

// removeLink returns the blob if this was its last link. The caller discards it after the commit.
func removeLink(tx *btree.Tx, r *repository, digest string) []blob {
	shared := btree.Get[sharedBlob](tx, r.blobRow(digest))
	if _, linked := tx.Get(r.row(linkRows, digest)); !linked || shared == nil {
		return nil
	}
	tx.Delete(r.row(linkRows, digest))
	if shared.Links--; shared.Links > 0 {
		tx.Set(r.blobRow(digest), shared)
		return nil
	}
	tx.Delete(r.blobRow(digest))
	return []blob{shared.blob}
}

// mount links a layer of another repository.
func (s store) mount(ctx context.Context, r, from *repository, digest string) error {
	if r.blobRow(digest) != from.blobRow(digest) {
		return invalid("Layers cannot be mounted between repositories with different keys.")
	}
	source, err := s.link(ctx, from, digest)
	if err != nil {
		return err
	}
	room, err := s.roomFor(ctx, r, source.blob)
	if err != nil {
		return err
	}
	defer room.End()
	return s.edit(ctx, r, func(tx *btree.Tx, _ *repository) error {
		l := btree.Get[link](tx, from.row(linkRows, digest))
		if l == nil {
			return noLayer(from, digest)
		}
		addLink(tx, r, l.blob)
		return nil
	})
}

// isUnused reports whether a new blob certainly has no record after a refused transaction. An earlier run of that
// transaction may have stored one: see [btree.MayHaveCommitted].
func (s store) isUnused(ctx context.Context, r *repository, b blob) bool {
	if s.table.Barrier(ctx) != nil {
		return false
	}
	shared, err := btree.Load[sharedBlob](ctx, s.table, r.blobRow(b.Digest))
	return err == nil && (shared == nil || shared.Key != b.Key)
}

// discard deletes blobs that no record names.
func (s store) discard(ctx context.Context, blobs ...blob) {
	for _, b := range blobs {
		_ = s.blobs.Delete(ctx, b.Key) // or else the sweep does
	}
}

func copyBlob(ctx context.Context, w io.Writer, blobs objectstore.Store, b blob) error {
	body, err := blobs.Get(ctx, b.Key, 0, b.Size)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	_, err = io.Copy(w, body)
	return err
}

// named tells the sweep which blobs are in use. Uploads come first, because their parts become blobs.
func (s store) named(ctx context.Context, keep func(key string)) error {
	if err := s.table.Barrier(ctx); err != nil {
		return err
	}
	for u, err := range btree.Each[upload](ctx, s.table, uploadRows) {
		if err != nil {
			return err
		}
		for _, part := range u.Parts {
			keep(part.Key)
		}
	}
	for b, err := range btree.Each[sharedBlob](ctx, s.table, blobRows) {
		if err != nil {
			return err
		}
		keep(b.Key)
	}
	return nil
}
