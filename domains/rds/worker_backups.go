package rds

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/mulgadc/spinifex/domains/rds/supervisor"
	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	// archiveEvery, with a tick, keeps the latest restorable time within five seconds.
	archiveEvery = 3500 * time.Millisecond
	// retryPause gives an engine that died during a backup the time to be seen as down.
	retryPause = 3 * time.Second
)

// archiver is the loop that copies the primary's transaction log to the object store.
type archiver struct {
	*worker
	run     string
	shipped time.Time
}

func (a *archiver) ship(ctx context.Context, now *records.Snapshot, d *database) error {
	if d.Retention == 0 || !a.ready(d) || time.Since(a.shipped) < archiveEvery && dueSnapshot(now, d.ID) == nil {
		return nil
	}
	for {
		// The local copy may lack the last piece, whose key would then be written again.
		now, err := a.records.Read(ctx, a.account)
		if err != nil {
			return err
		}
		if d = records.Find[database](now, a.id); d == nil || d.Retention == 0 || !a.ready(d) {
			return nil
		}
		if a.run == "" {
			a.run = rand.Text()[:12]
		}
		done, err := a.shipPiece(ctx, d, openArchive(now, d.ID))
		if err != nil {
			a.run = ""
		}
		if done || err != nil {
			a.shipped = time.Now()
			return err
		}
	}
}

// ready reports whether the primary can be backed up: it serves, and has locked the clients out if it should.
func (w *worker) ready(d *database) bool {
	seen := w.sightings()[d.Primary]
	return d.Initialized && d.server(d.Primary) != nil && seen.Serving && seen.Writable &&
		(seen.Applied == d.Serial || !d.closed())
}

var errOvertaken = errors.New("the database was modified concurrently")

// shipPiece adds to an archive, or opens one, and reports whether that has caught up.
func (a *archiver) shipPiece(ctx context.Context, d *database, open *archive) (bool, error) {
	old := value(open)
	piece, stored, err := a.client.Piece(ctx, d.Primary, old.Cursor)
	gap := errors.Is(err, supervisor.ErrGap)
	if err == nil && piece.File != "" && open != nil {
		err = a.putBlob(ctx, old.Pieces.key(a.run, old.Pieces.Next), bytes.NewReader(stored))
	}
	if err != nil && !gap {
		return false, err
	}
	return gap || !piece.Through.IsZero(), a.edit(ctx, func(tx *records.Tx, current *database) error {
		still := value(openArchive(tx.Snapshot(a.account), a.id))
		if current.Primary != d.Primary || current.server(d.Primary) == nil || current.Retention == 0 ||
			still.ID != old.ID || still.Cursor != old.Cursor {
			return errOvertaken
		}
		if gap {
			endArchive(tx, current)
			current.note(nil, "backup",
				"The archived log has a gap; point-in-time restore is unavailable until the next snapshot")
			current.saveEvents(tx)
			return nil
		}
		next := records.Edit[archive](tx, a.account, old.ID)
		if next == nil {
			next = &archive{Head: newHead(a.account, time.Now())}
			next.Pieces.Archive = next.ID
		} else if piece.File != "" {
			next.Pieces.add(a.run)
		}
		if next.Of, next.Cursor = current.origin(), piece.Next; piece.Through.After(next.Latest) {
			next.Latest = piece.Through
		}
		tx.Put(next)
		return nil
	})
}

// takeSnapshot stores a backup for the oldest snapshot that lacks one. The record names the blob only once it is whole.
func (w *worker) takeSnapshot(ctx context.Context, now *records.Snapshot, d *database) error {
	due := dueSnapshot(now, d.ID)
	if due == nil || !w.ready(d) {
		return nil
	}
	log, key := openArchive(now, d.ID), objectstore.NewKey(blobPrefix+"backup/")
	backup, failure := w.client.Backup(ctx, d.Primary)
	if failure == nil {
		failure = w.putBlob(ctx, key, http.MaxBytesReader(nil, backup, 2*d.storageBytes()))
		_ = backup.Close()
	}
	taken := time.Now().UTC().Truncate(time.Millisecond).Add(time.Millisecond) // as exact as the API shows it
	if failure != nil {
		pause(ctx, retryPause, nil)
	} else if due.Automated {
		failure = w.awaitArchive(ctx, w.account, w.id, taken, snapshotTimeout)
	}
	return errors.Join(failure, w.edit(fault.Point(ctx, "rds.snapshot"), func(tx *records.Tx, current *database) error {
		s := records.Edit[snapshot](tx, w.account, due.ID)
		// After a failover the backup may have commits that the log, as it continues, does not.
		if s == nil || s.Status != creating || current.Primary != d.Primary ||
			s.Automated && value(openArchive(tx.Snapshot(w.account), w.id)).ID != value(log).ID {
			return nil
		}
		defer current.saveEvents(tx)
		if failure == nil {
			s.Status, s.Blob, s.Taken, s.Of = available, key, taken, current.origin()
			if s.Automated && log != nil {
				s.Archive, s.FirstPiece = log.ID, log.Pieces.Next
			}
			current.note(nil, "backup", "Finished the snapshot %s", s.Name)
		} else if s.Failures++; s.Failures >= attempts {
			current.failSnapshot(tx, s.ID, failure.Error())
			return nil
		}
		tx.Put(s)
		return nil
	}))
}

// awaitArchive waits until a database's open archive, if it has one, reaches a time.
func (s *Service) awaitArchive(ctx context.Context, account, id string, until time.Time, patience time.Duration) error {
	ctx, cancel := context.WithTimeoutCause(ctx, patience, errors.New("the transaction log is not being archived"))
	defer cancel()
	for wait := time.Duration(0); pause(ctx, wait, nil); wait = busyTick / 2 {
		if open := openArchive(s.records.Snapshot(account), id); open == nil || !open.Latest.Before(until) {
			return nil
		}
	}
	return context.Cause(ctx)
}

// plant sends the seed to the server that waits for it.
func (w *worker) plant(ctx context.Context, _ *records.Snapshot, d *database) error {
	target := d.Primary
	if d.Upgrade != nil {
		target = d.Upgrade.Server
	}
	if d.Seed == nil || d.Seed.Failures >= attempts || !w.sightings()[target].Empty || d.Seed.Blob == "" && !w.ready(d) {
		return nil
	}
	failure := w.client.Seed(ctx, target, d.Seed.Until, func(add supervisor.AddPart) error { return w.sendSeed(ctx, d, add) })
	pause(ctx, retryPause, nil) // also after a success, until the server is seen to have data
	lasting := errors.Is(failure, supervisor.ErrRejected) || errors.Is(failure, objectstore.ErrNotFound) ||
		errors.Is(failure, errDamaged)
	if failure == nil || !lasting && d.Upgrade == nil { // an upgrade keeps the clients out, so it does not try for ever
		return failure
	}
	return errors.Join(failure, w.edit(ctx, func(tx *records.Tx, d *database) error {
		if d.Seed != nil {
			d.Seed.Failures, d.Seed.Fault = d.Seed.Failures+1, failure.Error()
			d.save(tx)
		}
		return nil
	}))
}

func (w *worker) sendSeed(ctx context.Context, d *database, add supervisor.AddPart) error {
	if d.Seed.Blob == "" {
		dump, err := w.client.Dump(ctx, d.Primary)
		if err != nil {
			return err
		}
		return errors.Join(add(supervisor.PartDump, dump), dump.Close())
	}
	if err := w.getBlob(ctx, d.Seed.Blob, func(r io.Reader) error { return add(supervisor.PartBackup, r) }); err != nil {
		return err
	}
	ctx = fault.Point(ctx, "rds.restore")
	for _, key := range d.Seed.Log.keys() {
		var piece supervisor.Piece
		err := w.getBlob(ctx, key, func(r io.Reader) (err error) {
			var head bytes.Buffer
			if piece, err = supervisor.ReadPiece(bufio.NewReader(io.TeeReader(r, &head))); err != nil {
				return err
			}
			return add(supervisor.PartPiece, io.MultiReader(&head, r))
		})
		if err != nil || !d.Seed.Until.IsZero() && piece.Through.After(d.Seed.Until) {
			return err
		}
	}
	return nil
}
