package engine

import (
	"context"
	"fmt"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/tablestore/replica"
)

// LogStatus describes this node's replica of a log.
type LogStatus struct {
	// Index is the number of the log, and Name is that number after the store's name, as in "dynamodb-2".
	Index   int
	Name    string
	Replica replica.Status
}

// Status describes the logs that are known to exist, and not known to be lost.
func (e *Engine) Status() []LogStatus {
	var all []LogStatus
	for i, s := range e.logs {
		if !s.log.Exists() || s.lost.Load() {
			continue
		}
		status := replica.Status{State: replica.Starting}
		if r := s.replica.Load(); r != nil {
			status = r.Status()
		}
		all = append(all, LogStatus{Index: i, Name: e.nameOf(s.log), Replica: status})
	}
	return all
}

// Probe checks that a log from Status has an owner that responds.
func (e *Engine) Probe(ctx context.Context, index int) error {
	s := e.logs[index]
	if failure := s.log.Failure(); failure != nil || s.term.Load() != nil {
		return failure
	}
	if err := s.locator.query(ctx); err != nil {
		return fmt.Errorf("no owner responds: %w", err)
	}
	return nil
}

// ListBlobs calls keep with the key of every checkpoint and archive segment that a log needs. It needs no owner.
func (e *Engine) ListBlobs(ctx context.Context, index int, keep func(key string)) error {
	return e.readLog(ctx, e.logs[index], func(log *kvstore.Log) error { return replica.ListBlobs(ctx, log, keep) })
}

// CheckRecords returns an error that replica.IsDamage matches if a log could not be restored from a backup, because it
// has lost a record. It needs no owner.
func (e *Engine) CheckRecords(ctx context.Context, index int) error {
	return e.readLog(ctx, e.logs[index], func(log *kvstore.Log) error { return replica.CheckRecords(ctx, log) })
}

// UnderOtherKeys returns the names of the logs that have data under another sealing key than key, each with a number
// that rises while its owner re-encrypts the data.
func (e *Engine) UnderOtherKeys(ctx context.Context, key string) (map[string]uint64, error) {
	logs := map[string]uint64{}
	for _, s := range e.logs {
		err := e.readLog(ctx, s, func(log *kvstore.Log) error {
			behind, progress, err := replica.UnderOtherKeys(ctx, log, key)
			if behind {
				logs[e.nameOf(s.log)] = progress
			}
			return err
		})
		if err != nil {
			return logs, err
		}
	}
	return logs, nil
}

// readLog calls read if the log exists. It fails for a lost log, which would seem to need no blobs and no keys.
func (e *Engine) readLog(ctx context.Context, s *slot, read func(*kvstore.Log) error) error {
	if err := e.resolve(ctx, s); err != nil || !s.log.Exists() {
		return err
	}
	log, err := e.streams.Open(ctx, s.log.ID, "reader")
	if err == nil {
		defer log.Close()
		err = read(log)
	}
	if _, lossErr := e.checkLoss(ctx, s); lossErr != nil {
		err = lossErr
	}
	if err != nil {
		return fmt.Errorf("read table log %s: %w", e.nameOf(s.log), err)
	}
	return nil
}
