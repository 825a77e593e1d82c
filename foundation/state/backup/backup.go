package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// Progress is told of each stream that is done.
type Progress func(stream string, size int64, done, all int)

// Write writes the streams that the header names and returns the size of the backup in octets.
func Write(ctx context.Context, js jetstream.JetStream, w io.Writer, h Header, progress Progress) (int64, error) {
	f, err := newFrameWriter(w)
	if err == nil {
		err = f.json(kindHeader, h)
	}
	for i, stream := range h.Streams {
		if err != nil {
			break
		}
		before := f.n
		if err = writeStream(ctx, js, f, stream); err == nil {
			progress(stream, f.n-before, i+1, len(h.Streams))
		}
	}
	if err == nil {
		err = f.frame(kindChecksum, f.sum.Sum(nil))
	}
	if err != nil {
		return f.n, fmt.Errorf("backup: %w", err)
	}
	return f.n, nil
}

func writeStream(ctx context.Context, js jetstream.JetStream, f *frameWriter, stream string) error {
	snapshot, err := TakeSnapshot(ctx, js, stream)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	if err := f.json(kindStream, snapshot.StreamSnapshot); err != nil {
		return err
	}
	for chunk, err := range compress(snapshot) {
		if err == nil {
			err = f.frame(kindData, chunk)
		}
		if err != nil {
			return err
		}
	}
	return f.frame(kindEnd, nil)
}

// Restore makes the streams of a backup, none of which may exist, with that many replicas. Check the backup
// first. When it fails, what it has made is deleted.
func Restore(ctx context.Context, js jetstream.JetStream, r io.Reader, replicas int, progress Progress) (err error) {
	f, err := newFrameReader(r)
	if err != nil {
		return err
	}
	h, err := f.header()
	if err != nil {
		return err
	}
	var made []string
	defer func() {
		if err == nil {
			return
		}
		for _, stream := range made {
			if derr := kvstore.DropStream(context.WithoutCancel(ctx), js, stream); derr != nil {
				err = errors.Join(err, fmt.Errorf("the restored data was not removed: %w", derr))
			}
		}
	}()
	for {
		kind, payload, err := f.next()
		if err != nil {
			return err
		}
		if kind == kindChecksum {
			return nil
		}
		var snapshot kvstore.StreamSnapshot
		if kind != kindStream || json.Unmarshal(payload, &snapshot) != nil {
			return fmt.Errorf("%w: unexpected frame kind %q at the start of a stream", ErrDamaged, kind)
		}
		var size int64
		if err := kvstore.RestoreStream(ctx, js, &snapshot, replicas, f.content(&size)); err != nil {
			return err
		}
		made = append(made, snapshot.Stream)
		fault.Point(ctx, "backup.restored")
		progress(snapshot.Stream, size, len(made), len(h.Streams))
	}
}

// content yields the pieces of one stream and adds up their size.
func (f *frameReader) content(size *int64) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for {
			kind, payload, err := f.next()
			if err == nil && kind == kindEnd {
				return
			}
			if err == nil && kind != kindData {
				err = fmt.Errorf("%w: unexpected frame kind %q within a stream", ErrDamaged, kind)
			}
			*size += int64(len(payload))
			if !yield(payload, err) || err != nil {
				return
			}
		}
	}
}
