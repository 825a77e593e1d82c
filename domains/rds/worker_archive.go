package rds

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/mulgadc/spinifex/domains/rds/supervisor"
	"github.com/mulgadc/spinifex/foundation/lifecycle/cadence"
	"github.com/mulgadc/spinifex/foundation/state/groupcommit"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// archiveInterval keeps the latest restorable time within five seconds.
const archiveInterval = 4 * time.Second

var errOvertaken = errors.New("the database was modified concurrently")

// archiver is the job that copies the primary's transaction log to the object store.
type archiver struct {
	worker *worker
	// run names the blobs that are written until the next failure; see pieces.
	run     string
	shipped time.Time
}

// canBackUp reports whether the primary serves, and has locked the clients out if it should.
func (d *database) canBackUp(seen observations) bool {
	primary := seen[d.Primary]
	if !d.Initialized || d.server(d.Primary) == nil || !primary.Serving || !primary.Writable {
		return false
	}
	return primary.Applied == d.Serial || !d.closed()
}

func (d *database) canArchive(seen observations) bool { return d.Retention > 0 && d.canBackUp(seen) }

func (a *archiver) archive(ctx context.Context, account *records.Snapshot, d *database) (time.Duration, error) {
	if !d.canArchive(a.worker.observations()) {
		return 0, nil
	}
	interval := archiveInterval
	if dueSnapshot(account, d.ID) != nil { // an automated snapshot waits for the archive to reach its end
		interval = d.heartbeatInterval(time.Now())
	}
	// All databases archive together, so their writes share commits and wake the watchers of the records only once.
	due := func() time.Duration { return time.Until(cadence.Next(a.shipped, interval)) }
	if wait := due(); !a.shipped.IsZero() && wait > 0 {
		return wait, nil
	}
	err := a.catchUp(ctx)
	a.shipped = time.Now()
	if err != nil {
		a.run = ""
	}
	return max(due(), time.Millisecond), err
}

// catchUp archives pieces until it reaches the end of the log.
func (a *archiver) catchUp(ctx context.Context) error {
	for {
		// The local copy may lack the last piece, whose key would then be written again.
		account, err := a.worker.records.Read(ctx, a.worker.account)
		if err != nil {
			return err
		}
		d := records.Find[database](account, a.worker.id)
		if d == nil || !d.canArchive(a.worker.observations()) {
			return nil
		}
		if a.run == "" {
			a.run = rand.Text()[:12]
		}
		done, err := a.shipPiece(ctx, d, value(openArchive(account, d.ID)))
		if done || err != nil {
			return err
		}
	}
}

// shipPiece adds a piece to the open archive, or opens one if that is zero. It reports whether the log has no more.
func (a *archiver) shipPiece(ctx context.Context, d *database, open archive) (bool, error) {
	piece, stored, err := a.worker.client(d.Primary).Piece(ctx, open.Cursor)
	gap := errors.Is(err, supervisor.ErrGap)
	if err != nil && !gap {
		return false, err
	}
	if piece.File != "" && open.ID != "" {
		secret, err := a.worker.backupSecret(ctx, d)
		if err != nil {
			return false, err
		}
		blob := open.Pieces.key(a.run, open.Pieces.Next)
		if err := a.worker.putBlob(ctx, secret, blob, bytes.NewReader(stored)); err != nil {
			return false, err
		}
	}
	record := func(tx *records.Tx, current *database) error {
		latest := value(openArchive(tx.Snapshot(a.worker.account), a.worker.id))
		samePrimary := current.Primary == d.Primary && current.server(d.Primary) != nil
		if !samePrimary || current.Retention == 0 || latest.ID != open.ID || latest.Cursor != open.Cursor {
			return errOvertaken
		}
		if gap {
			current.recordGap(tx)
		} else {
			current.recordPiece(tx, open.ID, a.run, piece)
		}
		return nil
	}
	if gap || open.ID == "" {
		err = a.worker.edit(ctx, record)
	} else {
		err = a.worker.advances.Do(ctx, a.worker.account, advance{database: a.worker.id, record: record})
	}
	return gap || !piece.Through.IsZero(), err
}

// advance moves a database's open archive on. record writes only that archive, or fails without a write.
type advance struct {
	database string
	record   func(*records.Tx, *database) error
}

// commitAdvances records the advances of an account's archives in one batch. Even idle databases advance theirs every
// few seconds, and a batch costs the store several syncs whatever its size.
func (l *leader) commitAdvances(ctx context.Context, account string, calls []*groupcommit.Call[advance]) (int, error) {
	ctx = kvstore.WithLeader(ctx, kvstore.LeaderOf(calls[0].Context()))
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	var n int
	err := l.write(ctx, account, func(tx *records.Tx) error {
		for n = 0; n < len(calls) && tx.Room() > 0; n++ {
			call := calls[n]
			_ = call.Run(func() error { // its error goes to its caller
				if d := records.Edit[database](tx, account, call.Item.database); d != nil {
					return call.Item.record(tx, d)
				}
				return nil
			})
		}
		return nil
	})
	return n, err
}

func (d *database) recordGap(tx *records.Tx) {
	endArchive(tx, d)
	d.note(nil, "backup", "The archived log has a gap; point-in-time restore is unavailable until the next snapshot")
	d.saveEvents(tx)
}

// recordPiece advances the archive with that ID, or opens one at the piece's end if there is none.
func (d *database) recordPiece(tx *records.Tx, id, run string, piece supervisor.Piece) {
	log := records.Edit[archive](tx, d.Account, id)
	if log == nil {
		log = &archive{Head: newHead(d.Account, time.Now())}
		log.Pieces.Archive = log.ID
	} else if piece.File != "" {
		log.Pieces.add(run)
	}
	log.Of = d.origin()
	log.Cursor = piece.Next
	if piece.Through.After(log.Latest) {
		log.Latest = piece.Through
	}
	tx.Put(log)
}

// awaitArchive waits until a database's open archive, if it has one, reaches a time.
func (s *Service) awaitArchive(ctx context.Context, account, id string, until time.Time, timeout time.Duration) error {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, errors.New("the transaction log is not being archived"))
	defer cancel()
	changed, stop := s.watchRecords()
	defer stop()
	for {
		if open := openArchive(s.records.Snapshot(account), id); open == nil || !open.Latest.Before(until) {
			return nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-changed:
		}
	}
}
