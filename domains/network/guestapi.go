package network

import (
	"context"
	"errors"
	"fmt"

	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

func defaultsKey() string { return networkapi.Key(networkapi.KindDefaults, "cloud") }

// InitDefaults stores the defaults of a cloud that is being created. It keeps those that exist.
func InitDefaults(ctx context.Context, network *kvstore.Bucket) error {
	store := kvstore.NewStore[networkapi.Defaults](network, networkapi.Version)
	_, err := store.Create(ctx, defaultsKey(), &networkapi.Defaults{GuestAPI: true})
	if err != nil && !errors.Is(err, kvstore.ErrConflict) {
		return fmt.Errorf("store the network defaults: %w", err)
	}
	return nil
}

// Defaults returns the cloud's defaults.
func (s *Snapshot) Defaults() networkapi.Defaults {
	defaults, _ := s.entries[defaultsKey()].record.(networkapi.Defaults)
	return defaults
}
