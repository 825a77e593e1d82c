package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/replog"
)

var errLostEnd = errors.New("the log has lost its last records: " +
	"restore a backup from before the loss, or give them up by stopping the node and running spinifex bucket salvage")

// checkEnd fails if an append would leave a gap. No view could be rebuilt past that, and no salvage could close it.
func checkEnd(ctx context.Context, log Log) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	lost, err := log.HasLostEnd(ctx)
	if err == nil && lost {
		return errLostEnd
	}
	return err
}

// lastInBlobs returns the last record that a rebuild does not read from the log.
func (m *manifest) lastInBlobs() uint64 { return max(m.Archived, m.Checkpoint.Number) }

// checkRecords reads the records that a rebuild would, up to number end. IsDamage matches the error for a lost one.
func (s logSource) checkRecords(ctx context.Context, m *manifest, end uint64) error {
	for entry, err := range replog.Replay(ctx, s.next, m.lastInBlobs(), 0) {
		if errors.Is(err, replog.ErrTrimmed) {
			return fmt.Errorf("%w: %w", errDamagedLog, err)
		}
		if err == nil {
			_, err = s.decode(entry.Data)
		}
		if err != nil || entry.Number >= end {
			return err
		}
	}
	return nil
}

func readExtent(ctx context.Context, log Log) (first, missing uint64, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return log.Extent(ctx)
}

// CheckRecords returns an error that IsDamage matches if a log has lost a record that a rebuild needs. It needs no
// sealing key, and only a few requests unless the log has a gap.
func CheckRecords(ctx context.Context, log Log) error {
	if err := checkEnd(ctx, log); errors.Is(err, errLostEnd) {
		return fmt.Errorf("%w: %w", errDamagedLog, err)
	} else if err != nil {
		return err
	}
	// The manifest is read afterwards, so that it accounts for every trim that this shows.
	first, missing, err := readExtent(ctx, log)
	if err != nil {
		return err
	}
	source := logSource{log: log, decode: parseRecord}
	m, end, err := source.manifest(ctx)
	if err != nil || missing == 0 && first <= m.lastInBlobs()+1 {
		return err
	}
	return source.checkRecords(ctx, m, end.Number)
}

// probeLog calls verifyLog if records have disappeared, as in a salvage. Until the next checkpoint no view can be
// rebuilt and no backup restored, so that cannot wait for the daily scrub. An idle log is probed only once.
func (a *archiver) probeLog(ctx context.Context) {
	end := a.owner.session.position().Number
	if end == a.probedEnd || time.Now().Before(a.nextLogProbe) {
		return
	}
	a.nextLogProbe = time.Now().Add(pollEvery)
	first, missing, err := readExtent(ctx, a.replica.config.Log)
	if err != nil {
		return // the appends report an unavailable log
	}
	suspect := missing != 0 && missing != a.knownMissing || first > a.manifest.lastInBlobs()+1
	if !suspect || a.verifyLog(ctx) {
		a.knownMissing, a.probedEnd = missing, end
	}
}

// verifyLog requests a checkpoint if a record that a rebuild would read from the log is damaged or missing. It returns
// false if it could not tell.
func (a *archiver) verifyLog(ctx context.Context) bool {
	r := a.replica
	err := r.source.checkRecords(ctx, &a.manifest, a.owner.session.position().Number)
	if IsDamage(err) && !a.repair {
		r.config.Logger.Warn("table log has lost a record; writing a checkpoint", "log", r.config.Name, "err", err)
		a.repair = true
	}
	return err == nil || IsDamage(err)
}
