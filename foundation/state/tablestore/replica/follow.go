package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/mulgadc/spinifex/foundation/state/replog"
)

// follower applies the records of other writers to a view.
type follower struct {
	replica *Replica
	view    *view
	// head is the last record read. It is ahead of the view while partial has the beginning of a batch.
	head    position
	partial []byte
}

func newFollower(r *Replica, v *view) *follower {
	return &follower{replica: r, view: v, head: v.applied}
}

// verify checks that the log has not ended before the view, or differently. If it is longer, consume checks.
func (f *follower) verify(ctx context.Context) error {
	source := f.replica.source
	for confirmed := false; ; confirmed = true {
		last, err := source.last(ctx)
		if check := f.replica.config.CheckEmpty; err == nil && last.Number == 0 && check != nil {
			err = check(ctx)
		}
		if err != nil || last.Number > f.head.Number || last.Hash == f.head.Hash {
			return err
		}
		if confirmed {
			return errForeignView
		}
		if err := source.confirmLeader(ctx); err != nil {
			return err
		}
	}
}

// catchUp applies all records up to the end of the log, reading trimmed or damaged ones from the archive.
func (f *follower) catchUp(ctx context.Context) error {
	for {
		gap := f.replayLog(ctx)
		if !errors.Is(gap, replog.ErrTrimmed) && !errors.Is(gap, errDamagedLog) {
			return gap
		}
		r := f.replica
		m, _, err := r.source.manifest(ctx)
		switch {
		case err != nil:
			return err
		case f.head.Number < m.Retired:
			return errOutrunView
		case f.head.Number >= m.Archived && errors.Is(gap, errDamagedLog):
			return gap
		case f.head.Number >= m.Archived:
			return fmt.Errorf("%w: %w, but not archived", errDamagedLog, gap)
		}
		err = eachRecord(ctx, r.config.Blobs, r.codec, m.segmentsAfter(f.head.Number), func(rec record) error {
			if rec.Number <= f.head.Number {
				return nil
			}
			return f.consume(ctx, rec)
		})
		if err != nil {
			return err
		}
	}
}

func (f *follower) replayLog(ctx context.Context) error {
	source := f.replica.source
	window := readAhead
	if source.local {
		window = 0
	}
	for entry, err := range replog.Replay(ctx, source.next, f.head.Number, window) {
		if err != nil {
			return err
		}
		rec, err := source.decode(entry.Data)
		if err != nil {
			return err
		}
		if err := f.consume(ctx, rec); err != nil {
			return err
		}
	}
	return nil
}

// consume takes the next record. After an error it can be called with the same record again.
func (f *follower) consume(ctx context.Context, rec record) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if rec.Number != f.head.Number+1 {
		return fmt.Errorf("%w: record %d follows record %d", errDamagedLog, rec.Number, f.head.Number)
	}
	if rec.previous != f.head.Hash {
		return errForeignView
	}
	if len(rec.manifest) > 0 {
		m, err := parseManifest(rec)
		if err != nil {
			return err
		}
		f.replica.setManifest(m)
	}
	ops := rec.payload
	if rec.flags&beginsBatch == 0 {
		ops = append(f.partial, ops...)
	}
	if rec.flags&endsBatch != 0 {
		if err := f.view.admitAndApply(ctx, ops, rec.position); err != nil {
			return err
		}
		f.replica.advanced(rec.position)
		ops = nil
	}
	f.head = rec.position
	f.partial = ops
	return nil
}

func (v *view) admitAndApply(ctx context.Context, ops []byte, at position) error {
	if len(ops) > 0 {
		if err := v.admit(ctx); err != nil {
			return err
		}
	}
	return v.apply(ops, at)
}

// fence catches up and appends an empty record, after which no earlier owner can append. If the record does not
// fit, the term begins without it, so that reads work. That is safe because every append names the record before it.
func (f *follower) fence(ctx context.Context) error {
	r := f.replica
	if err := checkEnd(ctx, r.config.Log); err != nil {
		if errors.Is(err, errLostEnd) {
			r.report(taskAppend, err)
		}
		return unavailable(err)
	}
	for trimmed := false; ; {
		if err := f.verify(ctx); err != nil {
			return err
		}
		if err := f.catchUp(ctx); err != nil {
			return err
		}
		after := f.head
		if after.Number == 0 {
			after.Time = r.config.Now().UnixMicro()
		}
		head, err := r.appendRecord(ctx, after, beginsBatch|endsBatch, nil, nil)
		switch {
		case err == nil:
			f.head = head
			r.advanced(head)
			return f.view.apply(nil, head)
		case errors.Is(err, replog.ErrFull) && !trimmed:
			trimmed = true
			r.releaseReserve(ctx)
		case errors.Is(err, replog.ErrFull) && after.Number > 0:
			r.report(taskAppend, outcome(err, false))
			return r.confirmEnd(ctx, after)
		case !errors.Is(err, replog.ErrLostRace):
			return outcome(err, false)
		}
	}
}

// confirmEnd proves without an append that no other owner has written after a position.
func (r *Replica) confirmEnd(ctx context.Context, at position) error {
	if err := r.source.confirmLeader(ctx); err != nil {
		return unavailable(err)
	}
	last, err := r.source.last(ctx)
	if err != nil {
		return unavailable(err)
	}
	if last.Hash != at.Hash {
		return unavailable(replog.ErrLostRace)
	}
	return nil
}

// probe checks that the blobs for a rebuild exist.
func (r *Replica) probe(ctx context.Context, m *manifest) error {
	for _, b := range m.needed() {
		if _, err := b.read(ctx, r.config.Blobs, 1); err != nil {
			return err
		}
	}
	return nil
}

// rebuild replaces the view with the latest checkpoint. It leaves the old files alone if blobs are missing, because
// they may then be the last copy.
func (r *Replica) rebuild(ctx context.Context) (*view, error) {
	m, end, err := r.source.manifest(ctx)
	if err != nil {
		return nil, err
	}
	if !r.source.local {
		if err := r.probe(ctx, m); err != nil {
			return nil, err
		}
	}
	if err := r.keepOrphanedView(end); err != nil {
		return nil, err
	}
	if err := r.removeView(); err != nil {
		return nil, err
	}
	v, err := r.openView()
	if err != nil {
		return nil, err
	}
	err = eachRecord(ctx, r.config.Blobs, r.codec, m.Parts, func(rec record) error {
		return v.admitAndApply(ctx, rec.payload, position{})
	})
	if err == nil {
		v.applied = m.Checkpoint
		v.complete = true
		err = v.flush()
	}
	if err != nil {
		v.abandon()
		return nil, errors.Join(err, r.removeView())
	}
	return v, nil
}

// keepOrphanedView renames a view whose log was lost and created again, because it may be the last copy of its rows.
// A restored log has the same beginning as its views.
func (r *Replica) keepOrphanedView(logEnd position) error {
	if old := r.closedAt; old.WrittenAt > 0 && old.Began != logEnd.Began {
		kept := fmt.Sprintf("%s.orphaned-%x", r.viewDir(), newSecret()[:4])
		if err := ignoreNotExist(r.fs.Rename(r.viewDir(), kept)); err != nil {
			return err
		}
		r.config.Logger.Warn("table log was replaced by a new one; keeping its view", "log", r.config.Name, "dir", kept)
	}
	r.closedAt = position{}
	return nil
}

// removeView syncs the removal, so that a crash cannot mix the files of two views.
func (r *Replica) removeView() error {
	if err := r.fs.RemoveAll(r.viewDir()); err != nil {
		return err
	}
	dir, err := r.fs.OpenDir(r.config.Dir)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
