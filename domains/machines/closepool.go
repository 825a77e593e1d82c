package machines

import (
	"context"
	"fmt"
	"strings"

	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// maxNamedVolumes bounds the names in an error.
const maxNamedVolumes = 5

// ClosedPools returns the number of pools that have been closed, which is the generation of the current or next one.
func (s *Service) ClosedPools(ctx context.Context) (int, error) {
	storage, err := s.records.Read(ctx, machinesapi.StorageScope)
	if err != nil {
		return 0, err
	}
	return closedPools(storage), nil
}

func closedPools(storage *records.Snapshot) int {
	if closed := records.Find[machinesapi.ClosedPools](storage, machinesapi.PoolID); closed != nil {
		return closed.Count
	}
	return 0
}

// acceptsVolumes reports whether the pool that a state describes is still open when the change is committed.
func acceptsVolumes(tx *records.Tx, state cephapi.State) bool {
	return state.Enabled && state.Generation >= closedPools(tx.Snapshot(machinesapi.StorageScope))
}

// ClosePool makes sure that no volume uses the pool of a generation, now or later. It changes nothing if one does, or
// if checkImages fails. That gets the prefix of the cloud's images, or "" if there never was one. The caller must have
// checked the format CephLifecycle.
func (s *Service) ClosePool(ctx context.Context, generation int, checkImages func(prefix string) error) error {
	storage, err := s.records.Read(ctx, machinesapi.StorageScope)
	if err != nil || closedPools(storage) > generation {
		return err
	}
	if err := checkPoolUnused(storage); err != nil {
		return err
	}
	var prefix string
	if pool := records.Find[machinesapi.Pool](storage, machinesapi.PoolID); pool != nil {
		prefix = pool.Prefix
	}
	if err := checkImages(prefix); err != nil {
		return err
	}
	return changeStorage(ctx, s, []int{generation}, func(tx *records.Tx, generation int) error {
		storage := tx.Snapshot(machinesapi.StorageScope)
		if closedPools(storage) > generation {
			return nil
		}
		if err := checkPoolUnused(storage); err != nil {
			return err
		}
		tx.Delete(&machinesapi.Pool{})
		tx.Put(&machinesapi.ClosedPools{Count: generation + 1})
		return nil
	})
}

// checkPoolUnused covers snapshots too: a volume stays in the pool until they are uploaded.
func checkPoolUnused(storage *records.Snapshot) error {
	var names []string
	for v := range records.Each[machinesapi.Volume](storage) {
		if v.Replicated || v.Convert && !v.Deleted {
			names = append(names, v.Name)
		}
	}
	if len(names) == 0 {
		return storage.Fault()
	}
	if more := len(names) - maxNamedVolumes; more > 0 {
		names = append(names[:maxNamedVolumes], fmt.Sprintf("and %d more", more))
	}
	return fmt.Errorf("the pool still has volumes: %s; delete them or run spinifex volumes move --all --to local, "+
		"and wait until spinifex volumes ls shows none as replicated", strings.Join(names, ", "))
}
