package framed

import (
	"context"
	"fmt"
	"io"
	"sync"

	"github.com/mulgadc/spinifex/providers/objectstore"
)

// Store is an objectstore.Store of the framed blobs in an engine. It does not see plain blobs.
type Store struct {
	Engine objectstore.Engine
	// Damaged, unless nil, is called with the stored name when a read finds a corrupt copy, once for each read.
	Damaged func(ctx context.Context, name string)
}

// Put implements objectstore.Store.
func (s Store) Put(ctx context.Context, key string, body io.Reader, size int64) (int64, error) {
	framed, stored := encode(ctx, key, body, size)
	if _, err := s.Engine.Put(ctx, Name(key), framed, stored); err != nil {
		return 0, err
	}
	return framed.body.Len(), nil
}

// Get implements objectstore.Store. It verifies the first chunk before it returns, and no byte is ever returned before
// its chunk is verified. Without a good copy of a chunk the error is objectstore.ErrCorrupt.
func (s Store) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	first, err := s.Engine.Locate(ctx, Name(key), nil)
	if err != nil {
		return nil, err
	}
	return s.read(ctx, first, offset, length)
}

// read is Get for a caller that has located a copy.
func (s Store) read(ctx context.Context, first objectstore.Replica, offset, length int64) (io.ReadCloser, error) {
	r := &reader{
		offset: offset,
		length: length,
		locate: func(skip []string) (objectstore.Replica, error) {
			if len(skip) == 0 {
				return first, nil
			}
			return s.Engine.Locate(ctx, first.Key, skip)
		},
		decode: func(replica objectstore.Replica, offset, length int64) (*decoder, error) {
			return decode(ctx, replica, offset, length)
		},
		damaged: sync.OnceFunc(func() {
			if s.Damaged != nil {
				s.Damaged(ctx, first.Key)
			}
		}),
	}
	if r.err = r.fill(); r.err != nil && r.err != io.EOF {
		r.release()
		return nil, fmt.Errorf("read %s: %w", first.Content().Key, r.err)
	}
	return r, nil
}

// Stat implements objectstore.Store. It verifies nothing, so the size may come from a truncated copy.
func (s Store) Stat(ctx context.Context, key string) (objectstore.Info, error) {
	info, err := s.Engine.Stat(ctx, Name(key))
	return info.Content(), err
}

// Delete implements objectstore.Store.
func (s Store) Delete(ctx context.Context, key string) error { return s.Engine.Delete(ctx, Name(key)) }

// List implements objectstore.Store.
func (s Store) List(ctx context.Context, prefix string, visit func(objectstore.Info) error) error {
	return s.Engine.List(ctx, prefix, func(info objectstore.Info) error {
		if _, framed := objectstore.SplitName(info.Key); !framed {
			return nil
		}
		return visit(info.Content())
	})
}
