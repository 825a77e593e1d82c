package streamlog

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

const (
	// minBytes is the smallest size limit of a stream.
	minBytes = 1 << 20
	// requestTimeout bounds opening the stream, resizing it, and one append.
	requestTimeout = 5 * time.Second
	// expirySlack is how far a message may exceed MaxAge. Each expiry reconfigures the stream, so it must be rare.
	expirySlack = time.Hour
	// codeDuplicateInFlight rejects a message while another with its id waits for a commit.
	codeDuplicateInFlight jetstream.ErrorCode = 10158
	// commitPause is the pause before such a message is sent again.
	commitPause = 10 * time.Millisecond
)

// Config describes a log.
type Config struct {
	// Stream is the stream's name. It must start with "spinifex-".
	Stream string
	// Subject is the prefix of the stream's subjects, which the account follows. It ends in a dot.
	Subject string
	// Suffixes, separated by spaces, give each account further subjects. A writer adds one to the account, and Read
	// returns all together. ".*" stands for a dot and any token.
	Suffixes string
	// MaxAge is how long a message is kept.
	MaxAge time.Duration
	// InitialBytes is the size limit of a new stream. Fit changes the limit, up to MaxBytes.
	InitialBytes, MaxBytes int64
}

// Log is a process's handle of a log. It is safe for concurrent use.
type Log struct {
	js     jetstream.JetStream
	size   clustersize.Size
	config Config
	stream atomic.Value // of openStream
	// elections starts following the stream's leaders when it is first called.
	elections func() *natskv.Elections
}

// New returns a handle of a log. It does no I/O.
func New(js jetstream.JetStream, size clustersize.Size, config Config) *Log {
	elections := sync.OnceValue(func() *natskv.Elections { return natskv.FollowElections(js.Conn(), config.Stream) })
	return &Log{js: js, size: size, config: config, elections: elections}
}

// Open creates the stream if it does not exist.
func (l *Log) Open(ctx context.Context) error {
	_, err := l.Stream(ctx)
	return err
}

// openStream has the stream once it is open. Log keeps it in an atomic.Value, because for an atomic.Pointer the
// compiler generates a wrapper of each of the stream's methods in every package that uses a Log.
type openStream struct{ stream jetstream.Stream }

// Stream returns the stream, and creates it if necessary.
func (l *Log) Stream(ctx context.Context) (jetstream.Stream, error) {
	if open, _ := l.stream.Load().(openStream); open.stream != nil {
		return open.stream, nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	// NATS reserves the size limit, and may have less than that left.
	for bytes := l.config.InitialBytes; ; bytes /= 2 {
		stream, err := kvstore.OpenEventStream(ctx, l.js, l.size, kvstore.EventStream{
			Name:     l.config.Stream,
			Subjects: l.Subjects(""),
			Age:      l.config.MaxAge,
			Bytes:    bytes,
		})
		if err == nil {
			l.stream.Store(openStream{stream})
		}
		if !kvstore.NoStorage(err) || bytes <= minBytes {
			return stream, err
		}
	}
}

// Fit sets the size limit, up to Config.MaxBytes, without dropping a stored message. It never creates the stream.
func (l *Log) Fit(ctx context.Context, bytes int64) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return kvstore.BoundEventStream(ctx, l.js, l.config.Stream, min(max(bytes, minBytes), l.config.MaxBytes))
}

// Expire drops the messages that are older than Config.MaxAge. Each replica measures that by its own clock, so
// clocksRight must confirm those clocks first. The first call removes the stream's own age limit, which earlier
// releases rely on, so it needs formats.StreamExpiry. From then on, call Expire regularly.
func (l *Log) Expire(ctx context.Context, clocksRight func(context.Context) bool) error {
	due := func(oldest time.Time) bool {
		return time.Since(oldest) > l.config.MaxAge+expirySlack && clocksRight(ctx)
	}
	return kvstore.ExpireEventStream(ctx, l.js, l.config.Stream, l.config.MaxAge, due)
}

// Append returns once the stream has stored a message. A message whose id was appended in the last two minutes is not
// stored again, so a failed Append can be repeated.
func (l *Log) Append(ctx context.Context, account, id string, data []byte) error {
	if err := l.Open(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	publish := func(ctx context.Context) error {
		_, err := l.js.Publish(ctx, l.config.Subject+account, data, jetstream.WithMsgID(id))
		return err
	}
	err := l.elections().Request(ctx, publish)
	for errors.Is(err, natskv.ErrLeaderChanged) || isDuplicateInFlight(err) && retry.Sleep(ctx, commitPause) == nil {
		err = l.elections().Request(ctx, publish)
	}
	if errors.Is(err, jetstream.ErrNoStreamResponse) {
		l.stream.Store(openStream{}) // the stream may have been deleted
	}
	if err != nil {
		return fmt.Errorf("append to stream %s: %w", l.config.Stream, err)
	}
	return nil
}

func isDuplicateInFlight(err error) bool {
	rejection, ok := errors.AsType[*jetstream.APIError](err)
	return ok && rejection.ErrorCode == codeDuplicateInFlight
}

// Backlog estimates the part of the size limit that the messages after a sequence take. At 1, the stream drops them.
func (l *Log) Backlog(ctx context.Context, after uint64) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	stream, err := kvstore.FindStream(ctx, l.js, l.config.Stream)
	if err != nil {
		return 0, fmt.Errorf("inspect stream %s: %w", l.config.Stream, err)
	}
	info := stream.CachedInfo()
	if info.State.Msgs == 0 || info.State.LastSeq <= after || info.Config.MaxBytes <= 0 {
		return 0, nil
	}
	averageSize := float64(info.State.Bytes) / float64(info.State.Msgs)
	return float64(info.State.LastSeq-after) * averageSize / float64(info.Config.MaxBytes), nil
}

// ValidAccount reports whether an account can be the last token of a subject.
func ValidAccount(account string) bool {
	for _, c := range account {
		alphanumeric := '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
		if !alphanumeric && c != '-' && c != '_' {
			return false
		}
	}
	return account != ""
}
