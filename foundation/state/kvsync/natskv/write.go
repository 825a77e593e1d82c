package natskv

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/writecheck"
)

// MaxBatch is the maximum number of messages in an atomic batch: 100 writes and their guard.
const MaxBatch = 101

// Headers of an atomic batch. The client library has no API for one.
const (
	batchIDHeader     = "Nats-Batch-Id"
	batchSeqHeader    = "Nats-Batch-Sequence"
	batchCommitHeader = "Nats-Batch-Commit"
)

// Message is one write. It carries at most one condition, so set either Expect or Guard, not both.
type Message struct {
	Key    string
	Value  []byte
	Delete bool // a delete marker; Value is not sent
	// Expect is the required sequence of the key's last message, which may be a delete marker. 0 requires that the key
	// was never written. nil sets no condition.
	Expect *uint64
	// Guard requires the last message of another key to have a given sequence.
	Guard *Guard
}

// Guard is a condition on a key other than the one being written.
type Guard struct {
	Key string
	Seq uint64
}

// CompareAndSwap implements kvsync.KVStore. It takes one round trip, or two if rev is 0 and the Store does not know
// whether or when the key was deleted.
func (s *Store) CompareAndSwap(ctx context.Context, key string, value []byte, rev uint64) (uint64, error) {
	if rev != 0 {
		return s.Send(ctx, "swap", Message{Key: key, Value: value, Expect: &rev})
	}
	return s.create(ctx, key, value)
}

// CompareAndDelete implements kvsync.KVStore.
func (s *Store) CompareAndDelete(ctx context.Context, key string, rev uint64) error {
	if rev == 0 {
		return &Error{Op: "delete", Bucket: s.bucket, Key: key, Kind: kvsync.ErrRevisionMismatch,
			Err: errors.New("revision 0 is not valid")}
	}
	_, err := s.Send(ctx, "delete", Message{Key: key, Delete: true, Expect: &rev})
	return err
}

// Put writes a key unconditionally.
func (s *Store) Put(ctx context.Context, key string, value []byte) (uint64, error) {
	return s.Send(ctx, "put", Message{Key: key, Value: value})
}

// Delete writes a delete marker unconditionally and returns its revision.
func (s *Store) Delete(ctx context.Context, key string) (uint64, error) {
	return s.Send(ctx, "delete", Message{Key: key, Delete: true})
}

// create writes a key that is absent or deleted. If the cached revision is outdated, it writes a second time.
func (s *Store) create(ctx context.Context, key string, value []byte) (uint64, error) {
	if _, ok := s.revs.get(key); !ok && s.newKeys.Load() {
		return s.createNew(ctx, key, value)
	}
	rev, rejected, err := s.tryCreate(ctx, key, value, false)
	if rejected {
		rev, _, err = s.tryCreate(ctx, key, value, true)
		err = s.afterRejection(key, err)
	}
	return rev, err
}

// tryCreate sends at most one write, and reports whether that was rejected for its revision.
func (s *Store) tryCreate(
	ctx context.Context, key string, value []byte, fresh bool,
) (rev uint64, rejected bool, _ error) {
	expect, err := s.Absent(ctx, key, fresh)
	if err != nil {
		return 0, false, err
	}
	rev, err = s.Send(ctx, "create", Message{Key: key, Value: value, Expect: &expect})
	if err == nil && expect == 0 {
		s.newKeys.Store(true)
	}
	return rev, refused(err), err
}

// afterRejection returns the error of a create whose first write was rejected. A deposed leader can reject a write
// that its successor stores, so unless that was ruled out, the error must not promise that nothing was written.
func (s *Store) afterRejection(key string, err error) error {
	if s.clustered && !s.confirmRejections && errors.Is(err, kvsync.ErrUnavailable) {
		return &Error{Op: "create", Bucket: s.bucket, Key: key, Kind: kvsync.ErrUnknownOutcome, Err: err}
	}
	return err
}

// createNew is create of a key that is not known, when the last such key had never been written. It asks
// for the key's marker beside a write that expects none: one round trip where there is none, two where
// there is, as for one who asks first. On one machine the question costs time all the same, so that
// the next keys are asked for first once the guess was wrong.
func (s *Store) createNew(ctx context.Context, key string, value []byte) (uint64, error) {
	type answer struct {
		expect uint64
		err    error
	}
	rctx, cancel := context.WithCancel(ctx)
	defer cancel()
	asked := make(chan answer, 1)
	go func() {
		expect, err := s.Absent(rctx, key, true)
		asked <- answer{expect, err}
	}()
	rev, err := s.Send(ctx, "create", Message{Key: key, Value: value, Expect: new(uint64)})
	if !refused(err) {
		return rev, err
	}
	s.newKeys.Store(false)
	a := <-asked
	switch {
	case a.err != nil:
		return 0, s.afterRejection(key, a.err)
	case a.expect == 0: // asked before the write came that this one was refused for
		return 0, err
	}
	rev, err = s.Send(ctx, "create", Message{Key: key, Value: value, Expect: &a.expect})
	return rev, s.afterRejection(key, err)
}

// refused reports whether a write was refused for its revision. One in flight says nothing about that yet.
func refused(err error) bool {
	return errors.Is(err, kvsync.ErrRevisionMismatch) && !errors.Is(err, ErrInFlight)
}

// Absent returns the sequence that a write must expect to create key: the sequence of its delete marker, or 0 if it was
// never written. It uses a cached value if there is one and fresh is false, and otherwise queries the leader. It
// returns kvsync.ErrRevisionMismatch if the key exists.
func (s *Store) Absent(ctx context.Context, key string, fresh bool) (uint64, error) {
	if k, ok := s.revs.get(key); ok && k.deleted && !fresh {
		return k.rev, nil
	}
	e, err := s.Last(ctx, key)
	switch {
	case errors.Is(err, kvsync.ErrNotFound):
		return 0, nil
	case err != nil:
		return 0, err
	case !e.Deleted:
		return 0, &Error{Op: "create", Bucket: s.bucket, Key: key, Kind: kvsync.ErrRevisionMismatch,
			Err: fmt.Errorf("revision is %d", e.Rev)}
	}
	return e.Rev, nil
}

// Send sends one write and returns its sequence. It is sent at most once.
func (s *Store) Send(ctx context.Context, op string, m Message) (uint64, error) {
	msg, err := s.message(m)
	if err != nil {
		return 0, &Error{Op: op, Bucket: s.bucket, Key: m.Key, Err: err}
	}
	if err := s.writable(ctx, op, m.Key); err != nil {
		return 0, err
	}
	mark := s.seen.mark()
	seq, err := s.publishWrite(ctx, msg, m)
	if err != nil {
		return 0, s.writeError(ctx, op, m.Key, err)
	}
	if why := s.seen.acked(mark, seq); why != "" {
		return 0, s.regressed(op, m.Key, why)
	}
	s.lists.saw(m.Key, seq)
	s.revs.see(m.Key, known{rev: seq, deleted: m.Delete})
	return seq, nil
}

// SendBatch applies writes atomically and returns the sequence of the last one. Their keys must be distinct, and a key
// in a message's condition must not be written earlier in the batch.
func (s *Store) SendBatch(ctx context.Context, op string, batch []Message) (uint64, error) {
	if len(batch) == 0 || len(batch) > MaxBatch {
		return 0, fmt.Errorf("%s %s: batch of %d messages, must be 1 to %d", op, s.bucket, len(batch), MaxBatch)
	}
	msgs := make([]*nats.Msg, len(batch))
	for i, m := range batch {
		msg, err := s.message(m)
		if err != nil {
			return 0, &Error{Op: op, Bucket: s.bucket, Key: m.Key, Err: err}
		}
		msgs[i] = msg
	}
	return s.commit(ctx, op, batch, msgs)
}

// commit sends the messages of a batch, one for each write, as an atomic batch.
func (s *Store) commit(ctx context.Context, op string, batch []Message, msgs []*nats.Msg) (uint64, error) {
	id := nuid.Next()
	keys := make([]string, len(batch))
	for i, msg := range msgs {
		msg.Header.Set(batchIDHeader, id)
		msg.Header.Set(batchSeqHeader, strconv.Itoa(i+1))
		keys[i] = batch[i].Key
	}
	slices.Sort(keys)
	if len(slices.Compact(keys)) != len(batch) {
		return 0, fmt.Errorf("%s %s: a key is written twice in one batch", op, s.bucket)
	}
	last := len(batch) - 1
	msgs[last].Header.Set(batchCommitHeader, "1")
	key := batch[last].Key
	if err := s.writable(ctx, op, key); err != nil {
		return 0, err
	}
	mark := s.seen.mark()
	for _, msg := range msgs[:last] {
		// Without an answer asked for: whatever is wrong with one, the commit says so.
		if err := s.conn.PublishMsg(msg); err != nil {
			// Without its commit the batch is abandoned by the server.
			return 0, s.unsent(op, key, err)
		}
	}
	seq, err := s.publishWrite(ctx, msgs[last], batch...)
	if err != nil {
		return 0, s.writeError(ctx, op, key, err)
	}
	if why := s.seen.acked(mark, seq); why != "" {
		return 0, s.regressed(op, key, why)
	}
	for i, m := range batch {
		s.lists.saw(m.Key, seq-uint64(last-i))
		s.revs.see(m.Key, known{rev: seq - uint64(last-i), deleted: m.Delete})
	}
	return seq, nil
}

// writable is ready for a write, which must also meet the condition in its context.
func (s *Store) writable(ctx context.Context, op, key string) error {
	if err := writecheck.Err(ctx, s.bucket); err != nil {
		return s.unsent(op, key, err)
	}
	return s.ready(ctx, op, key)
}

// publish sends a message and reads the sequence in the answer, that of the last message when this one
// commits a batch. It does what the client library's publish does for one message, for less: a
// lease's write is small enough that decoding the acknowledgement is a part of its cost.
func (s *Store) publish(ctx context.Context, msg *nats.Msg) (uint64, error) {
	response, err := s.request(ctx, msg)
	if err != nil {
		return 0, err
	}
	return s.sequence(response)
}

// request sends a message to the stream once, and returns the first response.
func (s *Store) request(ctx context.Context, msg *nats.Msg) ([]byte, error) {
	if end, ok := ctx.Deadline(); !ok || time.Until(end) > requestTimeout {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, requestTimeout)
		defer cancel()
	}
	var answer *nats.Msg
	err := s.elections.Request(ctx, func(ctx context.Context) (err error) {
		answer, err = s.conn.RequestMsgWithContext(ctx, msg)
		return err
	})
	if err != nil {
		return nil, err
	}
	return answer.Data, nil
}

// sequence reads an acknowledgement. Nearly all have the form that is looked for first.
func (s *Store) sequence(answer []byte) (uint64, error) {
	if rest, ok := strings.CutPrefix(string(answer), s.ackPrefix); ok {
		if digits, ok := strings.CutSuffix(rest, "}"); ok {
			if seq, err := strconv.ParseUint(digits, 10, 64); err == nil && seq > 0 {
				return seq, nil
			}
		}
	}
	var ack struct {
		Error    *jetstream.APIError `json:"error"`
		Stream   string              `json:"stream"`
		Sequence uint64              `json:"seq"`
	}
	if err := json.Unmarshal(answer, &ack); err != nil {
		return 0, fmt.Errorf("%w: %w", jetstream.ErrInvalidJSAck, err)
	}
	if ack.Error != nil {
		return 0, ack.Error
	}
	if ack.Stream == "" || ack.Sequence == 0 {
		return 0, jetstream.ErrInvalidJSAck
	}
	return ack.Sequence, nil
}

// writeError builds the error of a write that was sent. Nobody there to receive it is what a
// deleted stream looks like to a publisher, so then the stream is looked for.
func (s *Store) writeError(ctx context.Context, op, key string, err error) error {
	if errors.Is(err, jetstream.ErrNoStreamResponse) || errors.Is(err, nats.ErrNoResponders) {
		gctx, cancel := context.WithTimeout(ctx, goneTimeout)
		defer cancel()
		if gone := s.Verify(gctx); errors.Is(gone, kvsync.ErrStoreRegressed) {
			return &Error{Op: op, Bucket: s.bucket, Key: key, Kind: kvsync.ErrStoreRegressed, Err: gone}
		}
	}
	return s.opError(op, key, err, true)
}

// message builds the message of a write.
func (s *Store) message(m Message) (*nats.Msg, error) {
	if err := CheckKey(m.Key); err != nil {
		return nil, err
	}
	msg := nats.NewMsg(s.subjects + m.Key)
	if m.Delete {
		// No TTL: a server that recovers from a crash finds replaced values again, and only the marker hides them.
		msg.Header.Set(operationHeader, operationDelete)
	} else {
		msg.Data = m.Value
	}
	switch {
	case m.Expect != nil && m.Guard != nil:
		return nil, errors.New("a message can have only one condition")
	case m.Expect != nil:
		msg.Header.Set(jetstream.ExpectedLastSubjSeqHeader, strconv.FormatUint(*m.Expect, 10))
	case m.Guard != nil:
		if err := CheckKey(m.Guard.Key); err != nil {
			return nil, err
		}
		msg.Header.Set(jetstream.ExpectedLastSubjSeqSubjHeader, s.subjects+m.Guard.Key)
		msg.Header.Set(jetstream.ExpectedLastSubjSeqHeader, strconv.FormatUint(m.Guard.Seq, 10))
	}
	return msg, nil
}
