package network

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

// publicAddressesOn returns the public addresses that a host may respond to, sorted. They include the addresses for
// which it has a standby, because it takes those over without a write.
func publicAddressesOn(host *netdriver.Host) []netip.Addr {
	var all []netip.Addr
	for _, v := range host.VPCs {
		for _, p := range v.Ports {
			if standby := v.StandbyOf(p); p.Host == host.Underlay || standby != nil && standby.Host == host.Underlay {
				all = slices.AppendSeq(all, maps.Values(p.Public))
			}
		}
		for _, n := range v.NATGateways {
			if n.Host == host.Underlay && n.Public.IsValid() {
				all = append(all, n.Public)
			}
		}
	}
	return sortedSet(all)
}

func sortedSet(addresses []netip.Addr) []netip.Addr {
	slices.SortFunc(addresses, netip.Addr.Compare)
	return slices.Compact(addresses)
}

// loadPublic reads the addresses that an earlier process has listed, because the host's network outlives it.
func (s *Service) loadPublic(ctx context.Context) error {
	if s.publicLoaded {
		return nil
	}
	entry, err := s.deps.Network.Get(ctx, networkapi.Key(networkapi.KindHost, s.deps.Node))
	if err != nil && !errors.Is(err, kvstore.ErrNotFound) {
		return fmt.Errorf("read the host record: %w", err)
	}
	if stored, err := decode[networkapi.Host](entry.Value); err == nil { // an unreadable record is overwritten
		s.public = stored.PublicAddresses
	}
	s.publicLoaded = true
	return nil
}

// listPublic adds addresses to the host's record. It must succeed before the driver configures them, or a host that
// is cut off in between would respond to an address that EC2 can allocate again.
func (s *Service) listPublic(ctx context.Context, addresses []netip.Addr) error {
	if err := s.loadPublic(ctx); err != nil {
		return err
	}
	listed := s.public
	s.public = sortedSet(slices.Concat(listed, addresses))
	if slices.Equal(s.public, listed) {
		return nil
	}
	if err := s.beat(ctx, s.fault, s.gateways); err != nil {
		s.public = listed
		return fmt.Errorf("record the host's public addresses: %w", err)
	}
	return nil
}

// unlistPublic reduces the host's record to the addresses that the driver has kept.
func (s *Service) unlistPublic(ctx context.Context, kept []netip.Addr) {
	if slices.Equal(s.public, kept) {
		return
	}
	s.public = kept
	if err := s.beat(ctx, s.fault, s.gateways); err != nil { // RunBeat repeats the write
		s.deps.Log.Info("cannot write the host record", "error", err)
	}
}
