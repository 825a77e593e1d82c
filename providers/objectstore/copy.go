package objectstore

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
)

// Copy copies a blob of a known size to another store.
func Copy(ctx context.Context, to, from Store, key string, size int64) error {
	return copyThrough(ctx, to, from, key, size, io.Discard)
}

func copyThrough(ctx context.Context, to, from Store, key string, size int64, tee io.Writer) error {
	body, err := from.Get(ctx, key, 0, ToEnd)
	if err != nil {
		return err
	}
	defer body.Close()
	_, err = to.Put(ctx, key, io.TeeReader(body, tee), size)
	return err
}

// CopyVerified is Copy for a caller that will delete the original: it reads the copy back and compares the two. It
// deletes a bad copy of its own, and overwrites one that it finds only if that is known to be corrupt.
func CopyVerified(ctx context.Context, to, from Store, key string, size int64) error {
	original, copied := sha256.New(), sha256.New()
	err := readInto(ctx, copied, to, key)
	existed := err == nil
	if existed {
		err = readInto(ctx, original, from, key)
	} else if errors.Is(err, ErrNotFound) || errors.Is(err, ErrCorrupt) {
		copied.Reset()
		if err := copyThrough(ctx, to, from, key, size, original); err != nil {
			return err
		}
		if err = readInto(ctx, copied, to, key); errors.Is(err, ErrCorrupt) {
			return errors.Join(fmt.Errorf("the copy of %s differs from the original", key), to.Delete(ctx, key))
		}
	}
	switch same := bytes.Equal(original.Sum(nil), copied.Sum(nil)); {
	case err != nil:
		return err
	case same:
		return nil
	case existed:
		return fmt.Errorf("both engines have %s, with different content: delete the damaged one", key)
	}
	return errors.Join(fmt.Errorf("the copy of %s differs from the original", key), to.Delete(ctx, key))
}

func readInto(ctx context.Context, w io.Writer, from Store, key string) error {
	body, err := from.Get(ctx, key, 0, ToEnd)
	if err != nil {
		return err
	}
	defer body.Close()
	_, err = io.Copy(w, body)
	return err
}
