package events

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/streamlog"
)

// Stream is the name of the stream of events.
const Stream = "spinifex-events"

// StreamConfig describes the stream of events.
func StreamConfig() streamlog.Config {
	return streamlog.Config{
		Stream:       Stream,
		Subject:      "spinifex.events.",
		MaxAge:       24 * time.Hour,
		InitialBytes: 16 << 20,
		MaxBytes:     256 << 20,
	}
}

// Bus publishes and reads the events of a cloud. It is safe for concurrent use.
type Bus struct {
	log     *streamlog.Log
	region  string
	enabled func() bool
}

// NewBus returns a Bus on a log with StreamConfig. enabled reports whether every node supports events. NewBus does no
// I/O.
func NewBus(log *streamlog.Log, region string, enabled func() bool) *Bus {
	return &Bus{log: log, region: region, enabled: enabled}
}

// Enabled reports whether events may be emitted. It is false for a nil Bus.
func (b *Bus) Enabled() bool { return b != nil && b.enabled() }

// Publish returns once the stream has stored an event. It is safe to repeat. Services that keep records use
// records.Tx.Emit instead, so that a crash cannot separate an event from its change.
func (b *Bus) Publish(ctx context.Context, e Envelope) error {
	return b.PublishAll(ctx, []Envelope{e})
}

// PublishAll publishes events in order. After an error, the first ones may have been stored.
func (b *Bus) PublishAll(ctx context.Context, all []Envelope) error {
	entries := make([]streamlog.Entry, len(all))
	for i, e := range all {
		data, err := json.Marshal(e)
		if err != nil {
			return fmt.Errorf("encode event %s: %w", e.ID, err)
		}
		entries[i] = streamlog.Entry{Account: e.Account, ID: e.ID, Data: data}
	}
	return b.log.AppendAll(ctx, entries)
}

// Read yields events, oldest first, as [streamlog.Read] describes.
func (b *Bus) Read(ctx context.Context, q streamlog.Query) iter.Seq2[streamlog.Message[Envelope], error] {
	return streamlog.Read[Envelope](ctx, b.log, q)
}

// Backlog measures the events after a sequence, as [streamlog.Log.Backlog] describes.
func (b *Bus) Backlog(ctx context.Context, after uint64) (float64, error) {
	return b.log.Backlog(ctx, after)
}
