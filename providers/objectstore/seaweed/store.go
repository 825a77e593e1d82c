package seaweed

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	chunkSize = 4 << 20
	// maxChunks keeps a manifest within one NATS message: 160 GiB.
	maxChunks = 40 << 10
	shards    = 32

	blobPrefix, loosePrefix = "blob.", "loose."
)

// RecordKeys are the keys of the bucket that a Store writes, as NATS wildcards.
func RecordKeys() []string { return []string{blobPrefix + ">", loosePrefix + ">"} }

// manifest lists the file ids of chunks. All but the last have chunkSize bytes.
type manifest struct {
	objectstore.Info
	Chunks []string `json:"chunks"`
}

// Store is an objectstore.Store on SeaweedFS.
type Store struct {
	cluster *Cluster
	records *kvstore.Store[manifest]
}

// New returns the store whose chunks are in cluster and whose records are in bucket.
func New(cluster *Cluster, bucket *kvstore.Bucket) *Store {
	return &Store{cluster: cluster, records: kvstore.NewStore[manifest](bucket, 1)}
}

func shardPrefix(shard byte) string { return fmt.Sprintf("%s%02x.", blobPrefix, shard) }

func recordKey(key string) string {
	return shardPrefix(byte(crc32.ChecksumIEEE([]byte(key))%shards)) + kvstore.EscapeToken(key)
}

func unavailable(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", objectstore.ErrUnavailable, err)
}

type record = kvstore.Record[manifest]

// save writes a record if nobody else has changed it.
func (s *Store) save(ctx context.Context, r *record) error {
	value, err := s.records.Encode(r.Value)
	if err != nil {
		return err
	}
	rev, err := s.records.Bucket().Update(ctx, r.Key, value, r.Rev)
	if err == nil {
		r.Rev = rev
	}
	return unavailable(err)
}

// rename atomically moves a record to an unused key.
func (s *Store) rename(ctx context.Context, from record, key string) (record, error) {
	value, err := s.records.Encode(from.Value)
	if err != nil {
		return record{}, err
	}
	rev, err := s.records.Bucket().Batch(ctx, []kvstore.Write{
		{Key: from.Key, Delete: true, Expect: &from.Rev}, {Key: key, Value: value, Expect: new(uint64(0))},
	})
	return record{Key: key, Value: from.Value, Rev: rev}, unavailable(err)
}

// PutMemory returns how much memory a Put of that size holds.
func PutMemory(size int64) int64 { return objectstore.PieceMemory(size, chunkSize) }

// Put implements objectstore.Store.
func (s *Store) Put(ctx context.Context, key string, body io.Reader, size int64) (int64, error) {
	if size > maxChunks*chunkSize {
		return 0, tooLarge()
	}
	// Blobs are immutable and need no fence, which would serialize all of a leader's uploads.
	ctx = kvstore.WithoutLeader(ctx)
	loose := record{Key: loosePrefix + rand.Text(), Value: &manifest{Info: objectstore.Info{Key: key}}}
	checked := objectstore.NewBody(ctx, body, size)
	err := s.writeChunks(ctx, &loose, checked)
	if err == nil {
		loose.Value.Size, loose.Value.Written = checked.Len(), time.Now().UTC()
		if _, err = s.rename(ctx, loose, recordKey(key)); err == nil {
			return checked.Len(), nil
		}
		if info, missing := s.Stat(ctx, key); missing == nil && info.Size == checked.Len() {
			err = nil // put before, or only the answer was lost
		}
	}
	if loose.Rev != 0 {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		_ = s.abandon(ctx, loose) // else Leftovers finds it
	}
	return checked.Len(), err
}

func tooLarge() error {
	return fmt.Errorf("%w: a blob on SeaweedFS can be at most %d GiB", objectstore.ErrFull, maxChunks*chunkSize>>30)
}

func (s *Store) writeChunks(ctx context.Context, loose *record, body *objectstore.Body) error {
	for {
		chunk, last, err := body.Next(chunkSize)
		if err != nil || len(chunk) == 0 {
			return err
		}
		if len(loose.Value.Chunks) == maxChunks {
			return tooLarge()
		}
		if err := s.writeChunk(ctx, loose, chunk); err != nil || last {
			return err
		}
	}
}

// writeChunk tries other volumes until one takes the chunk.
func (s *Store) writeChunk(ctx context.Context, loose *record, chunk []byte) error {
	done := len(loose.Value.Chunks)
	soFar := objectstore.Info{Key: loose.Value.Key, Size: int64(done)*chunkSize + int64(len(chunk))}
	return retry(ctx, func(attempt int) error {
		id, replicas, err := s.cluster.assign(ctx, soFar, len(chunk), attempt)
		if err != nil {
			return err
		}
		if failed := loose.Value.Chunks[done:]; len(failed) > 0 { // one replica may have it
			spare := record{Key: loosePrefix + rand.Text(), Value: &manifest{Info: loose.Value.Info, Chunks: failed}}
			if err := s.save(ctx, &spare); err != nil {
				return err
			}
		}
		loose.Value.Chunks = append(loose.Value.Chunks[:done], id)
		if err := s.save(ctx, loose); err != nil {
			return permanent{err} // the revision is no longer known
		}
		return s.cluster.write(ctx, id, replicas, chunk)
	})
}

// abandon deletes the chunks of a loose record. Writing it first proves that it has not become a blob, and never will.
func (s *Store) abandon(ctx context.Context, loose record) error {
	if err := s.save(ctx, &loose); err != nil {
		return err
	}
	return s.purge(ctx, loose)
}

// purge deletes the chunks of a loose record, and the record once all are gone.
func (s *Store) purge(ctx context.Context, loose record) error {
	var stuck error
	for _, id := range loose.Value.Chunks {
		if err := s.cluster.delete(ctx, id); errors.Is(err, errStuckChunk) {
			stuck = err // the other chunks may free the space that it needs
		} else if err != nil {
			return err
		}
	}
	if stuck != nil {
		return stuck
	}
	return s.records.Delete(ctx, loose.Key)
}

func (s *Store) load(ctx context.Context, key string) (record, error) {
	value, rev, err := s.records.Get(ctx, recordKey(key))
	if errors.Is(err, kvstore.ErrNotFound) {
		return record{}, fmt.Errorf("read %s: %w", key, objectstore.ErrNotFound)
	}
	return record{Key: recordKey(key), Value: value, Rev: rev}, unavailable(err)
}

// Stat implements objectstore.Store.
func (s *Store) Stat(ctx context.Context, key string) (objectstore.Info, error) {
	blob, err := s.load(ctx, key)
	if err != nil {
		return objectstore.Info{}, err
	}
	return blob.Value.Info, nil
}

// Delete implements objectstore.Store.
func (s *Store) Delete(ctx context.Context, key string) error {
	ctx = kvstore.WithoutLeader(ctx) // as in Put
	blob, err := s.load(ctx, key)
	if err == nil {
		blob, err = s.rename(ctx, blob, loosePrefix+rand.Text())
	}
	if errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, kvstore.ErrConflict) {
		return nil
	}
	if err == nil {
		_ = s.purge(ctx, blob) // else Leftovers finds it
	}
	return err
}

func (s *Store) manifests(ctx context.Context, visit func(*manifest) error) error {
	for shard := range shards {
		for blob, err := range s.records.List(ctx, shardPrefix(byte(shard))) {
			if err != nil {
				return unavailable(err)
			}
			if err := visit(blob.Value); err != nil {
				return err
			}
		}
	}
	return nil
}

// List implements objectstore.Store.
func (s *Store) List(ctx context.Context, prefix string, visit func(objectstore.Info) error) error {
	return s.manifests(ctx, func(m *manifest) error {
		if strings.HasPrefix(m.Key, prefix) {
			return visit(m.Info)
		}
		return nil
	})
}

// Leftovers returns the loose chunks that nobody has touched since a time.
func (s *Store) Leftovers(ctx context.Context, before time.Time) ([]objectstore.Leftover, error) {
	var found []objectstore.Leftover
	for loose, err := range s.records.List(ctx, loosePrefix) {
		if err != nil {
			return nil, unavailable(err)
		}
		if loose.Created.Before(before) {
			remove := func(ctx context.Context) error { return s.abandon(ctx, loose) }
			found = append(found, objectstore.Leftover{Key: loose.Value.Key, Remove: remove})
		}
	}
	return found, nil
}

// Usage counts the blobs, and those with a chunk in a volume that too few servers have. The error names servers that
// do not answer; the counts are valid all the same.
func (s *Store) Usage(ctx context.Context) (objectstore.Usage, error) {
	usage := objectstore.Usage{Copies: copies}
	volumes, down := s.cluster.volumes(ctx)
	err := s.manifests(ctx, func(m *manifest) error {
		usage.Add(m.Info)
		for _, id := range m.Chunks {
			if len(volumes[volumeOf(id)]) < copies {
				usage.MissingCopy++
				break
			}
		}
		return nil
	})
	return usage, errors.Join(err, down)
}
