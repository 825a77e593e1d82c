package streamconsumer

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
)

const (
	longPoll = 20 * time.Second
	// A read asks for pageSize records and takes pageBytes from the budget, or for smallPageSize without a budget.
	pageSize      = 1000
	pageBytes     = 2 << 20
	smallPageSize = 10

	minPause      = 250 * time.Millisecond
	maxPollPause  = 10 * time.Second
	maxRetryPause = 30 * time.Second
)

var errBehind = errors.New("the stream did not return the records that it has announced")

// Consumer reads one shard. Set all exported fields, and call Run once.
type Consumer struct {
	Settings Settings
	Source   Source
	Target   Target
	Memory   Memory
	// Clock decides when a tumbling window is over. It may be nil.
	Clock *cloudtime.Clock
	// Progress receives each new checkpoint, one at a time. It must not block.
	Progress func(Checkpoint)

	// mu guards checkpoint while several lanes run.
	mu         sync.Mutex
	checkpoint Checkpoint

	// pending are the wanted records up to position that no round has taken yet. They are sent at dueAt at the latest.
	pending  []Record
	position uint64
	dueAt    time.Time
}

// Run consumes until ctx ends, and then waits for the calls of the target that are running. These get the context
// work, which may outlive ctx.
func (c *Consumer) Run(ctx, work context.Context, from Checkpoint) {
	c.checkpoint = from
	c.position = from.After
	defer func() { c.Memory.Add(-sizeOf(c.pending)) }()
	var pause time.Duration
	for ctx.Err() == nil {
		timeout := c.pollTimeout()
		if pause > 0 {
			timeout = 0 // the target learns of a recovery without a long poll's delay
		}
		state, err := c.poll(ctx, timeout)
		if ctx.Err() != nil {
			return
		}
		c.Target.Polled(err)
		if !c.runRound(ctx, work, c.ready(state)) {
			return
		}
		if c.windowIsOver(state) && !c.closeWindow(ctx, work, false) {
			return
		}
		if err == nil && !state.ended {
			pause = 0
			continue
		}
		pause = retry.Backoff{Min: minPause, Max: maxPollPause}.Next(pause)
		_ = retry.Sleep(ctx, pause)
	}
}

// pollState is the zero value after a failed poll.
type pollState struct {
	// behind means that more records can be read immediately, and ended that there will never be more.
	behind, ended bool
	// completeAt is a time before which all records have been read, or zero.
	completeAt  time.Time
	lowOnMemory bool
}

// poll waits for records, and adds one page of them to pending.
func (c *Consumer) poll(ctx context.Context, timeout time.Duration) (pollState, error) {
	started := c.Clock.Now()
	bounds, err := c.Source.Wait(ctx, c.position, timeout)
	if err != nil {
		return pollState{}, err
	}
	if c.position < bounds.Trimmed {
		c.Target.Missed()
		c.position = bounds.Trimmed
	}
	var state pollState
	if c.position < bounds.Last {
		limit := pageSize
		if c.Memory.TryTake(pageBytes) {
			defer c.Memory.Add(-pageBytes)
		} else {
			limit = smallPageSize
			state.lowOnMemory = true
		}
		if err := c.read(ctx, limit); err != nil {
			return pollState{}, err
		}
	}
	state.behind = c.position < bounds.Last
	if !state.behind {
		state.ended = bounds.Closed
		state.completeAt = started
	}
	return state, nil
}

func (c *Consumer) pollTimeout() time.Duration {
	timeout := longPoll
	if len(c.pending) > 0 {
		timeout = time.Until(c.dueAt)
	} else if w := c.checkpoint.Window; w != nil {
		timeout = w.End.Add(windowGrace).Sub(c.Clock.Now())
	}
	return min(max(timeout, 0), longPoll)
}

func (c *Consumer) read(ctx context.Context, limit int) error {
	records, err := c.Source.Read(ctx, c.position, limit)
	if err != nil {
		return err
	}
	if len(records) == 0 {
		return errBehind
	}
	c.position = records[len(records)-1].Sequence
	records = c.Target.Filter(slices.DeleteFunc(records, c.checkpoint.covers))
	if len(c.pending) == 0 {
		c.dueAt = time.Now().Add(c.Settings.BatchWindow)
	}
	c.pending = append(c.pending, records...)
	c.Memory.Add(sizeOf(records))
	return nil
}

// ready returns how many of the pending records to send now.
func (c *Consumer) ready(state pollState) int {
	dueAt := c.dueAt
	if state.behind {
		dueAt = dueAt.Add(time.Second) // a backlog fills batches even without a window
	}
	count := len(c.pending)
	if state.ended || state.lowOnMemory || !time.Now().Before(dueAt) || sizeOf(c.pending) >= c.Settings.BatchBytes {
		return count
	}
	return count - count%(c.Settings.BatchSize*c.Settings.Lanes)
}

// runRound processes the first count pending records. It returns false if the consumer was stopped first.
func (c *Consumer) runRound(ctx, work context.Context, count int) bool {
	if count > 0 {
		records := c.pending[:count]
		c.runLanes(ctx, work, records)
		if ctx.Err() != nil {
			return false
		}
		c.Memory.Add(-sizeOf(records))
		c.pending = append([]Record(nil), c.pending[count:]...)
		c.dueAt = time.Now().Add(c.Settings.BatchWindow)
		c.advance(records[count-1].Sequence)
	}
	if len(c.pending) == 0 {
		c.advance(c.position)
	}
	return true
}

func (c *Consumer) runLanes(ctx, work context.Context, records []Record) {
	if c.Settings.TumblingWindow > 0 {
		c.runWindows(ctx, work, records)
		return
	}
	if !c.closeWindow(ctx, work, true) { // earlier settings may have left one open
		return
	}
	count := c.Settings.Lanes
	if count > 1 && len(c.checkpoint.Lanes) > 0 {
		count = len(c.checkpoint.Lanes) // an interrupted round finishes with its own division of the keys
	}
	divided := make([][]Record, count)
	for _, r := range records {
		i := r.lane(count)
		divided[i] = append(divided[i], r)
	}
	var running sync.WaitGroup
	for i, records := range divided {
		l := lane{consumer: c, index: i, count: count}
		running.Go(func() { l.run(ctx, work, records) })
	}
	running.Wait()
}

// advance records that everything up to a sequence number is done.
func (c *Consumer) advance(sequence uint64) {
	if sequence <= c.checkpoint.After {
		return
	}
	c.checkpoint.After = sequence
	if lanes := c.checkpoint.Lanes; len(lanes) > 0 && slices.Max(lanes) <= sequence {
		c.checkpoint.Lanes = nil
	}
	// A state that is too large to store is built again if the consumer stops before it has closed the window.
	if c.stateSize() <= maxStateBytes {
		c.Progress(c.checkpoint)
	}
}

func sizeOf(records []Record) (bytes int) {
	for _, r := range records {
		bytes += len(r.Data)
	}
	return bytes
}
