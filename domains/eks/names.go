package eks

import (
	"context"
	"errors"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// endpointTTL is in seconds.
const endpointTTL = 5

// endpoints are the names of the clusters in the platform's zone.
type endpoints struct{ service *Service }

// Class implements dnsapi.Source.
func (endpoints) Class() string { return owner }

// RRSets implements dnsapi.Source.
func (e endpoints) RRSets(ctx context.Context) ([]dnsapi.RRSet, bool, error) {
	all, err := e.service.readAll(ctx)
	return endpointSets(all), err == nil, err
}

// Watch implements dnsapi.WatchedSource. Most writes change no name.
func (e endpoints) Watch(ctx context.Context, changed func()) error {
	wake, woken := reconciler.NewWake()
	stop := e.service.records.OnChange(func(string) { wake() })
	defer stop()
	for last := []dnsapi.RRSet(nil); ; {
		if sets := endpointSets(e.service.records.Snapshots()); !reflect.DeepEqual(sets, last) {
			last = sets
			changed()
		}
		select {
		case <-woken:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// readAll returns the records of all accounts, with an error if any is missing.
func (s *Service) readAll(ctx context.Context) ([]*records.Snapshot, error) {
	all, err := s.records.ReadAll(ctx)
	for _, account := range all {
		err = errors.Join(err, account.Fault())
	}
	return all, err
}

func addressesOf(planes []plane) []netip.Addr {
	return mapped(planes, func(p plane) netip.Addr { return p.Address })
}

func endpointSets(all []*records.Snapshot) (sets []dnsapi.RRSet) {
	add := func(name string, addresses []netip.Addr) {
		if len(addresses) > 0 {
			sets = append(sets, dnsapi.RRSet{Name: name, Type: "A", TTL: new(uint32(endpointTTL)), Values: mapped(addresses, netip.Addr.String)})
		}
	}
	for _, account := range all {
		for c := range records.Each[cluster](account) {
			switch {
			case c.doomed():
			case c.Public:
				if add(c.Host, c.Published); c.Private { // the resolver of the VPC asks for this name first
					add(c.VPC+"."+c.Host, addressesOf(c.reachable()))
				}
			default:
				add(c.Host, addressesOf(c.reachable()))
			}
		}
	}
	slices.SortFunc(sets, func(a, b dnsapi.RRSet) int { return strings.Compare(a.Name, b.Name) })
	return sets
}
