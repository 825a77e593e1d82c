package streamlog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

const (
	fetchSize = 256
	// fetchTimeout bounds the wait for messages that are known to exist.
	fetchTimeout = 10 * time.Second
	// Each fetch creates a consumer, and has no responders if it arrives before the other servers know that
	// consumer. It is then repeated.
	maxUnanswered   = 20
	unansweredPause = 50 * time.Millisecond
	// maxConsumerAttempts ends a read whose store has become unavailable, after 10 s for each attempt. The client
	// ignores the context there.
	maxConsumerAttempts = 3
)

// Query selects messages. Its zero value selects all that are stored now.
type Query struct {
	// Account is empty for all accounts.
	Account string
	// After skips the messages up to this sequence. If it is 0, Since skips those that were stored before a time.
	After uint64
	Since time.Time
	// Follow waits for new messages until the context ends.
	Follow bool
}

// Message is a decoded message with its position.
type Message[T any] struct {
	// Sequence increases by one with each message of the log, whichever account it belongs to.
	Sequence uint64
	Account  string
	// Stored is when the stream received the message, by its leader's clock.
	Stored time.Time
	Value  T
	// Padding counts the empty messages that were skipped since the previous message.
	Padding uint64
}

// Read yields the selected JSON messages, oldest first. A message that cannot be decoded is yielded with its sequence
// and an error, and the caller may continue. Any other error ends the iteration. Only Query.Follow creates the stream.
func Read[T any](ctx context.Context, l *Log, q Query) iter.Seq2[Message[T], error] {
	return func(yield func(Message[T], error) bool) {
		var padding uint64
		err := l.read(ctx, q, func(meta *jetstream.MsgMetadata, raw jetstream.Msg) bool {
			if len(raw.Data()) == 0 {
				padding++
				return true
			}
			sequence := meta.Sequence.Stream
			m := Message[T]{Sequence: sequence, Account: l.AccountOf(raw.Subject()), Stored: meta.Timestamp}
			m.Padding = padding
			padding = 0
			if err := json.Unmarshal(raw.Data(), &m.Value); err != nil {
				return yield(m, fmt.Errorf("decode message %d of stream %s: %w", sequence, l.config.Stream, err))
			}
			return yield(m, nil)
		})
		if err != nil {
			yield(Message[T]{}, fmt.Errorf("read stream %s: %w", l.config.Stream, err))
		}
	}
}

// Subjects returns the subjects of an account, or a wildcard for "".
func (l *Log) Subjects(account string) []string {
	if account == "" && strings.Contains(l.config.Suffixes, ".") {
		return []string{l.config.Subject + ">"}
	}
	if account == "" {
		return []string{l.config.Subject + "*"}
	}
	subjects := []string{l.config.Subject + account}
	for suffix := range strings.FieldsSeq(l.config.Suffixes) {
		subjects = append(subjects, subjects[0]+suffix)
	}
	return subjects
}

// AccountOf returns the account that a subject belongs to.
func (l *Log) AccountOf(subject string) string {
	account, _, _ := strings.Cut(strings.TrimPrefix(subject, l.config.Subject), ".")
	for suffix := range strings.FieldsSeq(l.config.Suffixes) {
		account = strings.TrimSuffix(account, suffix)
	}
	return account
}

// visitor receives a message and returns false to stop reading.
type visitor func(meta *jetstream.MsgMetadata, m jetstream.Msg) bool

func (l *Log) read(ctx context.Context, q Query, visit visitor) error {
	if q.Account != "" && !ValidAccount(q.Account) {
		return fmt.Errorf("invalid account %q", q.Account)
	}
	if q.Follow {
		if err := l.Open(ctx); err != nil {
			return err
		}
	}
	stream, err := natskv.Ask(ctx, func(ctx context.Context) (jetstream.Stream, error) {
		return l.js.Stream(ctx, l.config.Stream)
	})
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		l.stream.Store(openStream{})
		if !q.Follow {
			return nil
		}
	}
	if err != nil {
		return err
	}
	consumer, err := stream.OrderedConsumer(ctx, l.consumerConfig(q))
	if err != nil {
		return err
	}
	if q.Follow {
		return follow(ctx, consumer, visit)
	}
	return readStored(ctx, consumer, visit)
}

func (l *Log) consumerConfig(q Query) jetstream.OrderedConsumerConfig {
	config := jetstream.OrderedConsumerConfig{FilterSubjects: l.Subjects(q.Account)}
	if !q.Follow {
		config.MaxResetAttempts = maxConsumerAttempts
	}
	switch {
	case q.After > 0:
		config.DeliverPolicy = jetstream.DeliverByStartSequencePolicy
		config.OptStartSeq = q.After + 1
	case !q.Since.IsZero():
		config.DeliverPolicy = jetstream.DeliverByStartTimePolicy
		config.OptStartTime = &q.Since
	}
	return config
}

// readStored visits the messages that were pending when the consumer was created.
func readStored(ctx context.Context, consumer jetstream.Consumer, visit visitor) error {
	unanswered := 0
	for left := consumer.CachedInfo().NumPending; left > 0; {
		batch, err := consumer.Fetch(int(min(left, fetchSize)), jetstream.FetchMaxWait(fetchTimeout))
		if err != nil {
			return err
		}
		before := left
		for m := range batch.Messages() {
			left--
			meta, err := m.Metadata()
			if err != nil {
				return err
			}
			// Nothing is pending earlier than expected if messages have expired in the meantime.
			if !visit(meta, m) || meta.NumPending == 0 {
				return nil
			}
		}
		if errors.Is(batch.Error(), nats.ErrNoResponders) && unanswered < maxUnanswered {
			unanswered++
			select {
			case <-time.After(unansweredPause):
				continue
			case <-ctx.Done():
			}
		}
		if err := errors.Join(batch.Error(), ctx.Err()); err != nil {
			return err
		}
		if left == before {
			return errors.New("the stream stopped responding")
		}
	}
	return nil
}

// follow visits messages until ctx ends. The ordered consumer re-creates itself after a lost connection or server.
func follow(ctx context.Context, consumer jetstream.Consumer, visit visitor) error {
	messages, err := consumer.Messages(jetstream.PullMaxMessages(fetchSize))
	if err != nil {
		return err
	}
	defer messages.Stop()
	defer context.AfterFunc(ctx, messages.Stop)()
	for {
		m, err := messages.Next()
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			return err
		}
		meta, err := m.Metadata()
		if err != nil {
			return err
		}
		if !visit(meta, m) {
			return nil
		}
	}
}
