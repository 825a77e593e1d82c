package natskv

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

const (
	// heartbeat is how often the server says that a watch without changes lives.
	heartbeat = 3 * time.Second
	// silence breaks a watch: so many times that long without a word, as a process counts that runs itself.
	silence = 3
	// abandoned is how long the server keeps the consumer of a watch that has ended: long enough
	// for the subscription to be known on another server, short enough that a client whose
	// connection flaps does not leave a crowd of them behind.
	abandoned = 2 * time.Second
	// watchBuffer is how many changes wait for a slow receiver outside of the client library. With fewer, the two wait
	// for each other more often.
	watchBuffer = 256
)

// Why a watch ends by itself.
var (
	errGap     = errors.New("natskv: watch lost messages")
	errSilence = errors.New("natskv: watch without heartbeats")
	errEnded   = errors.New("natskv: the watch receiver has stopped")
	// errUnheard is an account that may not answer flow control: the next watch does without.
	errUnheard = errors.New("natskv: the server is not receiving the watch's replies")
)

// Change is one event of [Store.Follow] or [Store.Trail].
type Change struct {
	Entry
	// Ready marks the end of the entries that existed when the watch began. No other field is set with it.
	Ready bool
	// Reserved is set for a write to a reserved key, which only Trail sends.
	Reserved bool
}

// Watch implements kvsync.Watcher. "" watches all keys.
func (s *Store) Watch(ctx context.Context, keyOrPrefix string) (<-chan kvsync.Update, error) {
	return watchAs(ctx, s, keyOrPrefix, watchOptions{}, func(c Change) (kvsync.Update, bool) {
		return kvsync.Update{Key: c.Key, Value: c.Value, Rev: c.Rev, Deleted: c.Deleted}, !c.Ready && !c.Reserved
	})
}

// Follow is like Watch, but includes each entry's time and marks the end of the initial entries with Change.Ready. The
// channel is closed when ctx ends or the watch fails. A failed watch is never resumed silently: call Follow again to
// receive the current entries.
func (s *Store) Follow(ctx context.Context, keyOrPrefix string) (<-chan Change, error) {
	opts := watchOptions{confirmReady: true}
	return watchAs(ctx, s, keyOrPrefix, opts, func(c Change) (Change, bool) { return c, !c.Reserved })
}

// Trail is like Follow for all keys, including reserved ones. Its revisions therefore reach the stream's last sequence,
// which lets the receiver tell whether it has caught up.
func (s *Store) Trail(ctx context.Context) (<-chan Change, error) {
	return watchAs(ctx, s, "", watchOptions{confirmReady: true}, func(c Change) (Change, bool) { return c, true })
}

// watchOptions are the variants of a watch.
type watchOptions struct {
	// confirmReady holds Change.Ready back until the watch has reached the leader's newest message. Counting
	// messages is not enough: an entry that is moved or rewritten before its turn arrives after the others.
	confirmReady bool
	// headersOnly leaves the values out.
	headersOnly bool
	// from is the revision to begin at, 0 for all current entries.
	from uint64
}

// watchAs starts a watch that sends what convert makes of each change, and wants sent.
func watchAs[T any](
	ctx context.Context, s *Store, keyOrPrefix string, opts watchOptions, convert func(Change) (T, bool),
) (<-chan T, error) {
	wctx, cancel := context.WithCancelCause(ctx)
	out := make(chan T, watchBuffer)
	w, err := s.startWatch(wctx, keyOrPrefix, opts, func(c Change) bool {
		v, wanted := convert(c)
		if !wanted {
			return true
		}
		select {
		case out <- v: // as nearly always, for a fraction of what the choice below costs
			return true
		default:
		}
		select {
		case out <- v:
			return true
		case <-wctx.Done():
			return false
		}
	})
	if err != nil {
		cancel(nil)
		return nil, err
	}
	go func() {
		defer close(out)
		w.run(wctx, cancel)
	}()
	return out, nil
}

// watch is a running push consumer. What it pushes is taken in by the subscription's own goroutine. Flow control
// bounds what waits there by the bytes that the server sends ahead, 32 MiB at most.
type watch struct {
	s      *Store
	exact  string            // the key, when one key is watched
	send   func(Change) bool // false ends the watch
	status chan nats.Status
	broken chan error // has room for the first reason why the watch cannot go on
	// newest asks the leader for the revision of the last message that matches; nil unless Ready is confirmed.
	newest func() (uint64, error)

	// created identifies the stream.
	created time.Time
	// config is that of the first consumer. firstTerm is closed by the first election after its creation.
	config    jetstream.ConsumerConfig
	firstTerm <-chan struct{}

	ahead ahead

	mu sync.Mutex // held while a message is taken in
	// Everything below is protected by mu.
	sub      *nats.Subscription
	movedAt  uint64 // the revision after which the current consumer continues an earlier one
	over     bool
	ready    bool
	pending  uint64 // entries that existed at the start
	readyAt  uint64 // the revision at which the watch is ready, 0 until the leader was asked
	skipped  bool   // a sequence up to readyAt was skipped since that query
	repeats  int    // how often the query was repeated for that reason
	consumer uint64 // the last sequence of the consumer that was received
	taken    uint64 // how many messages were taken in
	heard    uint64 // how many they were when silent last looked
	quiet    int    // how often it has found no more since
	idle     bool   // the last message was a heartbeat of a server that had nothing to send
	// stalled is the request of flow control that the server waited for when it had been answered.
	stalled      string
	stalledSince time.Time
	repeatUntil  time.Time // zero before the first query for readyAt
}

// deliveries ends the subjects that watches deliver to, and tells them from those of answers: a client in a NATS account
// of its own imports them.
const deliveries = ".watch"

// DeliverSubject matches the subjects that watches deliver to.
const DeliverSubject = "_INBOX.*" + deliveries

// WatchConfig returns the consumer configuration for a watch on the subjects that match filter.
func WatchConfig(deliver, filter string) jetstream.ConsumerConfig {
	return jetstream.ConsumerConfig{
		DeliverSubject:    deliver,
		DeliverPolicy:     jetstream.DeliverLastPerSubjectPolicy,
		AckPolicy:         jetstream.AckNonePolicy,
		FilterSubject:     filter,
		IdleHeartbeat:     heartbeat,
		InactiveThreshold: abandoned,
		MemoryStorage:     true,
		Replicas:          1,
	}
}

// startWatch creates the consumer. The status listener comes first, so that no disconnection is missed.
func (s *Store) startWatch(
	ctx context.Context, keyOrPrefix string, opts watchOptions, send func(Change) bool,
) (*watch, error) {
	filter, err := s.filter(keyOrPrefix)
	if err != nil {
		return nil, err
	}
	if err := s.ready(ctx, "watch", keyOrPrefix); err != nil {
		return nil, err
	}
	w := &watch{s: s, exact: keyOrPrefix, send: send, broken: make(chan error, 1)}
	if opts.confirmReady {
		w.newest = func() (uint64, error) { return s.newestRev(ctx, filter) }
	}
	w.ahead.begin(time.Now(), s.seen.mark())
	w.status = s.conn.StatusChanged(nats.RECONNECTING, nats.DISCONNECTED, nats.CLOSED)
	w.config = WatchConfig("", filter)
	w.config.HeadersOnly = opts.headersOnly
	w.config.FlowControl = !s.unheard.Swap(false)
	if opts.from > 0 {
		w.config.DeliverPolicy, w.config.OptStartSeq = jetstream.DeliverByStartSequencePolicy, opts.from
	}
	w.firstTerm, err = w.subscribe(ctx, w.config, func(info *jetstream.ConsumerInfo) error {
		w.created = s.seen.seen().Created
		w.pending = info.NumPending + info.Delivered.Consumer
		if w.pending == 0 {
			// The first change always finds room, but a scan ends with it.
			w.ready = true
			if !send(Change{Ready: true}) {
				w.over = true
				w.breaks(errEnded)
			}
		}
		return nil
	})
	if err != nil {
		w.leave()
		return nil, s.opError("watch", keyOrPrefix, err, false)
	}
	return w, nil
}

// leave gives the subscription up. The server drops the consumer when nobody is subscribed any more.
func (w *watch) leave() {
	_ = w.sub.Unsubscribe() // nil is an error too
	w.s.conn.RemoveStatusListener(w.status)
}

// run returns when ctx has ended or the watch has broken; nothing is sent after that.
func (w *watch) run(ctx context.Context, cancel context.CancelCauseFunc) {
	tick := time.NewTicker(heartbeat)
	defer tick.Stop()
	go w.lookAhead(ctx)
	var moving sync.WaitGroup
	moving.Go(func() { w.followLeader(ctx) })
	var err error
	for err == nil {
		select {
		case <-ctx.Done():
			err = context.Cause(ctx)
		case err = <-w.broken:
		// A consumer in memory does not survive its server, and what was pushed into a broken
		// connection is lost: the watch ends with the connection.
		case <-w.status:
			err = nats.ErrDisconnected
		case <-tick.C:
			err = w.silent()
		}
	}
	cancel(err) // who takes a message in stops waiting for the receiver
	moving.Wait()
	w.leave()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.over = true
}

// silent is an error when the server has not been heard for too long. While a receiver lets a message wait, it is
// the server's turn to wait.
func (w *watch) silent() error {
	if !w.mu.TryLock() {
		return nil
	}
	defer w.mu.Unlock()
	if w.taken != w.heard {
		w.heard, w.quiet = w.taken, 0
		return nil
	}
	if w.quiet++; w.quiet >= silence {
		return errSilence
	}
	return nil
}

// take takes in one message.
func (w *watch) take(msg *nats.Msg) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.over || msg.Sub != w.sub {
		return
	}
	var err error
	if len(msg.Data) == 0 && msg.Header.Get("Status") != "" {
		err = w.control(msg)
	} else {
		err = w.entry(msg)
	}
	w.taken++
	if err != nil {
		w.over = true
		w.breaks(err)
	}
}

// breaks has run end the watch. It never blocks: run may be ending, and only the first reason counts.
func (w *watch) breaks(err error) {
	select {
	case w.broken <- err:
	default:
	}
}

// entry sends the entry that a message has.
func (w *watch) entry(msg *nats.Msg) error {
	place, err := placeOf(msg.Reply)
	if err != nil {
		return err
	}
	if place.consumer != w.consumer+1 {
		return fmt.Errorf("%w: message %d follows %d", errGap, place.consumer, w.consumer)
	}
	w.consumer++
	w.idle = false
	if place.stream <= w.movedAt { // the previous consumer has delivered it
		return nil
	}
	e := Entry{
		Key: msg.Subject[len(w.s.subjects):], Value: msg.Data, Rev: place.stream,
		Created: time.Unix(0, int64(place.written)),
	}
	e.readHeader(msg.Header)
	if !w.ready {
		next := w.ahead.position() + 1
		w.skipped = w.skipped || next < e.Rev && next <= w.readyAt
	}
	if err := w.passed(e.Rev, e.Rev); err != nil {
		return err
	}
	w.s.seen.saw(e.Rev)
	w.s.lists.saw(e.Key, e.Rev)
	if w.ready || w.pending <= rememberedKeys { // of more only the last would be kept
		w.s.revs.pushed(e.Key, known{rev: e.Rev, deleted: e.Deleted})
	}
	if !w.sendEntry(e) {
		return errEnded
	}
	if place.pending == 0 || w.consumer >= w.pending || w.readyAt != 0 {
		return w.through()
	}
	return nil
}

func (w *watch) sendEntry(e Entry) bool {
	return w.send(Change{Entry: e, Reserved: Reserved(e.Key) && e.Key != w.exact})
}

// passed sends the delete markers that the watch has come past and that have gone from the stream: all that were kept up
// to a revision, but for the one that comes itself.
func (w *watch) passed(rev, comes uint64) error {
	for _, marker := range w.ahead.pass(rev) {
		if marker.Rev != comes && !w.sendEntry(marker) {
			return errEnded
		}
	}
	return nil
}

// These bound how often and how long Change.Ready is postponed for skipped sequences. A watch that lags, or has a
// filter in a busy bucket, might otherwise never be ready. A frequently overwritten key may then arrive after it.
const (
	maxReadyRepeats = 8
	readyRepeatTime = time.Second
)

// through says, once, that all that existed at the start was sent.
func (w *watch) through() error {
	if w.ready {
		return nil
	}
	if w.skipped && w.ahead.position() >= w.readyAt && w.repeats < maxReadyRepeats && time.Now().Before(w.repeatUntil) {
		w.readyAt = 0 // the write that replaced the skipped one can be later
		w.repeats++
	}
	if w.newest != nil && w.readyAt == 0 {
		var err error
		if w.readyAt, err = w.newest(); err != nil {
			return err
		}
		w.skipped = false
		if w.repeatUntil.IsZero() {
			w.repeatUntil = time.Now().Add(readyRepeatTime)
		}
	}
	if w.ahead.position() < w.readyAt {
		return nil
	}
	w.ready = true
	if !w.send(Change{Ready: true}) {
		return errEnded
	}
	return nil
}

// control takes in a heartbeat or a request of flow control, which is answered when all before it was received.
func (w *watch) control(msg *nats.Msg) error {
	if msg.Reply != "" {
		return w.s.conn.Publish(msg.Reply, nil)
	}
	last, err := strconv.ParseUint(msg.Header.Get("Nats-Last-Consumer"), 10, 64)
	if err == nil && last > w.consumer {
		return fmt.Errorf("%w: %d of %d received", errGap, w.consumer, last)
	}
	if at, err := strconv.ParseUint(msg.Header.Get("Nats-Last-Stream"), 10, 64); err == nil { // nothing is left up to there
		if err := w.passed(at, 0); err != nil {
			return err
		}
	}
	if waits := msg.Header.Get("Nats-Consumer-Stalled"); waits != "" {
		return w.stall(waits)
	}
	// The last of what existed at the start may have gone before it was sent. One heartbeat may also come when the
	// server has just been told to go on; not two in a row.
	if w.idle {
		w.readyAt = 0 // that message may have expired too
		return w.through()
	}
	w.idle = true
	return nil
}

// stall answers once more what the server still waits for. One that does not go on then does not hear it.
func (w *watch) stall(waits string) error {
	switch queued, _, err := w.sub.Pending(); {
	case err != nil:
		return err
	case queued > 1: // this one, and others that may have been sent before it was answered
	case waits != w.stalled:
		w.stalled, w.stalledSince = waits, time.Now()
	case time.Since(w.stalledSince) >= 2*heartbeat:
		w.s.unheard.Store(true)
		return errUnheard
	}
	return w.s.conn.Publish(waits, nil)
}
