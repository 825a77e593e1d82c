package kms

import (
	"context"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// usePrecision limits how often the use of a busy key is stored.
const usePrecision = time.Hour

// noteUse remembers a cryptographic operation in memory, so that the operation writes nothing. AWS managed keys are
// not tracked, because nobody can disable or delete them.
func (s *Service) noteUse(k *key) {
	if k.ManagedFor == "" && time.Since(k.LastUsed) > usePrecision {
		s.used.LoadOrStore(k.ID, true)
	}
}

// mayBeInUse reports whether a key's record lacks its latest use.
func (s *Service) mayBeInUse(k *key) bool {
	_, used := s.used.Load(k.ID)
	return used || k.LastUsed.IsZero()
}

// idleDays returns the whole days for which a key is known to be unused.
func (s *Service) idleDays(k *key, now time.Time) int {
	if s.mayBeInUse(k) {
		return 0
	}
	return int(max(0, now.Sub(k.LastUsed)/day))
}

// storeUses writes the noted uses, and starts to track new keys. A restart loses the uses since the last run.
func (s *Service) storeUses(ctx context.Context, now time.Time) error {
	if !s.host.FormatEnabled(formats.AuditTrails) { // an earlier release would use keys without recording it
		return nil
	}
	const keysPerWrite = 16
	for _, snap := range s.records.Snapshots() {
		var due []string
		for k := range records.Each[key](snap) {
			if k.ManagedFor == "" && s.mayBeInUse(k) {
				due = append(due, k.ID)
			}
		}
		for ids := range slices.Chunk(due, keysPerWrite) {
			if err := s.storeUse(ctx, snap.Account, ids, now); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Service) storeUse(ctx context.Context, account string, ids []string, now time.Time) error {
	err := s.change(ctx, account, func(tx *records.Tx, _ *records.Snapshot) error {
		for _, id := range ids {
			if k := records.Edit[key](tx, account, id); k != nil {
				k.LastUsed = now.UTC()
				tx.Put(k)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, id := range ids {
		s.used.Delete(id)
	}
	return nil
}
