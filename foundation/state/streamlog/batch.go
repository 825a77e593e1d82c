package streamlog

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

const (
	// minBatch is the fewest messages that AppendAll sends together. A single server stages a batch in new files,
	// which costs as much as several appends.
	minBatch = 8
	// batchBytes is the size at which a batch takes no more messages.
	batchBytes = 512 << 10

	codeBatchesDisabled jetstream.ErrorCode = 10174
)

// Entry is a message to append.
type Entry struct {
	Account, ID string
	Data        []byte
}

// AppendAll has the effect of calling Append for each entry in order, but lets many entries share a disk sync.
func (l *Log) AppendAll(ctx context.Context, entries []Entry) error {
	for len(entries) > 0 {
		batch := nextBatch(entries)
		entries = entries[len(batch):]
		if len(batch) >= minBatch && l.appendBatch(ctx, batch) == nil {
			continue
		}
		// The server rejects a whole batch for one repeated id. Single appends also settle an unknown outcome, and
		// report any lasting error.
		for _, e := range batch {
			if err := l.Append(ctx, e.Account, e.ID, e.Data); err != nil {
				return err
			}
		}
	}
	return nil
}

func nextBatch(entries []Entry) []Entry {
	size := 0
	for i, e := range entries {
		if i == natskv.MaxBatch || size >= batchBytes {
			return entries[:i]
		}
		size += len(e.Data)
	}
	return entries
}

func (l *Log) appendBatch(ctx context.Context, batch []Entry) error {
	if err := l.Open(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	send := func(ctx context.Context) error { return l.sendBatch(ctx, batch) }
	err := l.elections().Request(ctx, send)
	if rejection, ok := errors.AsType[*jetstream.APIError](err); !ok || rejection.ErrorCode != codeBatchesDisabled {
		return err
	}
	if err := l.allowBatches(ctx); err != nil {
		return fmt.Errorf("allow batches: %w", err)
	}
	return l.elections().Request(ctx, send)
}

// sendBatch asks for a response only to the last message, which reports an error in any of them.
func (l *Log) sendBatch(ctx context.Context, batch []Entry) error {
	id := rand.Text()
	for i, e := range batch {
		msg := &nats.Msg{Subject: l.config.Subject + e.Account, Data: e.Data, Header: nats.Header{
			jetstream.MsgIDHeader: {e.ID},
			"Nats-Batch-Id":       {id},
			"Nats-Batch-Sequence": {strconv.Itoa(i + 1)},
		}}
		var err error
		if i < len(batch)-1 {
			err = l.js.Conn().PublishMsg(msg)
		} else {
			msg.Header.Set("Nats-Batch-Commit", "1")
			_, err = l.js.PublishMsg(ctx, msg)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// allowBatches is called on demand, because a node of an earlier release or a restore may have created the stream.
func (l *Log) allowBatches(ctx context.Context) error {
	stream, err := l.js.Stream(ctx, l.config.Stream)
	if err != nil {
		return err
	}
	config := stream.CachedInfo().Config
	config.AllowAtomicPublish = true
	_, err = l.js.UpdateStream(ctx, config)
	return err
}
