package queuelog

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	maintainInterval = time.Second
	// sweepLimit is how many expired messages one command deletes.
	sweepLimit = 10_000
	// recordCost is what a record counts beside its bytes. Small records replay slowly, so they are merged.
	recordCost = 512
	// garbageSlack is how far a log may exceed twice its live size before old messages are copied forward.
	garbageSlack = 4 << 20
	// recordSlack is the same in records, because a takeover reads them one by one. Only records that are older
	// than agingTime are copied for it: the messages in newer ones are likely to be deleted without a copy.
	recordSlack = 256
	agingTime   = 10 * time.Second
	// passBytes bounds the live records of one cleaning pass, and so the extra disk space that cleaning needs.
	passBytes = 4 << 20
)

// firstLive returns the number of the oldest record that is still needed. The last record always stays.
func (s *state) firstLive() uint64 {
	i := slices.IndexFunc(s.records, func(use recordUse) bool { return use.live > 0 })
	if i < 0 {
		return s.lastRecord()
	}
	return s.firstRecord + uint64(i)
}

// withMargin makes a cleaning pass remove more than the excess, because its copies add a record again. Otherwise an
// idle log of small live records would copy one of them in every pass.
func withMargin(excess, margin int64) int64 {
	if excess <= 0 {
		return 0
	}
	return excess + margin
}

// recordsToClean returns the oldest records with live content: up to number last if the log has too much garbage, up
// to number aged if it has too many records, and up to number replaced, the last under a replaced sealing key.
func (s *state) recordsToClean(last, aged, replaced uint64) (numbers []uint64) {
	count := int64(len(s.records))
	excess := withMargin(s.logBytes+recordCost*count-2*s.liveBytes-garbageSlack, garbageSlack/16)
	excessRecords := withMargin(count-2*s.liveBytes/recordCost-recordSlack, recordSlack/2)
	required := max(replaced, min(aged, s.firstRecord+uint64(excessRecords)-1))
	budget := int64(passBytes)
	for number := s.firstRecord; number < last && (excess > 0 || number <= required) && budget > 0; number++ {
		use := s.use(number)
		cost := int64(use.bytes) + recordCost
		excess -= cost
		if use.live > 0 {
			numbers = append(numbers, number)
			budget -= cost
		}
	}
	return numbers
}

// maintain expires messages and shrinks the log until ctx ends. A pass with nothing to do does no I/O.
func (o *owner) maintain(ctx context.Context) {
	failing := false
	var aged, aging uint64 // the last records at the previous two marks
	var marked time.Time
	for again := false; again || retry.Sleep(ctx, maintainInterval) == nil; {
		if time.Since(marked) >= agingTime {
			aged, marked = aging, time.Now()
			o.inspect(func(*state) { aging = o.committed })
		}
		var err error
		again, err = o.maintainOnce(ctx, aged)
		// A backup blocks trimming with ErrConflict. The owner's loop reports failed appends.
		expected := errors.Is(err, kvstore.ErrConflict) || errors.Is(err, errNotOwner) || errors.Is(err, ErrOverloaded)
		if err != nil && !expected && !failing && ctx.Err() == nil {
			o.logger.Warn("cannot shrink the queue log; retrying", "error", err)
		}
		failing = err != nil
		again = again && !failing
	}
}

// maintainOnce reports whether more work may be waiting.
func (o *owner) maintainOnce(ctx context.Context, aged uint64) (again bool, err error) {
	var first, before, replaced uint64
	// The deletes and copies that make a record obsolete are durable when do returns.
	err = o.do(ctx, func(s *state) error {
		logBytes := s.logBytes
		again = s.sweep(sweepLimit)
		if s.logBytes != logBytes {
			for key := range o.polls {
				o.servePolls(key) // an expired message may have blocked its group
			}
		}
		// A work item that has expired or was purged may never be settled.
		maps.DeleteFunc(o.working, func(number uint64, _ struct{}) bool { return !s.messages.get(number).exists() })
		first = s.firstRecord
		replaced = o.store.lastReplaced(first)
		if replaced == s.lastRecord() {
			s.openDraft() // the last record cannot be trimmed
		}
		before = s.firstLive()
		for record := range o.reading {
			before = min(before, record)
		}
		return nil
	})
	if err != nil {
		return false, err
	}
	if before > first {
		if err := o.store.trim(ctx, before); err != nil {
			return false, err
		}
	}
	var numbers []uint64
	o.inspect(func(s *state) {
		if before > first {
			s.dropRecords(before)
		}
		numbers = s.recordsToClean(o.committed, aged, replaced)
	})
	if len(numbers) == 0 {
		return again, nil
	}
	// If a slow receive holds the trim back, copying more immediately would only grow the log.
	return again || numbers[0] == before, o.copyForward(ctx, numbers)
}

func (o *owner) copyForward(ctx context.Context, numbers []uint64) error {
	var last *commit
	for record, err := range readAll(ctx, slices.Values(numbers), o.store.fetch) {
		if err == nil {
			last, err = o.change(func(s *state) error { return s.copyForward(record.number, record.data) })
		}
		if err != nil {
			return err
		}
	}
	return last.wait(ctx)
}
