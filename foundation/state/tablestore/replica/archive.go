package replica

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/replog"
	"github.com/mulgadc/spinifex/foundation/state/tablestore"
)

// archiver is the owner's goroutine that writes manifests. It stores a blob before the manifest that lists it, and
// trims or deletes only what a committed manifest no longer needs. So a deposed owner can only leave unlisted blobs,
// which the object store's sweep removes.
type archiver struct {
	replica  *Replica
	owner    *owner
	manifest manifest
	// trimmed is the manifest of the last trim.
	trimmed manifest
	// writing is the record of the checkpoint in progress, or 0.
	writing uint64
	// repair says that a record is lost, and unreadable is a blob that may be. Then only the view has all rows.
	repair     bool
	unreadable *blob
	// urgent says that what the checkpoint replaces should go early.
	urgent bool
	// unconfirmed has the blobs of manifests that may be in the log. A later commit proves that they are not.
	unconfirmed []blob

	// probedEnd is where the log ended at the last probe, and knownMissing is how many records it lacked.
	probedEnd, knownMissing uint64

	nextProbe, nextLogProbe, nextScrub time.Time
	// A failed checkpoint may have been expensive, so it has its own delay.
	nextCheckpoint time.Time
	checkpointErr  error
}

func (a *archiver) run(ctx context.Context) {
	a.nextProbe = time.Now().Add(2 * tick)
	a.nextScrub = time.Now().Add(a.replica.tuning.scrubEvery)
	for {
		err := a.step(ctx)
		if ctx.Err() != nil || isClosed(a.owner.stopped) {
			return
		}
		a.replica.report(taskArchive, err)
		a.owner.mu.Lock()
		a.owner.archiveErr = err
		a.owner.mu.Unlock()
		pause := followPause
		if err != nil || a.trimDue() {
			pause = fullPause
		}
		if retry.Sleep(ctx, pause) != nil {
			return
		}
		select {
		case <-a.owner.archive:
		case <-ctx.Done():
			return
		}
	}
}

// step does whatever is due. One failure does not stop the other work, which may free the space that was lacking.
func (a *archiver) step(ctx context.Context) error {
	oldKey := a.owner.session.position().KeyID != a.replica.config.Sealer.CurrentKeyID()
	if len(a.manifest.Pending) > 0 || len(a.unconfirmed) > 0 || oldKey {
		next := a.manifest
		next.Pending = nil
		if err := a.commit(ctx, next); err != nil {
			return errors.Join(err, a.trim(ctx))
		}
	}
	archiveErr := a.archive(ctx)
	a.probeLog(ctx)
	a.verifyBlobs(ctx)
	var retireErr error
	if a.retirementDue(archiveErr != nil || a.checkpointErr != nil) {
		retireErr = a.commit(ctx, a.manifest.retired())
	}
	if !a.checkpointDue() {
		a.checkpointErr = nil
	} else if began := time.Now(); !began.Before(a.nextCheckpoint) {
		if a.checkpointErr = a.checkpoint(ctx); a.checkpointErr != nil {
			a.nextCheckpoint = time.Now().Add(min(10*time.Since(began), time.Hour))
		}
	}
	trimErr := a.trim(ctx)
	for _, err := range []error{archiveErr, retireErr, a.checkpointErr} {
		if err != nil {
			return err
		}
	}
	return trimErr
}

// commit appends a manifest, and deletes the blobs that are no longer listed. If the append certainly failed, those
// are the new ones.
func (a *archiver) commit(ctx context.Context, next manifest) error {
	encoded, err := json.Marshal(next)
	if err != nil {
		return err
	}
	a.owner.mu.Lock()
	b, err := a.owner.join()
	if err == nil {
		b.manifest = encoded
	}
	a.owner.mu.Unlock()
	if err == nil {
		err = b.wait(context.WithoutCancel(ctx), true)
	}
	if errors.Is(err, tablestore.ErrUnknownOutcome) {
		a.unconfirmed = append(a.unconfirmed, a.unlisted(next.blobs())...)
		return err
	}
	candidates := next.blobs()
	if err == nil {
		candidates = slices.Concat(a.manifest.blobs(), a.unconfirmed)
		a.unconfirmed = nil
		a.manifest = next
		a.replica.setManifest(&next)
	}
	a.deleteUnlisted(ctx, candidates)
	return err
}

// unlisted returns the candidates that no manifest in the log can refer to.
func (a *archiver) unlisted(candidates []blob) []blob {
	listed := map[string]bool{}
	for _, b := range slices.Concat(a.manifest.blobs(), a.unconfirmed) {
		listed[b.Key] = true
	}
	return slices.DeleteFunc(slices.Clone(candidates), func(b blob) bool { return listed[b.Key] })
}

func (a *archiver) deleteUnlisted(ctx context.Context, candidates []blob) {
	ctx, cancel := context.WithTimeout(ctx, blobTimeout)
	defer cancel()
	for _, b := range a.unlisted(candidates) {
		if ctx.Err() == nil {
			_ = a.replica.config.Blobs.Delete(ctx, b.Key) // the sweep removes what is left
		}
	}
}

// blobBytes is the target size of a blob. It grows with their number, so that manifests stay small in comparison.
func (a *archiver) blobBytes() uint64 {
	count := uint64(len(a.manifest.Parts) + len(a.manifest.Segments))
	return a.replica.tuning.blobBytes * min(1+count/256, 8)
}

// archive moves a few segments from the log to the object store, if the log is long enough.
func (a *archiver) archive(ctx context.Context) error {
	if len(a.unconfirmed) > 0 {
		return nil // each attempt would keep another copy of the segment
	}
	const segmentsAtOnce = 4
	for range segmentsAtOnce {
		end := a.owner.session.position()
		if end.Offset < a.manifest.ArchivedOffset+a.replica.tuning.tailBytes+a.blobBytes() {
			return nil
		}
		data, last, err := a.readSegment(ctx, end.Number)
		if errors.Is(err, errDamagedLog) || errors.Is(err, replog.ErrTrimmed) {
			a.repair = a.repair || a.manifest.Archived >= a.manifest.Checkpoint.Number
		}
		if err != nil {
			return err
		}
		segment, err := putBlob(ctx, a.replica.config.Blobs, a.replica.config.Name, data)
		if err != nil {
			return err
		}
		segment.Last = last.Number
		next := a.manifest
		next.Segments = append(slices.Clip(next.Segments), segment)
		next.Archived = last.Number
		next.ArchivedOffset = last.Offset
		if err := a.commit(ctx, next); err != nil {
			return err
		}
		if err := a.trim(ctx); err != nil {
			return err
		}
	}
	return nil
}

// readSegment reads and verifies the oldest records that are not archived. A segment ends at a checkpoint, so that no
// record before the checkpoint outlives its retirement.
func (a *archiver) readSegment(ctx context.Context, end uint64) ([]byte, position, error) {
	data := make([]byte, 0, a.blobBytes()+uint64(a.replica.tuning.recordBytes))
	for entry, err := range replog.Replay(ctx, a.replica.source.next, a.manifest.Archived, readAhead/2) {
		if err != nil {
			return nil, position{}, err
		}
		rec, err := a.replica.codec.decode(entry.Data)
		if err != nil {
			return nil, position{}, err
		}
		data = appendBytes(data, entry.Data)
		boundary := rec.Number == end || rec.Number == a.writing || rec.Number == a.manifest.Checkpoint.Number
		if boundary || rec.Offset >= a.manifest.ArchivedOffset+a.blobBytes() {
			return data, rec.position, nil
		}
	}
	return nil, position{}, fmt.Errorf("record %d is not readable yet", end)
}

func (a *archiver) trimDue() bool {
	return a.trimmed.Archived < a.manifest.Archived || a.trimmed.Retired < a.manifest.Retired
}

func (a *archiver) trim(ctx context.Context) error {
	if !a.trimDue() {
		return nil
	}
	m, err := a.replica.trim(ctx, (*manifest).trimPoint)
	if errors.Is(err, kvsync.ErrRevisionMismatch) {
		return nil // a backup is copying the log
	}
	if err != nil {
		return err
	}
	a.trimmed = *m
	a.owner.mu.Lock()
	defer a.owner.mu.Unlock()
	a.owner.trimmedOffset = m.ArchivedOffset
	return nil
}

// releaseReserve drops all archived records. If that fails, so does the append that needed the room.
func (r *Replica) releaseReserve(ctx context.Context) {
	_, _ = r.trim(ctx, func(m *manifest) uint64 { return m.Archived })
}

// trim drops archived records. It trusts only the manifest in the log, which it returns.
func (r *Replica) trim(ctx context.Context, upTo func(*manifest) uint64) (*manifest, error) {
	m, _, err := r.source.manifest(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	if err := r.config.Log.Trim(ctx, upTo(m)+1); err != nil {
		return nil, fmt.Errorf("trim the log: %w", err)
	}
	return m, nil
}

// verifyBlobs requests a checkpoint if a rebuild would fail. It checks often that the blobs exist, and rarely reads
// them whole.
func (a *archiver) verifyBlobs(ctx context.Context) {
	r := a.replica
	now := time.Now()
	if b := a.unreadable; b != nil {
		if _, err := b.read(ctx, r.config.Blobs, b.Size); err != nil {
			return
		}
		a.unreadable = nil // the object store was only unavailable
		a.nextProbe = now
	}
	if now.Before(a.nextProbe) {
		return
	}
	a.nextProbe = now.Add(r.tuning.probeEvery)
	whole := !now.Before(a.nextScrub)
	if whole {
		a.nextScrub = now.Add(r.tuning.scrubEvery)
		a.verifyLog(ctx)
	}
	for _, b := range a.manifest.needed() {
		length := int64(1)
		if whole {
			length = b.Size
		}
		_, err := b.read(ctx, r.config.Blobs, length)
		if err != nil && retry.Sleep(ctx, tick) == nil {
			_, err = b.read(ctx, r.config.Blobs, length)
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			r.config.Logger.Warn("table store blob is unreadable; writing a checkpoint",
				"log", r.config.Name, "err", err)
			a.unreadable = &b
			return
		}
		_ = a.archive(ctx) // the next step reports a failure
	}
}
