package natskv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/nats-io/nats.go/jetstream"
)

// Opener has the options for opening a bucket. The zero value is ready to use.
type Opener struct {
	// Log receives a warning for each condition that weakens the guarantees of locks. The default is slog.Default.
	Log *slog.Logger
	// SyncAlways declares that the servers run with "sync_interval: always", which a client cannot check. It turns off
	// the warning about power failures.
	SyncAlways bool
	// ConfirmRejections checks that a write whose condition is reported as failed was not stored, unless the stream
	// seems to have had one leader throughout (see [Rejections]). Without it, a deposed stream leader can reject a
	// write that its successor stores, which locks tolerate. It needs the permission to write [BarrierKey].
	ConfirmRejections bool
}

// Open calls [Opener.Open] with the default options.
func Open(ctx context.Context, js jetstream.JetStream, bucket string) (*Store, error) {
	return Opener{}.Open(ctx, js, bucket)
}

// Open returns a Store for an existing bucket. It creates and changes nothing; most programs should call [Create]. If
// the bucket is missing, the error matches jetstream.ErrBucketNotFound. If it is misconfigured, the error names each
// setting that differs from [StreamConfig].
func (o Opener) Open(ctx context.Context, js jetstream.JetStream, bucket string) (*Store, error) {
	s, err := o.open(ctx, js, bucket)
	if err == nil && s.stream.CachedInfo().Config.FirstSeq <= 1 {
		o.logger().Warn("bucket was created without a first sequence: if it is lost and created again, generations "+
			"restart and fences accept stale leaders; use natskv.Create", "bucket", bucket)
	}
	return s, err
}

func (o Opener) open(ctx context.Context, js jetstream.JetStream, bucket string) (*Store, error) {
	if err := CheckBucket(bucket); err != nil {
		return nil, err
	}
	s := &Store{
		js: js, conn: js.Conn(), bucket: bucket, subjects: subjectPrefix + bucket + ".",
		ackPrefix: fmt.Sprintf(`{"stream":%q,"seq":`, StreamName(bucket)), revs: newRevisions(rememberedKeys),
		headQueries: rounds[*head]{patience: headPatience},
		infoSubject: apiPrefix(js) + "STREAM.INFO." + StreamName(bucket),
	}
	reconnects := s.conn.Stats().Reconnects
	find := func(ctx context.Context) (jetstream.Stream, error) { return js.Stream(ctx, StreamName(bucket)) }
	stream, err := Ask(ctx, find)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil, fmt.Errorf("open %s: %w", bucket, jetstream.ErrBucketNotFound)
	}
	if err != nil {
		return nil, s.opError("open", "", err, false)
	}
	info := stream.CachedInfo()
	if diff := Differences(info.Config, bucket); len(diff) > 0 {
		err := fmt.Errorf("open %s: unsuitable configuration: %v", bucket, diff)
		if old := CheckServer(s.conn); old != nil { // it ignores the settings that it does not know
			err = fmt.Errorf("%w: %w", err, old)
		}
		return nil, err
	}
	s.stream = stream
	s.clustered = info.Cluster != nil && info.Cluster.Name != ""
	s.confirmRejections = o.ConfirmRejections && s.clustered
	s.elections = FollowElections(s.conn, StreamName(bucket))
	s.expiring.Store(info.Config.AllowMsgTTL)
	s.messages.Store(info.State.Msgs)
	s.seen = progress{created: Made(info), high: info.State.LastSeq, base: info.State.LastSeq, reconnects: reconnects}
	o.warnAboutConnection(s)
	return s, nil
}

func (o Opener) logger() *slog.Logger { return cmp.Or(o.Log, slog.Default()) }

func (o Opener) warnAboutConnection(s *Store) {
	if size := s.conn.Opts.ReconnectBufSize; size >= 0 {
		o.logger().Warn(
			"sync bucket connection has a reconnect buffer: a lock write may be sent after its caller gave up",
			"bucket", s.bucket, "reconnect_buffer_bytes", size, "fix", "nats.ReconnectBufSize(-1)")
	}
	if !o.SyncAlways {
		o.logger().Warn("server may not sync every write: a power failure may lose acknowledged locks",
			"bucket", s.bucket, "server", s.conn.ConnectedServerName(), "needs", "sync_interval: always")
	}
}
