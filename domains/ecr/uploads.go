package ecr

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/btree"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

// AWS's limits of a layer.
const (
	maxLayerBytes int64 = 52_000 << 20
	maxParts            = 4200
)

// upload is a layer on its way in. Each request adds a part, on any gateway.
type upload struct {
	ID      string    `json:"id"`
	Touched time.Time `json:"touched"`
	Parts   []blob    `json:"parts,omitzero"`
	Size    int64     `json:"size,omitzero"`
	// State is that of SHA-256 after the parts.
	State []byte `json:"state,omitzero"`
}

func (u *upload) hash() (hash.Hash, error) {
	h := sha256.New()
	if u.State == nil {
		return h, nil
	}
	return h, h.(encoding.BinaryUnmarshaler).UnmarshalBinary(u.State)
}

func noUpload(r *repository, id string) *aws.Error {
	return aws.Errorf("UploadNotFoundException", "The upload with id '%s' in %s could not be found", resource.Clip(id), r)
}

func (u *upload) outOfOrder() *aws.Error {
	return aws.Errorf("InvalidLayerPartException",
		"The next part must begin at byte %d, and its length must match its range.", u.Size)
}

// unchanged refuses a request that another one for the same upload has overtaken.
func (u *upload) unchanged(tx *btree.Tx, r *repository) error {
	switch current := btree.Get[upload](tx, r.row(uploadRows, u.ID)); {
	case current == nil:
		return noUpload(r, u.ID)
	case current.Size != u.Size:
		return current.outOfOrder()
	}
	return nil
}

func (s store) beginUpload(ctx context.Context, r *repository) (*upload, error) {
	u := &upload{ID: resource.NewUUID(), Touched: time.Now()}
	return u, s.edit(ctx, r, func(tx *btree.Tx, _ *repository) error {
		tx.Set(r.row(uploadRows, u.ID), u)
		return nil
	})
}

func (s store) upload(ctx context.Context, r *repository, id string) (*upload, error) {
	u, err := btree.Load[upload](ctx, s.table, r.row(uploadRows, id))
	if err == nil && u == nil {
		err = noUpload(r, id)
	}
	return u, err
}

// addPart appends body, of a size that may be unknown, and updates u.
func (s store) addPart(ctx context.Context, r *repository, u *upload, body io.Reader, size int64) error {
	tooLarge := aws.Errorf("LimitExceededException", "A layer is limited to %d MiB and %d parts.", maxLayerBytes>>20,
		maxParts)
	content := bufio.NewReader(http.MaxBytesReader(nil, io.NopCloser(body), maxLayerBytes-u.Size))
	if _, err := content.Peek(1); errors.Is(err, io.EOF) {
		return nil
	}
	if len(u.Parts) == maxParts || size > maxLayerBytes-u.Size {
		return tooLarge
	}
	h, err := u.hash()
	if err != nil {
		return err
	}
	blobs, err := s.blobsOf(ctx, r)
	if err != nil {
		return err
	}
	room, err := s.quota.Begin(ctx, r.Account, size)
	if err != nil {
		return err
	}
	defer room.End()
	part := blob{Key: objectstore.NewKey(blobPrefix)}
	part.Size, err = blobs.Put(ctx, part.Key, io.TeeReader(room.Reader(ctx, content), h), size)
	if _, over := errors.AsType[*http.MaxBytesError](err); over {
		return tooLarge
	}
	if errors.Is(err, objectstore.ErrLength) || errors.Is(err, io.ErrUnexpectedEOF) {
		return u.outOfOrder()
	}
	if err != nil {
		return err
	}
	next := upload{ID: u.ID, Touched: time.Now(), Parts: append(u.Parts, part), Size: u.Size + part.Size}
	if next.State, err = h.(encoding.BinaryMarshaler).MarshalBinary(); err != nil {
		return err
	}
	key := r.row(uploadRows, u.ID)
	err = s.table.Update(ctx, key, func(tx *btree.Tx) error {
		err := u.unchanged(tx, r)
		tx.Set(key, next)
		return err
	})
	if err == nil {
		*u = next
	} else if !btree.MayHaveCommitted(err) {
		s.discard(ctx, part)
	}
	return err
}

// finishUpload makes a layer of the parts if they have the digest.
func (s store) finishUpload(ctx context.Context, r *repository, u *upload, digest string) error {
	h, err := u.hash()
	if err != nil {
		return err
	}
	if actual := fmt.Sprintf("sha256:%x", h.Sum(nil)); actual != digest {
		return aws.Errorf("InvalidLayerException", "The upload has the digest '%s', not '%s'.", actual, resource.Clip(digest))
	}
	whole, written := blob{Digest: digest, Size: u.Size}, slices.Clone(u.Parts)
	if len(u.Parts) == 1 { // as most clients send it
		whole.Key = u.Parts[0].Key
	} else {
		whole.Key = objectstore.NewKey(blobPrefix)
		if err := s.join(ctx, r, whole, u.Parts); err != nil {
			return err
		}
		written = append(written, whole)
	}
	var kept string
	err = s.edit(ctx, r, func(tx *btree.Tx, _ *repository) error {
		err := u.unchanged(tx, r)
		tx.Delete(r.row(uploadRows, u.ID))
		kept = addLink(tx, r, whole)
		return err
	})
	if err == nil {
		s.discard(ctx, slices.DeleteFunc(written, func(b blob) bool { return b.Key == kept })...)
	}
	return err
}

func (s store) join(ctx context.Context, r *repository, whole blob, parts []blob) error {
	blobs, err := s.blobsOf(ctx, r)
	if err != nil {
		return err
	}
	reader, writer := io.Pipe()
	var copying errgroup.Group
	copying.Go(func() (err error) {
		for i := 0; err == nil && i < len(parts); i++ {
			err = copyBlob(ctx, writer, blobs, parts[i])
		}
		return writer.CloseWithError(err)
	})
	_, err = blobs.Put(ctx, whole.Key, reader, whole.Size)
	return errors.Join(err, reader.Close(), copying.Wait())
}

func (s store) cancelUpload(ctx context.Context, r *repository, u *upload) error {
	key := r.row(uploadRows, u.ID)
	err := s.table.Update(ctx, key, func(tx *btree.Tx) error {
		err := u.unchanged(tx, r)
		tx.Delete(key)
		return err
	})
	if err == nil {
		s.discard(ctx, u.Parts...)
	}
	return err
}
