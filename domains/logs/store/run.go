package store

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/mulgadc/spinifex/foundation/state/btree"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	// MaxActiveRuns is how many queries an account can have scheduled or running.
	MaxActiveRuns = 30
	// RunSilence is the time without a heartbeat after which a run has failed.
	RunSilence = 20 * time.Second

	// An account keeps its newest runs, up to keptRuns and keptResultBytes, for runRetention. A run that has ended
	// within runGrace is always kept, so that its client can fetch the result.
	runRetention    = 7 * 24 * time.Hour
	runGrace        = 2 * time.Minute
	keptRuns        = 1000
	keptResultBytes = 256 << 20

	runRows       = "r/"
	heartbeatRows = "u/"
)

// The statuses of a run, as AWS names them.
const (
	RunScheduled = "Scheduled"
	RunRunning   = "Running"
	RunComplete  = "Complete"
	RunFailed    = "Failed"
	RunCancelled = "Cancelled"
	RunTimeout   = "Timeout"
)

// Errors after which no run has changed.
var (
	ErrNoRun       = errors.New("no such query")
	ErrRunEnded    = errors.New("the query has already ended")
	ErrTooManyRuns = errors.New("too many concurrent queries")
)

// Run is one execution of a Logs Insights query.
type Run struct {
	Account string   `json:"account"`
	ID      string   `json:"id"`
	Groups  []string `json:"groups"`
	Text    string   `json:"text"`
	Caller  string   `json:"caller"`
	Status  string   `json:"status"`
	Created int64    `json:"created"`
	Ended   int64    `json:"ended,omitzero"`
	// From and To are the inclusive time range. To is 0 in the runs of earlier releases.
	From int64 `json:"from,omitzero"`
	To   int64 `json:"to,omitzero"`
	Progress
	// Result is nil unless the run is complete and has rows.
	Result *Result `json:"result,omitzero"`
}

// Progress counts what a run has read.
type Progress struct {
	Bytes   int64 `json:"bytes,omitzero"`
	Scanned int64 `json:"scanned,omitzero"`
	Matched int64 `json:"matched,omitzero"`
}

// Result is a compressed blob. It is encrypted with each of Keys in turn, so reading it needs all KMS keys that
// reading its events needed.
type Result struct {
	Blob string     `json:"blob"`
	Size int64      `json:"size"`
	Keys []*DataKey `json:"keys,omitzero"`
}

// Active reports whether the run has not ended.
func (r *Run) Active() bool { return r.Status == RunScheduled || r.Status == RunRunning }

func runKey(account, id string) string { return runRows + account + "/" + id }

// heartbeats has the time of the last heartbeat for each active run of an account.
type heartbeats map[string]int64

// editHeartbeats drops the heartbeats that are too old, and stores what change makes of the others.
func editHeartbeats(tx *btree.Tx, account string, change func(heartbeats) error) error {
	key := heartbeatRows + account
	beats := heartbeats{}
	if stored := btree.Get[heartbeats](tx, key); stored != nil {
		beats = *stored
	}
	maps.DeleteFunc(beats, func(id string, _ int64) bool { return !beats.alive(id) })
	err := change(beats)
	if len(beats) == 0 {
		tx.Delete(key)
	} else {
		tx.Set(key, beats)
	}
	return err
}

func (h heartbeats) alive(id string) bool { return time.Since(time.UnixMilli(h[id])) < RunSilence }

// InsertRun adds an active run. The IDs of an account's runs must sort by age.
func (s *Store) InsertRun(ctx context.Context, r *Run) error {
	return s.table.Update(ctx, heartbeatRows+r.Account, func(tx *btree.Tx) error {
		return editHeartbeats(tx, r.Account, func(beats heartbeats) error {
			if len(beats) >= MaxActiveRuns {
				return ErrTooManyRuns
			}
			beats[r.ID] = time.Now().UnixMilli()
			tx.Set(runKey(r.Account, r.ID), r)
			return nil
		})
	})
}

// EditRun changes an active run, and counts as its heartbeat. A run that has ended never changes again.
func (s *Store) EditRun(ctx context.Context, account, id string, change func(*Run)) error {
	return s.editRun(ctx, account, id, func(r *Run, beats heartbeats) {
		beats[id] = time.Now().UnixMilli()
		change(r)
	})
}

func (s *Store) editRun(ctx context.Context, account, id string, change func(*Run, heartbeats)) error {
	return s.table.Update(ctx, heartbeatRows+account, func(tx *btree.Tx) error {
		r := btree.Get[Run](tx, runKey(account, id))
		switch {
		case r == nil:
			return ErrNoRun
		case !r.Active():
			return ErrRunEnded
		}
		return editHeartbeats(tx, account, func(beats heartbeats) error {
			change(r, beats)
			if !r.Active() {
				r.Ended = time.Now().UnixMilli()
				delete(beats, id)
			}
			tx.Set(runKey(account, id), r)
			return nil
		})
	})
}

// Run returns a run. If its node has stopped sending heartbeats, it first ends it as failed.
func (s *Store) Run(ctx context.Context, account, id string) (*Run, error) {
	r, err := s.loadRun(ctx, account, id)
	if err != nil || !r.Active() {
		return r, err
	}
	stored, err := btree.Load[heartbeats](ctx, s.table, heartbeatRows+account)
	if err != nil || stored != nil && stored.alive(id) {
		return r, err
	}
	err = s.editRun(ctx, account, id, func(r *Run, beats heartbeats) {
		if !beats.alive(id) {
			r.Status = RunFailed
		}
	})
	if err != nil && !errors.Is(err, ErrRunEnded) {
		return nil, err
	}
	return s.loadRun(ctx, account, id)
}

func (s *Store) loadRun(ctx context.Context, account, id string) (*Run, error) {
	r, err := btree.Load[Run](ctx, s.table, runKey(account, id))
	if r == nil && err == nil {
		err = ErrNoRun
	}
	return r, err
}

// Runs returns the runs of an account, oldest first, as Run would.
func (s *Store) Runs(ctx context.Context, account string) ([]*Run, error) {
	runs, err := btree.All[Run](ctx, s.table, runKey(account, ""))
	for i := 0; err == nil && i < len(runs); i++ {
		if runs[i].Active() {
			runs[i], err = s.Run(ctx, account, runs[i].ID)
		}
	}
	return runs, err
}

// PutResult stores the result of a run. Unless a run comes to name the blob, the sweep deletes it.
func (s *Store) PutResult(ctx context.Context, data []byte, keys []*DataKey) (*Result, error) {
	//lint:ignore SA1019 S2 is the stored format, which earlier releases must read.
	data = s2.Encode(nil, data)
	for _, key := range keys {
		var err error
		if data, err = s.encrypt(ctx, key, data); err != nil {
			return nil, err
		}
	}
	result := &Result{Blob: objectstore.NewKey(BlobPrefix), Size: int64(len(data)), Keys: keys}
	_, err := s.blobs.Put(ctx, result.Blob, bytes.NewReader(data), result.Size)
	return result, err
}

// ReadResult returns the data that PutResult was given.
func (s *Store) ReadResult(ctx context.Context, result *Result) ([]byte, error) {
	data, err := s.storedData(ctx, &chunk{Blob: result.Blob, Size: result.Size})
	if err != nil {
		return nil, err
	}
	for _, key := range slices.Backward(result.Keys) {
		plaintext, err := s.keys.Open(ctx, key, false)
		if err != nil {
			return nil, err
		}
		if data, err = decrypt(plaintext, data); err != nil {
			return nil, err
		}
	}
	return s2.Decode(nil, data)
}

// RemoveRuns removes all runs of an account. Active ones stop at their next heartbeat.
func (s *Store) RemoveRuns(ctx context.Context, account string) error {
	runs, err := btree.All[Run](ctx, s.table, runKey(account, ""))
	for i := 0; err == nil && i < len(runs); i++ {
		err = s.removeRun(ctx, runs[i])
	}
	return err
}

func (s *Store) removeRun(ctx context.Context, r *Run) error {
	err := s.table.Update(ctx, runKey(r.Account, r.ID), func(tx *btree.Tx) error {
		tx.Delete(runKey(r.Account, r.ID))
		if !r.Active() {
			return nil
		}
		return editHeartbeats(tx, r.Account, func(beats heartbeats) error {
			delete(beats, r.ID)
			return nil
		})
	})
	if err == nil && r.Result != nil {
		s.discard(ctx, &chunk{Blob: r.Result.Blob})
	}
	return err
}

// expireRuns ends abandoned runs, and removes those that their accounts no longer keep.
func (s *Store) expireRuns(ctx context.Context, now time.Time) error {
	for from := runRows; ; {
		var account string
		for row, err := range s.table.Rows(ctx, from, btree.End(runRows)) {
			if err != nil {
				return err
			}
			account, _, _ = strings.Cut(strings.TrimPrefix(row.Key, runRows), "/")
			break
		}
		if account == "" {
			return nil
		}
		if err := s.expireRunsOf(ctx, account, now); err != nil {
			return err
		}
		from = btree.End(runKey(account, ""))
	}
}

func (s *Store) expireRunsOf(ctx context.Context, account string, now time.Time) error {
	runs, err := s.Runs(ctx, account)
	if err != nil {
		return err
	}
	var size int64
	for i, r := range slices.Backward(runs) {
		if r.Result != nil {
			size += r.Result.Size
		}
		age := now.Sub(time.UnixMilli(r.Ended))
		excess := len(runs)-i > keptRuns || size > keptResultBytes
		if r.Active() || age < runGrace || age < runRetention && !excess {
			continue
		}
		if err := s.removeRun(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) resultBlobs(ctx context.Context, keep func(key string)) error {
	for r, err := range btree.Each[Run](ctx, s.table, runRows) {
		if err != nil {
			return err
		}
		if r.Result != nil {
			keep(r.Result.Blob)
		}
	}
	return nil
}
