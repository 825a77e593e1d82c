package auditlog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	// Stream is the name of the stream, and Subject begins those of its events; the account follows.
	Stream  = "spinifex-audit"
	Subject = "spinifex.audit."

	keep = 90 * 24 * time.Hour
	// MostBytes is the most that the log keeps, and leastBytes what it wants at least.
	MostBytes  = 1 << 30
	leastBytes = 1 << 20
	// openTimeout bounds the opening of the stream, and idleTimeout the wait for the next event of a listing.
	openTimeout = 5 * time.Second
	idleTimeout = 10 * time.Second
	batch       = 256
	// maxUnheard is how often nobody may hear a question for events, and unheardPause the time between two.
	maxUnheard   = 20
	unheardPause = 50 * time.Millisecond
)

// Event is one mutating call.
type Event struct {
	ID        string    `json:"id"` // the request id
	Time      time.Time `json:"time"`
	Account   string    `json:"account"`
	Principal string    `json:"principal"`         // an ARN or a service principal
	UserID    string    `json:"user_id,omitempty"` // unique id, as GetCallerIdentity answers it
	// AccessKeyID is that of the signature.
	AccessKeyID string `json:"access_key_id,omitempty"`
	Service     string `json:"service"` // signing name, such as "route53"
	Action      string `json:"action"`
	// Resources are the ARNs of what the call was about and of what its answer names, as what it has made, and the ids
	// of access keys, which have no ARN.
	Resources []string `json:"resources,omitempty"`
	Region    string   `json:"region"`
	SourceIP  string   `json:"source_ip"`
	// VPCEndpoint is what the call came through, "" for none. SourceIP is then an address of its VPC.
	VPCEndpoint string `json:"vpc_endpoint,omitempty"`
	UserAgent   string `json:"user_agent,omitempty"`
	// InvokedBy is the service principal that made the call, for itself or as Principal, and SourceARN the resource
	// that it acted for. Both are empty for a call from outside.
	InvokedBy string `json:"invoked_by,omitempty"`
	SourceARN string `json:"source_arn,omitempty"`
	// ReadOnly is true of a call that changes nothing.
	ReadOnly bool `json:"read_only,omitempty"`
	// Code is the error code that was answered, "" for a call that succeeded.
	Code string `json:"code,omitempty"`
}

// Log is the audit log of a cloud. It is safe for concurrent use.
type Log struct {
	js   jetstream.JetStream
	size clustersize.Size

	mu     sync.Mutex
	stream jetstream.Stream
}

// New makes a Log. It does no I/O; the stream is made at the first use.
func New(js jetstream.JetStream, size clustersize.Size) *Log { return &Log{js: js, size: size} }

// Open makes the stream if it does not exist.
func (l *Log) Open(ctx context.Context) error {
	_, err := l.open(ctx)
	return err
}

func (l *Log) open(ctx context.Context) (jetstream.Stream, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stream != nil {
		return l.stream, nil
	}
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	var err error
	for bytes := int64(MostBytes); ; bytes /= 2 { // NATS reserves the size, and may have less: Fit lets the log grow
		l.stream, err = kvstore.OpenEventStream(ctx, l.js, l.size, kvstore.EventStream{
			Name: Stream, Subjects: []string{Subject + "*"}, Age: keep, Bytes: bytes,
		})
		if !kvstore.NoStorage(err) || bytes <= leastBytes {
			return l.stream, err
		}
	}
}

// Fit sets how much the log may keep, up to MostBytes. No event is lost for it at once.
func (l *Log) Fit(ctx context.Context, bytes int64) error {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	return kvstore.BoundEventStream(ctx, l.js, Stream, min(max(bytes, leastBytes), MostBytes))
}

// Append keeps an event.
func (l *Log) Append(ctx context.Context, e Event) error {
	if _, err := l.open(ctx); err != nil {
		return fmt.Errorf("auditlog: %w", err)
	}
	data, err := json.Marshal(e)
	if err != nil {
		return fmt.Errorf("auditlog: encode event %s: %w", e.ID, err)
	}
	if _, err := l.js.Publish(ctx, Subject+e.Account, data, jetstream.WithMsgID(e.ID)); err != nil {
		return fmt.Errorf("auditlog: append event %s: %w", e.ID, err)
	}
	return nil
}

// Query chooses events. Its zero value chooses all.
type Query struct {
	Account string    // "" for all accounts
	Since   time.Time // by the time of the event's arrival
	// Match is asked for each event; nil takes all.
	Match func(Event) bool
}

// Read yields the events in the order of their arrival, up to those that are there when it is called. An
// error ends it.
func (l *Log) Read(ctx context.Context, q Query) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		if err := l.read(ctx, q, func(e Event) bool { return yield(e, nil) }); err != nil {
			yield(Event{}, fmt.Errorf("auditlog: read: %w", err))
		}
	}
}

// read calls take for each event until it returns false.
func (l *Log) read(ctx context.Context, q Query, take func(Event) bool) error {
	stream, err := l.open(ctx)
	if err != nil {
		return err
	}
	info, err := stream.Info(ctx)
	if err != nil {
		return err
	}
	cfg := jetstream.OrderedConsumerConfig{FilterSubjects: []string{Subject + "*"}, DeliverPolicy: jetstream.DeliverAllPolicy}
	if q.Account != "" {
		cfg.FilterSubjects = []string{Subject + q.Account}
	}
	if !q.Since.IsZero() {
		cfg.DeliverPolicy, cfg.OptStartTime = jetstream.DeliverByStartTimePolicy, &q.Since
	}
	consumer, err := l.js.OrderedConsumer(ctx, Stream, cfg)
	if err != nil {
		return err
	}
	left := consumer.CachedInfo().NumPending
	unheard := 0
	for left > 0 {
		msgs, err := consumer.Fetch(int(min(left, batch)), jetstream.FetchMaxWait(idleTimeout))
		if err != nil {
			return err
		}
		got := 0
		for m := range msgs.Messages() {
			got++
			left--
			var e Event
			if err := json.Unmarshal(m.Data(), &e); err != nil {
				return fmt.Errorf("an event is unreadable: %w", err)
			}
			if meta, err := m.Metadata(); err == nil && meta.Sequence.Stream > info.State.LastSeq {
				return nil
			}
			if (q.Match == nil || q.Match(e)) && !take(e) {
				return nil
			}
		}
		if errors.Is(msgs.Error(), nats.ErrNoResponders) && unheard < maxUnheard {
			// The server of this connection may not know yet that another one has the new consumer.
			unheard++
			select {
			case <-time.After(unheardPause):
				continue
			case <-ctx.Done():
			}
		}
		if err := errors.Join(msgs.Error(), ctx.Err()); err != nil {
			return err
		}
		if got == 0 {
			return errors.New("the stream stopped responding")
		}
	}
	return nil
}
