package auditlog

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
)

// Cursor is the position after an event. Without a Sequence, it is before all that was stored since a time.
type Cursor struct {
	Sequence uint64 `json:"sequence,omitzero"`
	// Stored tells whether Sequence still means the same event, which it may not after a restore.
	Stored time.Time `json:"stored,omitzero"`
}

// String returns the form that ParseCursor reads.
func (c Cursor) String() string {
	if c.Stored.IsZero() {
		return fmt.Sprintf("%d-0", c.Sequence)
	}
	return fmt.Sprintf("%d-%d", c.Sequence, c.Stored.UnixNano())
}

// ParseCursor is the reverse of Cursor.String.
func ParseCursor(text string) (Cursor, error) {
	first, second, _ := strings.Cut(text, "-")
	sequence, badSequence := strconv.ParseUint(first, 10, 63)
	nanos, badTime := strconv.ParseInt(second, 10, 64)
	if badSequence != nil || badTime != nil {
		return Cursor{}, fmt.Errorf("%.60q is not a cursor: expected one like 42-1767225600000000000", text)
	}
	return Cursor{Sequence: sequence, Stored: time.Unix(0, nanos).UTC()}, nil
}

// Remainder describes what follows a cursor.
type Remainder struct {
	// Query selects the events for Messages.
	Query streamlog.Query
	// Empty is true if there are none. The reader should then move to End, so that it does not fall behind the log.
	Empty bool
	End   Cursor
	// Trimmed counts the events of all accounts that followed the cursor and have been dropped from the start of the
	// log. For the events that a single account has lost, see Log.Overtaken.
	Trimmed uint64
	// Replaced is true if the log was restored or re-created. Query then goes by time, and may repeat events.
	Replaced bool
}

// After finds an account's events after a cursor, or those of all accounts for "". It creates no consumer, so it may
// be polled.
func (l *Log) After(ctx context.Context, account string, c Cursor) (Remainder, error) {
	rest := Remainder{Query: streamlog.Query{Account: account, After: c.Sequence, Since: c.Stored}}
	stream, err := kvstore.FindStream(ctx, l.js, Stream)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return Remainder{Empty: true, End: c}, nil
	}
	if err != nil {
		return rest, fmt.Errorf("auditlog: open the stream: %w", err)
	}
	state := stream.CachedInfo().State
	rest.End = Cursor{Sequence: state.LastSeq, Stored: state.LastTime}
	switch {
	case c.Sequence == 0:
	case c.Sequence < state.FirstSeq:
		rest.Trimmed = state.FirstSeq - c.Sequence - 1
	case c.Sequence > state.LastSeq:
		rest.Replaced = true
	default:
		at, err := stream.GetMsg(ctx, c.Sequence)
		if err != nil && !errors.Is(err, jetstream.ErrMsgNotFound) {
			return rest, fmt.Errorf("auditlog: read event %d: %w", c.Sequence, err)
		}
		rest.Replaced = err == nil && !at.Time.Equal(c.Stored)
	}
	if rest.Replaced {
		rest.Query.After = 0
	}
	newest, err := l.newest(ctx, stream, account)
	switch {
	case errors.Is(err, jetstream.ErrMsgNotFound):
		rest.Empty = true
	case err != nil:
		return rest, fmt.Errorf("auditlog: read the last event: %w", err)
	case rest.Query.After > 0:
		rest.Empty = newest.Sequence <= c.Sequence
	default:
		rest.Empty = newest.Time.Before(c.Stored)
	}
	return rest, nil
}

// Messages yields events with their positions, as [streamlog.Read] describes.
func (l *Log) Messages(ctx context.Context, q streamlog.Query) iter.Seq2[streamlog.Message[Event], error] {
	return streamlog.Read[Event](ctx, l.log, q)
}
