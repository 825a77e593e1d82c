package queuelog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/state/replog"
)

const (
	// maxDraftBytes bounds the memory of the changes that wait for the disk.
	maxDraftBytes = 16 << 20
	// maxLogItems and maxLogBytes limit a budget of all accounts of one log. Items are messages and memos.
	maxLogItems = 5_000_000
	maxLogBytes = 64 << 30
	// Above crowdedLogItems, only an account with fewer than fairMemos memos may add deduplication IDs.
	crowdedLogItems = 4_000_000
	fairMemos       = 100_000
)

// errNotOwner means that a call was not executed, so it can be sent again.
var errNotOwner = errors.New("this daemon does not own the log")

// errUnreadable fails a receive that has already hidden its messages. Repeating it would hide more.
var errUnreadable = fmt.Errorf("%w: cannot read the received messages", ErrUnavailable)

// commit tells the calls that depend on a record whether it reached the log.
type commit struct {
	done chan struct{}
	err  error
}

// wait returns once the record is durable. A nil commit already is.
func (c *commit) wait(ctx context.Context) error {
	if c == nil {
		return nil
	}
	select {
	case <-c.done:
		return c.err
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrUnavailable, context.Cause(ctx))
	}
}

// owner serves one log from a takeover until the first failure. Calls change the state immediately and then wait for
// their record. The state is never rolled back: after a failed append, a new owner value is loaded from the log.
type owner struct {
	store  *store
	tokens tokens
	logger *slog.Logger
	clock  *cloudtime.Clock // may be nil
	term
	// fenced is set once another owner has appended to the log.
	fenced atomic.Bool
	// work is signalled when there are drafts.
	work chan struct{}
	// appending is when the append in progress began, or nil.
	appending atomic.Pointer[time.Time]

	mu    sync.Mutex // guards everything below
	state *state     // nil once the owner has stopped
	phase phase
	// committed is the number of the last durable record. commits has the later ones that a call waits for.
	committed uint64
	commits   map[uint64]*commit
	polls     map[queueKey]*pollList
	// reading counts the receives that still have to read a body, by their oldest record.
	reading map[uint64]int
	// working has the numbers of the internal queues' messages that are received and not yet settled.
	working map[uint64]struct{}
}

func newOwner(store *store, loaded *state, tokens tokens, term term, logger *slog.Logger) *owner {
	return &owner{
		store:     store,
		tokens:    tokens,
		logger:    logger,
		term:      term,
		work:      make(chan struct{}, 1),
		state:     loaded,
		committed: loaded.lastRecord(),
		commits:   map[uint64]*commit{},
		polls:     map[queueKey]*pollList{},
		reading:   map[uint64]int{},
		working:   map[uint64]struct{}{},
	}
}

// run appends drafts and cleans the log until an append fails, or until ctx has ended and the handover is complete.
func (o *owner) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	appending, stopAppending := context.WithCancelCause(context.WithoutCancel(ctx))
	var helpers sync.WaitGroup
	helpers.Go(func() { o.maintain(ctx) })
	helpers.Go(func() {
		<-ctx.Done()
		if appending.Err() == nil {
			o.handOver(appending)
			stopAppending(context.Cause(ctx))
		}
	})
	err := o.appendDrafts(appending)
	o.stop(err)
	stopAppending(err)
	cancel()
	helpers.Wait()
	return err
}

func (o *owner) appendDrafts(ctx context.Context) error {
	for ctx.Err() == nil {
		d := o.takeDraft()
		if d == nil {
			select {
			case <-o.work:
			case <-ctx.Done():
			}
			continue
		}
		o.appending.Store(new(time.Now()))
		if err := o.store.append(ctx, d.number, d.data); err != nil {
			return err
		}
		o.appending.Store(nil)
		o.mu.Lock()
		o.committed = d.number
		if c := o.commits[d.number]; c != nil {
			delete(o.commits, d.number)
			close(c.done)
		}
		o.mu.Unlock()
	}
	return context.Cause(ctx)
}

// stalled returns an error if the current append has outlasted the calls that waited for it.
func (o *owner) stalled() error {
	if since := o.appending.Load(); since != nil && time.Since(*since) > callTimeout {
		return errors.New("its stream does not accept writes")
	}
	return nil
}

func (o *owner) takeDraft() *draft {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.state.drafts) == 0 {
		return nil
	}
	d := o.state.drafts[0]
	o.state.draftBytes -= len(d.data)
	o.state.drafts[0] = nil
	o.state.drafts = o.state.drafts[1:]
	return d
}

// stop fails the calls that wait.
func (o *owner) stop(cause error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.fenced.Store(isFenced(cause))
	neverSent := o.state.lastRecord() + 1 - uint64(len(o.state.drafts))
	for number, c := range o.commits {
		switch {
		case errors.Is(cause, replog.ErrLeaderFull) && number < neverSent:
			// The leader's successor may store the record, so this must not match ErrFull.
			c.err = fmt.Errorf("%w: %v", ErrUnavailable, cause)
		case errors.Is(cause, ErrFull), errors.Is(cause, ErrTooLarge):
			c.err = cause
		case number >= neverSent:
			c.err = errNotOwner
		default:
			// Even a fenced owner may be in doubt: its record may have been written, and then trimmed.
			c.err = fmt.Errorf("%w: %w", ErrUnavailable, cause)
		}
		close(c.done)
	}
	for _, polls := range o.polls {
		polls.fail(errNotOwner)
	}
	o.state = nil
	o.commits = nil
	o.polls = nil
}

// change runs a command on the state, and returns the commit that its result depends on.
func (o *owner) change(command func(*state) error) (*commit, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.state == nil || o.phase == phaseClosed || !o.held() {
		return nil, errNotOwner
	}
	if o.state.draftBytes > 2*maxDraftBytes {
		return nil, ErrOverloaded
	}
	o.beginLocked()
	err := command(o.state)
	return o.pendingLocked(), err
}

// beginLocked starts a command at the present time.
func (o *owner) beginLocked() {
	o.state.hold = o.clock.JumpHold()
	o.state.pause = o.clock.Pause()
	o.state.begin(time.Now())
}

// pendingLocked returns the commit of everything that the state contains now.
func (o *owner) pendingLocked() *commit {
	number := o.state.lastRecord()
	if number == o.committed {
		return nil
	}
	if o.commits[number] == nil {
		o.commits[number] = &commit{done: make(chan struct{})}
		select {
		case o.work <- struct{}{}:
		default:
		}
	}
	return o.commits[number]
}

// do runs a command and waits until its result is durable.
func (o *owner) do(ctx context.Context, command func(*state) error) error {
	c, err := o.change(command)
	if err != nil {
		return err
	}
	return c.wait(ctx)
}

// execute serves a request.
func (o *owner) execute(ctx context.Context, r *request) (response, error) {
	var out response
	var err error
	switch r.Call {
	case callSend:
		out.Sent, err = o.send(ctx, r.Queue, r.Messages, r.Quota)
	case callReceive:
		out.Messages, err = o.receive(ctx, r.Queue, r.Receive)
	case callDelete, callChangeVisibility:
		out.Results, err = o.settle(ctx, r)
	case callSizes:
		_, err = o.change(func(s *state) error {
			out.Sizes = s.sizes()
			return nil
		})
	case callStats:
		err = o.do(ctx, func(s *state) error {
			if q := s.lookup(r.Queue); q != nil {
				out.Stats = s.stats(q)
			}
			return nil
		})
	default:
		err = o.do(ctx, func(s *state) error { return o.administer(s, r) })
	}
	return out, err
}

func (o *owner) administer(s *state, r *request) error {
	s.openDraft() // even without a change, only an append proves that no other owner has newer messages
	switch r.Call {
	case callConfigure:
		s.lookup(r.Queue)
	case callPurge:
		s.purgeQueue(r.Queue.key())
		s.forgetDuplicates(r.Queue)
	case callDrop:
		s.dropQueue(r.Queue.key())
	case callDropAccount:
		s.dropAccount(r.Queue.Account)
	default:
		return fmt.Errorf("unknown call %q", r.Call)
	}
	o.servePolls(r.Queue.key())
	return nil
}

// admit rejects a send that exceeds a limit. Other calls have no such limits, so consumers can always free space.
func admit(s *state, key queueKey, messages ...Outgoing) error {
	factor := int64(1)
	if slices.ContainsFunc(messages, func(m Outgoing) bool { return m.Continuation }) {
		factor = 2
	}
	used := s.usage[key.budget()]
	shared := s.usage[key.budget().shared()]
	items := shared.messages + int64(s.memos.len())
	deduplicated := slices.ContainsFunc(messages, func(m Outgoing) bool { return m.DedupID != "" })
	switch {
	case s.draftBytes > maxDraftBytes:
		return ErrOverloaded
	case deduplicated && items >= factor*crowdedLogItems && s.memos.countOf(key.account) >= fairMemos:
		return fmt.Errorf("%w: the account has too many recent deduplication IDs", ErrOverloaded)
	case used.messages >= factor*MaxAccountMessages, used.bytes >= factor*MaxAccountBytes:
		return ErrAccountFull
	case items >= factor*maxLogItems, shared.bytes >= factor*maxLogBytes:
		return fmt.Errorf("%w: the log that this account shares with others has reached its limit", ErrFull)
	}
	return nil
}

func (o *owner) send(ctx context.Context, q Queue, messages []Outgoing, quota *int64) ([]Sent, error) {
	var results []stored
	err := o.do(ctx, func(s *state) (err error) {
		if err := admit(s, q.key(), messages...); err != nil {
			return err
		}
		if quota != nil && s.exceeds(*quota, q.key(), messages) {
			return ErrQuota
		}
		results, err = s.send(q, messages)
		o.servePolls(q.key())
		return err
	})
	if err != nil {
		return nil, err
	}
	sent := make([]Sent, len(results))
	for i, r := range results {
		sent[i] = Sent{ID: o.tokens.messageID(q.Account, r.number), Sequence: r.number, Duplicate: r.duplicate}
	}
	return sent, nil
}

// settle deletes messages or changes their visibility.
func (o *owner) settle(ctx context.Context, r *request) ([]errorCode, error) {
	key := r.Queue.key()
	results := make([]errorCode, len(r.Changes))
	receipts := make([]receipt, len(r.Changes))
	for i, change := range r.Changes {
		var err error
		receipts[i], err = o.tokens.parseHandle(key, change.Receipt)
		results[i] = codeOf(err)
	}
	err := o.do(ctx, func(s *state) error {
		for i, change := range r.Changes {
			if results[i] != "" {
				continue
			}
			delete(o.working, receipts[i].number)
			s.openDraft() // a message that is unknown here may exist at a newer owner
			if r.Call == callDelete {
				results[i] = codeOf(s.delete(r.Queue, receipts[i]))
			} else {
				results[i] = codeOf(s.changeVisibility(r.Queue, receipts[i], change.Timeout))
			}
		}
		o.servePolls(key)
		return nil
	})
	return results, err
}

// inspect calls read with the state, unless the owner has stopped.
func (o *owner) inspect(read func(*state)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.state != nil {
		o.state.now = time.Now().UnixMilli()
		read(o.state)
	}
}
