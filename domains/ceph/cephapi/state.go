package cephapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	// Bucket holds the records of the Ceph domain. Backups leave it out, so a restored cloud starts without Ceph.
	Bucket = "spinifex-ceph"
	// StateKey is the key of State in Bucket.
	StateKey = "state"
	// CheckImagePrefix begins the names of the images with which agents test the pool. They hold no data.
	CheckImagePrefix = "spinifex-check."
)

// ErrDisabled means that the cloud has no Ceph pool.
var ErrDisabled = errors.New("replicated volumes are not enabled")

// State says whether new volumes can be replicated.
type State struct {
	// Enabled is set once the pool has accepted a write and the format ReplicatedVolumes is enabled. It stays set
	// while Ceph is unavailable.
	Enabled bool `json:"enabled"`
	// Generation is the number of pools that the cloud has closed before this one.
	Generation int `json:"generation,omitzero"`
	// Full is set while Ceph blocks writes for lack of space. It lags by a few seconds. Images can still be deleted.
	Full bool `json:"full,omitzero"`
	// Unavailable is set while the monitors do not respond, or part of the pool serves no reads or writes. It lags too.
	Unavailable bool `json:"unavailable,omitzero"`
}

// ReadState reads the State from Bucket with one consistent read. Daemons and agents may call it.
func ReadState(ctx context.Context, bucket *kvstore.Bucket) (State, error) {
	var state State
	entry, err := bucket.Get(ctx, StateKey)
	if errors.Is(err, kvstore.ErrNotFound) {
		return state, nil
	}
	if err == nil {
		err = json.Unmarshal(entry.Value, &state)
	}
	if err != nil {
		return State{}, fmt.Errorf("read the state of Ceph: %w", err)
	}
	return state, nil
}
