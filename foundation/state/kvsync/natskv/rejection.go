package natskv

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// resolvePause is the first pause between two attempts to resolve a write. Most wait only for one commit.
const resolvePause = 5 * time.Millisecond

// publishWrite publishes a write, or the last message of a batch.
//
// When a partition heals, a deposed leader and its successor both receive writes for a moment. The deposed one needs no
// commit to reject a write, so its response arrives first, even if the successor stores the write.
func (s *Store) publishWrite(ctx context.Context, msg *nats.Msg, writes ...Message) (uint64, error) {
	unconditional := len(writes) == 1 && writes[0].Expect == nil && writes[0].Guard == nil
	if !s.confirmRejections || unconditional {
		return s.publish(ctx, msg)
	}
	id := rand.Text() // a client that guessed it could suppress the write
	msg.Header.Set(jetstream.MsgIDHeader, id)
	leader := s.soleLeader.Load()
	write := sentWrite{store: s, id: id, term: s.elections.term(), sent: time.Now()}
	seq, rejection := s.publish(ctx, msg)
	if !successorMayAccept(rejection, writes) {
		return seq, rejection
	}
	if s.stillSoleLeader(ctx, leader) {
		if r, ok := ctx.Value(rejectionsKey{}).(*Rejections); ok {
			r.add(write)
		}
		return seq, rejection
	}
	seq, err := write.outcome(ctx)
	if err != nil && !isLeaderFull(rejection) { // a full stream cannot store the barrier either
		// Neither error is wrapped, so that this one is classified as an unknown outcome.
		return 0, fmt.Errorf("cannot confirm the rejection %q: %v", rejection, err)
	}
	if seq == 0 {
		return 0, rejection
	}
	return seq, nil
}

// sentWrite identifies a write whose response was a rejection.
type sentWrite struct {
	store *Store
	id    string
	term  <-chan struct{}
	sent  time.Time
}

// outcome returns the sequence of the write, or 0 if it was not stored and never will be.
func (w sentWrite) outcome(ctx context.Context) (uint64, error) {
	seq, err := w.store.resolve(ctx, w.id)
	// A server that has restarted or caught up does not know the IDs of messages that were replaced since.
	if err == nil && seq == 0 && (w.term != w.store.elections.term() || time.Since(w.sent) > duplicateWindow/2) {
		err = errors.New("the stream's leader may not remember the write")
	}
	return seq, err
}

// successorMayAccept reports whether err is a rejection that may be due to the outdated state of a deposed leader.
func successorMayAccept(err error, writes []Message) bool {
	api, ok := errors.AsType[*jetstream.APIError](err)
	if !ok {
		return false
	}
	if api.ErrorCode != codeWrongLastSequence {
		return api.ErrorCode == codeInFlight || Retryable(err) || isLeaderFull(err)
	}
	found, err := strconv.ParseUint(strings.TrimPrefix(api.Description, "wrong last sequence: "), 10, 64)
	// A committed revision above the expected one fails the condition on every leader. The exception is 0, which
	// matches again once a delete marker has expired.
	mayMatch := func(expected uint64) bool { return expected == 0 || found <= expected }
	return err != nil || slices.ContainsFunc(writes, func(m Message) bool {
		return m.Expect != nil && mayMatch(*m.Expect) || m.Guard != nil && mayMatch(m.Guard.Seq)
	})
}

func isLeaderFull(err error) bool {
	api, ok := errors.AsType[*jetstream.APIError](err)
	return ok && api.ErrorCode == codeInsufficient
}

// leaderTerm identifies one leader of a stream.
type leaderTerm struct {
	elected time.Time
	// ended is closed when a successor is announced. A leader that resumes after a pause does not know of it yet.
	ended <-chan struct{}
	// suspectSince is when the leader first responded although it seemed to have a successor. It is zero otherwise.
	suspectSince time.Time
}

// noteSoleLeader records that all replicas follow a leader, according to a request that was sent no earlier than sent.
//
// A leader that responds after an announcement has either resumed from a pause, or its own announcement was late.
// Only in the second case do the replicas still follow it some time later.
func (s *Store) noteSoleLeader(sent, elected time.Time) {
	known := s.soleLeader.Load()
	term := s.elections.term()
	var suspectSince time.Time
	switch {
	case known == nil || elected.After(known.elected):
	case !elected.Equal(known.elected) || known.ended != term:
		suspectSince = time.Now()
	case known.suspectSince.IsZero() || sent.Sub(known.suspectSince) < 2*recentContact:
		return
	}
	s.soleLeader.CompareAndSwap(known, &leaderTerm{elected: elected, ended: term, suspectSince: suspectSince})
}

// trusted reports whether nothing suggests that a leader has a successor.
func (s *Store) trusted(leader *leaderTerm) bool {
	return leader != nil && leader.suspectSince.IsZero() && leader.ended == s.elections.term()
}

// stillSoleLeader reports whether the stream has had only one leader since soleLeader had the given value.
func (s *Store) stillSoleLeader(ctx context.Context, leader *leaderTerm) bool {
	h, err := s.currentHead(ctx)
	return err == nil && s.trusted(leader) && leader.elected.Equal(h.elected)
}

// resolve returns the sequence of the write with a message ID, or 0 if it was not stored and never will be. It writes
// the barrier key under the same ID: a deposed leader cannot commit that, and the stream stores only one of the two.
func (s *Store) resolve(ctx context.Context, id string) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	barrier := nats.NewMsg(s.subjects + BarrierKey)
	barrier.Header.Set(jetstream.MsgIDHeader, id)
	for attempt := 1; ; attempt++ {
		response, err := s.request(ctx, barrier)
		if err != nil {
			return 0, err
		}
		var ack struct {
			jetstream.PubAck
			Error *jetstream.APIError `json:"error"`
		}
		if err := json.Unmarshal(response, &ack); err != nil {
			return 0, err
		}
		switch {
		case ack.Error == nil && !ack.Duplicate:
			return 0, nil
		case ack.Error == nil && attempt == 1:
			return ack.Sequence, nil
		case ack.Error == nil:
			// The deposed leader may have rejected an earlier barrier that its successor stored.
			stored, err := s.stream.GetMsg(ctx, ack.Sequence)
			if err != nil || stored.Subject == barrier.Subject {
				return 0, err
			}
			return ack.Sequence, nil
		case ack.Error.ErrorCode != codeDuplicateInFlight:
			return 0, ack.Error
		}
		select {
		case <-time.After(time.Duration(attempt) * resolvePause):
		case <-ctx.Done():
			return 0, cause(ctx)
		}
	}
}
