package kvstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

// This is the only file of the cloud that creates and deletes buckets and streams.

// createTimeout bounds the creation of a stream, which in a cluster waits for its first leader.
const createTimeout = 5 * time.Second

// create creates the bucket's stream. It is not an error if another process has just created it.
func (b *Bucket) create(ctx context.Context) error {
	replicas, err := b.replicas()
	if err != nil {
		return err
	}
	cfg := natskv.NewStreamConfig(b.name, replicas)
	ctx, cancel := context.WithTimeout(ctx, createTimeout)
	defer cancel()
	_, err = b.js.CreateStream(ctx, cfg)
	if hasCode(err, noPeers) && replicas > 1 {
		// A node was removed and not replaced. The missing replicas are added when there are servers for them.
		cfg.Replicas = replicas/2 + 1
		_, err = b.js.CreateStream(ctx, cfg)
	}
	if err != nil && !errors.Is(err, jetstream.ErrStreamNameAlreadyInUse) {
		return err
	}
	return natskv.AwaitStream(ctx, b.js, b.name)
}

// noPeers is NATS's code for a stream with more replicas than there are servers.
const noPeers = 10005

// replicas returns how many replicas a new bucket gets.
func (b *Bucket) replicas() (int, error) {
	clustered := b.js.Conn().ConnectedClusterName() != ""
	switch {
	case !clustered && b.set.size.Replicas() > 1:
		return 0, fmt.Errorf("%w: %s: %d replicas requested, but the NATS server is not clustered",
			ErrUnfit, b.name, b.set.size.Replicas())
	case !clustered:
		return 1, nil
	case !b.set.size.Declared():
		return 0, fmt.Errorf("create bucket %s: %w", b.name, clustersize.ErrUndeclared)
	}
	return b.set.size.Replicas(), nil
}

// highestFirst bounds the first sequence of a rebuilt bucket. It is the year 2255 in microseconds, so a higher
// generation is corrupt, and must not use up the sequences of the new bucket.
const highestFirst = 1 << 53

// CheckRebuild validates the arguments of [RebuildSync]. Call it before deleting the old bucket. It cannot foresee
// errors from the server.
func CheckRebuild(js jetstream.JetStream, size clustersize.Size, above uint64) error {
	_, err := rebuiltConfig(js, size, above)
	return err
}

func rebuiltConfig(js jetstream.JetStream, size clustersize.Size, above uint64) (jetstream.StreamConfig, error) {
	b := OpenSyncBucket(js, WithSize(size))
	if above >= highestFirst {
		return jetstream.StreamConfig{}, fmt.Errorf(
			"rebuild %s: cannot create it above sequence %d, the highest allowed is %d", b.name, above,
			uint64(highestFirst))
	}
	replicas, err := b.replicas()
	if err != nil {
		return jetstream.StreamConfig{}, err
	}
	cfg := natskv.NewStreamConfig(b.name, replicas)
	cfg.FirstSeq = max(cfg.FirstSeq, above+1)
	return cfg, nil
}

// RebuildSync creates the sync bucket, which must not exist, and returns its first sequence. That sequence is greater
// than above, and than any first sequence derived from the time alone.
func RebuildSync(ctx context.Context, js jetstream.JetStream, size clustersize.Size, above uint64) (uint64, error) {
	cfg, err := rebuiltConfig(js, size, above)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	if _, err := js.CreateStream(ctx, cfg); err != nil {
		return 0, fmt.Errorf("rebuild %s: %w", SyncBucket, err)
	}
	b := OpenSyncBucket(js, WithSize(size))
	if err := natskv.AwaitStream(ctx, js, b.name); err != nil {
		return 0, fmt.Errorf("rebuild %s: %w", SyncBucket, err)
	}
	_, err = b.open(ctx) // stamps the schema version
	return cfg.FirstSeq, err
}

// repair corrects the settings that make the bucket unsuitable, such as the direct reads that every KV client turns on,
// and returns the new configuration. It returns ErrUnfit for a setting that cannot be changed.
func (b *Bucket) repair(ctx context.Context, stored jetstream.StreamConfig) (jetstream.StreamConfig, error) {
	diff := natskv.Differences(stored, b.name)
	if len(diff) == 0 {
		return stored, nil
	}
	for _, d := range diff {
		if d.Fixed {
			return stored, fmt.Errorf("%w: %s: %s", ErrUnfit, b.name, d)
		}
		b.set.log.Warn("bucket setting repaired", "bucket", b.name,
			"setting", d.Setting, "have", d.Have, "want", d.Want)
	}
	ctx, cancel := context.WithTimeout(ctx, createTimeout)
	defer cancel()
	stream, err := b.js.UpdateStream(ctx, natskv.Repaired(stored, b.name))
	if api, ok := errors.AsType[*jetstream.APIError](err); ok && api.Code < 503 {
		return stored, fmt.Errorf("%w: %s: %v: %w", ErrUnfit, b.name, diff, err)
	}
	if err != nil {
		return stored, err
	}
	return stream.CachedInfo().Config, nil
}

// allowTTL lets the stream have messages that expire, which cannot be undone.
func (b *Bucket) allowTTL(ctx context.Context) error {
	cfg, err := b.stored(ctx)
	if err != nil || cfg.AllowMsgTTL {
		return err
	}
	cfg.AllowMsgTTL = true
	if b.js.Conn().ConnectedClusterName() != "" { // another process may be raising them at this moment
		cfg.Replicas = max(cfg.Replicas, b.set.size.Replicas())
	}
	ctx, cancel := context.WithTimeout(ctx, createTimeout)
	defer cancel()
	_, err = b.js.UpdateStream(ctx, cfg)
	return err
}

// raise adds missing replicas to a stream, never removes any, and reports whether it changed the stream.
func raise(ctx context.Context, js jetstream.JetStream, stored jetstream.StreamConfig, size clustersize.Size) (bool, error) {
	if stored.Replicas >= size.Replicas() || js.Conn().ConnectedClusterName() == "" {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, createTimeout)
	defer cancel()
	stored.Replicas = size.Replicas()
	_, err := js.UpdateStream(ctx, stored)
	return err == nil, err
}

// RaiseReplicas raises every under-replicated stream to the replica count for the declared size, and returns the names
// of the streams that it changed. If there are too few servers for one stream, it continues with the others; call it
// again later.
func RaiseReplicas(ctx context.Context, js jetstream.JetStream, size clustersize.Size) ([]string, error) {
	if !size.Declared() {
		return nil, clustersize.ErrUndeclared
	}
	names, err := StreamNames(ctx, js)
	if err != nil {
		return nil, err
	}
	var raised []string
	var errs []error
	for _, name := range names {
		stream, err := FindStream(ctx, js, name)
		if err != nil {
			errs = append(errs, fmt.Errorf("increase replicas of %s: %w", name, err))
			continue
		}
		did, err := raise(ctx, js, stream.CachedInfo().Config, size)
		if err != nil {
			errs = append(errs, fmt.Errorf("increase replicas of %s: %w", name, err))
		}
		if did {
			raised = append(raised, name)
		}
	}
	return raised, errors.Join(errs...)
}

// DeleteBucketIfExists deletes a bucket with everything in it and reports whether it existed.
func DeleteBucketIfExists(ctx context.Context, js jetstream.JetStream, name string) (bool, error) {
	if err := natskv.CheckBucket(name); err != nil {
		return false, err
	}
	err := js.DeleteKeyValue(ctx, name)
	switch {
	case err == nil:
		return true, nil
	case errors.Is(err, jetstream.ErrBucketNotFound), errors.Is(err, jetstream.ErrStreamNotFound):
		return false, nil
	}
	return false, fmt.Errorf("delete bucket %s: %w", name, err)
}

// DropStream deletes a stream and its contents. It is not an error if the stream does not exist.
func DropStream(ctx context.Context, js jetstream.JetStream, stream string) error {
	if err := js.DeleteStream(ctx, stream); err != nil && !errors.Is(err, jetstream.ErrStreamNotFound) {
		return fmt.Errorf("delete stream %s: %w", stream, err)
	}
	return nil
}

// EventStream describes a stream of immutable events with limited retention.
type EventStream struct {
	Name     string
	Subjects []string
	// Age and Bytes limit retention. The oldest events are dropped first. The server enforces Age until the first call
	// of ExpireEventStream.
	Age   time.Duration
	Bytes int64
}

// OpenEventStream creates the stream if necessary, with the replica count for the declared size. On an existing stream
// it raises the replica count if that is too low, and changes no other setting except compression.
func OpenEventStream(ctx context.Context, js jetstream.JetStream, size clustersize.Size, events EventStream) (jetstream.Stream, error) {
	stream, err := FindStream(ctx, js, events.Name)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		replicas, rerr := OpenSyncBucket(js, WithSize(size)).replicas()
		if rerr != nil {
			return nil, fmt.Errorf("create stream %s: %w", events.Name, rerr)
		}
		stream, err = js.CreateStream(ctx, jetstream.StreamConfig{
			Name: events.Name, Subjects: events.Subjects, MaxAge: events.Age, MaxBytes: events.Bytes,
			Retention: jetstream.LimitsPolicy, Discard: jetstream.DiscardOld, Storage: jetstream.FileStorage,
			Replicas: replicas, DenyDelete: true, DenyPurge: true, AllowAtomicPublish: true,
		})
		if errors.Is(err, jetstream.ErrStreamNameAlreadyInUse) {
			stream, err = FindStream(ctx, js, events.Name)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("open stream %s: %w", events.Name, err)
	}
	if cfg := stream.CachedInfo().Config; cfg.Compression != jetstream.NoCompression {
		// A server that was killed may not be able to read its last compressed block, and then turns the stream off.
		cfg.Compression = jetstream.NoCompression
		if stream, err = js.UpdateStream(ctx, cfg); err != nil {
			return nil, fmt.Errorf("disable compression of stream %s: %w", events.Name, err)
		}
	}
	if _, err := raise(ctx, js, stream.CachedInfo().Config, size); err != nil {
		return nil, fmt.Errorf("increase replicas of stream %s: %w", events.Name, err)
	}
	return stream, nil
}

// BoundEventStream sets the size limit of an event stream without dropping any stored event. If the NATS servers allow
// less, the stream gets as much as they allow. It is not an error if the stream does not exist.
func BoundEventStream(ctx context.Context, js jetstream.JetStream, name string, bytes int64) error {
	stream, err := FindStream(ctx, js, name)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("set limits of stream %s: %w", name, err)
	}
	info := stream.CachedInfo()
	bytes = max(bytes, int64(info.State.Bytes))
	for cfg := info.Config; ; bytes /= 2 {
		if change := bytes - cfg.MaxBytes; change < cfg.MaxBytes/8 && change > -cfg.MaxBytes/8 {
			return nil // not worth it
		}
		next := cfg
		next.MaxBytes = bytes
		if _, err := js.UpdateStream(ctx, next); !NoStorage(err) || bytes < cfg.MaxBytes {
			return err
		}
	}
}

// Create creates a log with the replica count for the declared size. It is not an error if the log exists.
func (l *Logs) Create(ctx context.Context, id string) error {
	name := l.prefix + id
	replicas, err := Open(l.js, name, WithSize(l.size)).replicas()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, createTimeout)
	defer cancel()
	cfg := jetstream.StreamConfig{
		Name: name, Subjects: []string{logSubject(name, "records")}, MaxBytes: l.bytes, Discard: jetstream.DiscardNew,
		Storage: jetstream.FileStorage, Replicas: replicas, DenyDelete: true,
	}
	if _, err = l.js.CreateStream(ctx, cfg); hasCode(err, noPeers) && replicas > 1 { // as for a bucket
		cfg.Replicas = replicas/2 + 1
		_, err = l.js.CreateStream(ctx, cfg)
	}
	if err != nil && !errors.Is(err, jetstream.ErrStreamNameAlreadyInUse) {
		return fmt.Errorf("create %s: %w", name, err)
	}
	return nil
}
