package kvstore

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/writecheck"
	"github.com/mulgadc/spinifex/foundation/state/replog"
)

// ErrFull means that a log, its NATS account or its server has reached a storage limit.
var ErrFull = replog.ErrFull

// ErrServerFull accompanies ErrFull if the limit is that of the NATS account or server, not the log's own.
var ErrServerFull = errors.New("kvstore: the NATS account or server is out of storage")

const (
	logPrefix = eventPrefix + "log-"
	// yieldTime is how long a writer waits at most for one that has lost against it.
	yieldTime = 100 * time.Millisecond

	appended, outrun = "+", "!"
)

func logSubject(stream, topic string) string { return "spinifex.log." + stream + "." + topic }

// Logs manages streams of numbered records, which several writers append to by compare-and-swap. Backups and replica
// management treat them like buckets.
type Logs struct {
	js     jetstream.JetStream
	size   clustersize.Size
	prefix string
	bytes  int64
}

// NewLogs returns the logs that belong to an owner, such as "eks". bytes limits the size of each log. It does no I/O.
func NewLogs(js jetstream.JetStream, size clustersize.Size, owner string, bytes int64) *Logs {
	return &Logs{js, size, logPrefix + owner + "-", bytes}
}

// Delete deletes a log. It is not an error if the log does not exist.
func (l *Logs) Delete(ctx context.Context, id string) error {
	return DropStream(ctx, l.js, l.prefix+id)
}

// List returns the ids of the logs.
func (l *Logs) List(ctx context.Context) (ids []string, err error) {
	streams, err := StreamNames(ctx, l.js)
	for _, stream := range streams {
		if id, ok := strings.CutPrefix(stream, l.prefix); ok {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// Log is one writer's handle for a log. It is safe for concurrent use.
type Log struct {
	js           jetstream.JetStream
	stream       jetstream.Stream
	name, writer string
	notices      *nats.Subscription
	news, passed chan struct{}
	won, wanted  atomic.Bool
	readLease    natskv.ReadLease
}

// Open opens a log for a named writer. It never creates the log, so that a lost log is not silently replaced by an
// empty one.
func (l *Logs) Open(ctx context.Context, id, writer string) (log *Log, err error) {
	log = &Log{js: l.js, name: l.prefix + id, writer: writer, news: make(chan struct{}, 1), passed: make(chan struct{}, 1)}
	log.stream, err = FindStream(ctx, l.js, log.name)
	if err == nil {
		log.notices, err = l.js.Conn().Subscribe(logSubject(log.name, "notices"), log.hear)
	}
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", log.name, err)
	}
	return log, nil
}

// Close stops the signals on [Log.News].
func (l *Log) Close() { _ = l.notices.Unsubscribe() } // fails only when the connection is gone

// News returns a channel that is signalled when another writer appends. Signals may be lost.
func (l *Log) News() <-chan struct{} { return l.news }

func (l *Log) hear(m *nats.Msg) {
	what, writer, _ := strings.Cut(string(m.Data), " ")
	if writer == l.writer {
		return
	}
	l.wanted.Store(what == outrun)
	if what == appended {
		l.won.Store(false)
		for _, signal := range []chan struct{}{l.news, l.passed} {
			select {
			case signal <- struct{}{}:
			default:
			}
		}
	}
}

func (l *Log) tell(what string) {
	_ = l.js.Conn().Publish(logSubject(l.name, "notices"), []byte(what+" "+l.writer)) // only a hint
}

// yield lets a writer that has lost go first. It has to read before it can try again, so it would never beat a busy one.
func (l *Log) yield(ctx context.Context) {
	for limit := time.After(yieldTime); l.won.Load() && l.wanted.Load(); {
		select {
		case <-l.passed:
		case <-limit:
			l.wanted.Store(false)
		case <-ctx.Done():
			return
		}
	}
}

// Append writes record number after+1. The first record is number 1. It returns [ErrConflict] if after is not the last
// record or another append is in progress. After any error other than ErrConflict, [ErrFull] and [ErrTooLarge], the
// record may still be written, under a later number if the server has lost the log's end. Call it through
// [replog.Commit], which resolves that.
func (l *Log) Append(ctx context.Context, after uint64, record []byte) error {
	const accountLimit, serverLimit, wrongSequence, inFlight = 10002, 10023, 10071, 10164
	l.yield(ctx)
	if err := writecheck.Err(ctx, ""); err != nil {
		return err
	}
	if after == 0 && l.stream.CachedInfo().State.LastSeq > 0 { // also of a stream that somebody has purged
		return ErrConflict
	}
	ack, err := l.js.Publish(ctx, logSubject(l.name, "records"), record,
		jetstream.WithExpectLastSequencePerSubject(after), jetstream.WithRetryAttempts(0))
	l.won.Store(err == nil)
	clustered := l.js.Conn().ConnectedClusterName() != ""
	serverFull := hasCode(err, serverLimit) || hasCode(err, accountLimit)
	switch {
	case err == nil:
		l.tell(appended)
		if ack.Sequence != after+1 { // the server compares after with the last remaining record
			return fmt.Errorf("%s has lost its last records, and stored record %d as %d", l.name, after+1, ack.Sequence)
		}
	case hasCode(err, wrongSequence), hasCode(err, inFlight):
		l.tell(outrun)
		return ErrConflict
	case serverFull && clustered:
		if _, err := l.confirmEnd(ctx, after); err != nil {
			return err
		}
		return &marked{fmt.Errorf("%w: %w", replog.ErrLeaderFull, err), ErrServerFull}
	case serverFull:
		return &marked{fmt.Errorf("%w: %w", ErrFull, err), ErrServerFull}
	case atStreamLimit(err) && clustered:
		return l.confirmFull(ctx, after, len(record), err)
	case atStreamLimit(err):
		return fmt.Errorf("%w: %w", ErrFull, err)
	case errors.Is(translate(err), ErrTooLarge):
		return &marked{translate(err), replog.ErrTooLarge}
	}
	return translate(err)
}

// atStreamLimit reports whether the stream refused a message because of its own size limit. That has no code of its
// own: storeFailed also reports a closed store, whose replicas may keep the message.
func atStreamLimit(err error) bool {
	const storeFailed = 10077
	api, ok := errors.AsType[*jetstream.APIError](err)
	return ok && api.ErrorCode == storeFailed && api.Description == "maximum bytes exceeded"
}

// confirmFull returns the error of an append that was rejected at the stream's size limit. A deposed leader that has
// missed a trim rejects a record that its successor stores, so the rejection counts only if the current leader agrees.
func (l *Log) confirmFull(ctx context.Context, after uint64, recordBytes int, rejection error) error {
	const overhead = 128 // the header and the framing of a message, rounded up
	info, err := l.confirmEnd(ctx, after)
	if err != nil {
		return err
	}
	needed := recordBytes + len(logSubject(l.name, "records")) + overhead
	if int64(info.State.Bytes)+int64(needed) < info.Config.MaxBytes {
		return fmt.Errorf("%w: %w", replog.ErrLeaderFull, rejection)
	}
	return fmt.Errorf("%w: %w", ErrFull, rejection)
}

// confirmEnd returns the stream's info from a leader that a majority follows, or ErrConflict if last is not that
// leader's last record. Reading the record would not suffice, because a deposed leader responds to reads too.
func (l *Log) confirmEnd(ctx context.Context, last uint64) (*jetstream.StreamInfo, error) {
	var info *jetstream.StreamInfo
	err := new(natskv.ReadLease).Await(ctx, func(ctx context.Context) (_ *jetstream.StreamInfo, err error) {
		info, err = l.currentInfo(ctx)
		return info, err
	})
	if err != nil {
		return nil, fmt.Errorf("confirm that %s is full: %w", l.name, err)
	}
	if info.State.LastSeq != last {
		return nil, ErrConflict
	}
	return info, nil
}

func (l *Log) currentInfo(ctx context.Context) (*jetstream.StreamInfo, error) {
	stream, err := l.js.Stream(ctx, l.name) // l.stream.Info would replace the info that Append reads
	if err != nil {
		return nil, err
	}
	return stream.CachedInfo(), nil
}

// ConfirmLeader is [Bucket.ConfirmLeader] for a log. It waits for silent replicas, because any write would be a record.
func (l *Log) ConfirmLeader(ctx context.Context) error {
	if err := l.readLease.Await(ctx, l.currentInfo); err != nil {
		return fmt.Errorf("confirm the leader of %s: %w", l.name, err)
	}
	return nil
}

// Next returns the first retained record whose number is greater than after, or number 0 if there is none. It reads
// from the stream's leader.
func (l *Log) Next(ctx context.Context, after uint64) (uint64, []byte, error) {
	return logRecord(l.stream.GetMsg(ctx, after+1, jetstream.WithGetMsgSubject(logSubject(l.name, "records"))))
}

// Last returns the last record, or number 0 if the log is empty.
func (l *Log) Last(ctx context.Context) (uint64, []byte, error) {
	return logRecord(l.stream.GetLastMsgForSubject(ctx, logSubject(l.name, "records")))
}

// Extent returns the number of the first retained record, and how many later ones are missing. It reads none of them.
func (l *Log) Extent(ctx context.Context) (first, missing uint64, _ error) {
	info, err := l.currentInfo(ctx)
	if err != nil {
		return 0, 0, err
	}
	return info.State.FirstSeq, uint64(info.State.NumDeleted), nil
}

// HasLostEnd reports whether the server has lost the last records of a log that is not empty, but not their numbers.
// The next append would then leave a gap. It does not check a cluster, where Raft restores what one replica loses.
func (l *Log) HasLostEnd(ctx context.Context) (bool, error) {
	if l.js.Conn().ConnectedClusterName() != "" {
		return false, nil
	}
	info, err := l.currentInfo(ctx)
	if err != nil || info.State.NumDeleted == 0 {
		return false, err
	}
	last, _, err := l.Last(ctx)
	return last > 0 && last < info.State.LastSeq, err
}

func logRecord(m *jetstream.RawStreamMsg, err error) (uint64, []byte, error) {
	switch {
	case errors.Is(err, jetstream.ErrMsgNotFound):
		return 0, nil, nil
	case err != nil:
		return 0, nil, err
	}
	return m.Sequence, m.Data, nil
}

// Trim drops the records numbered below before, but never the last record. It returns [ErrConflict] during a snapshot,
// which would otherwise miss both the dropped records and the later ones that replace them.
func (l *Log) Trim(ctx context.Context, before uint64) error {
	last, _, err := l.Last(ctx)
	if err != nil || before <= 1 { // to JetStream, 0 means all
		return err
	}
	if before > last {
		return fmt.Errorf("trim %s before record %d: it ends at %d", l.name, before, last)
	}
	switch _, err := l.js.Conn().RequestWithContext(ctx, logSubject(l.name, "hold"), nil); {
	case err == nil:
		return ErrConflict
	case !errors.Is(err, nats.ErrNoResponders):
		return err
	}
	return l.stream.Purge(ctx, jetstream.WithPurgeSequence(before))
}

// holdLog keeps a stream that is a log from being trimmed until release is called or the connection ends.
func holdLog(conn *nats.Conn, stream string) (release func(), err error) {
	if !strings.HasPrefix(stream, logPrefix) {
		return func() {}, nil
	}
	hold, err := conn.Subscribe(logSubject(stream, "hold"), func(m *nats.Msg) { _ = m.Respond(nil) }) // silence holds too
	return func() { _ = hold.Unsubscribe() }, err
}
