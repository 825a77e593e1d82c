package dns

import (
	"context"
	"net/netip"
	"slices"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
)

// Endpoints is the source of the names of the cloud's services: "<service>.<region>.<base>" for each.
type Endpoints struct {
	// Base is the base domain.
	Base string
	// Region is the cloud's.
	Region string
	// Services are the names as AWS has them in its endpoints, such as "route53".
	Services []string
	// HTTPS are names like Services that clients use on port 443. They lead only to the gateways that have that port.
	HTTPS []string
	// Addrs are where this node's gateway answers, for as long as Fleet knows none. Without any there are no names.
	Addrs []netip.Addr
	// Fleet knows the gateways that live; required.
	Fleet *Fleet
}

// Class implements dnsapi.Source.
func (Endpoints) Class() string { return "endpoints" }

// Watch implements dnsapi.WatchedSource.
func (e Endpoints) Watch(ctx context.Context, changed func()) error {
	return e.Fleet.Watch(ctx, changed)
}

// RRSets implements dnsapi.Source. The set is always complete: the names are configuration.
func (e Endpoints) RRSets(context.Context) ([]dnsapi.RRSet, bool, error) {
	var sets []dnsapi.RRSet
	for _, service := range e.Services {
		sets = append(sets, e.Fleet.sets(service+"."+e.Region+"."+e.Base, dnsapi.OfGateways, e.Addrs)...)
	}
	for _, name := range e.HTTPS {
		sets = append(sets, e.Fleet.sets(name+"."+e.Region+"."+e.Base, ofHTTPS, e.Addrs)...)
	}
	return sets, true, nil
}

// addressSets returns the A and AAAA set of a name.
func addressSets(name string, addrs []netip.Addr) []dnsapi.RRSet {
	v4 := dnsapi.RRSet{Name: name, Type: "A"}
	v6 := dnsapi.RRSet{Name: name, Type: "AAAA"}
	for _, a := range addrs {
		if a = a.Unmap().WithZone(""); a.Is4() {
			v4.Values = append(v4.Values, a.String())
		} else if a.Is6() {
			v6.Values = append(v6.Values, a.String())
		}
	}
	var sets []dnsapi.RRSet
	for _, s := range []dnsapi.RRSet{v4, v6} {
		slices.Sort(s.Values)
		if s.Values = slices.Compact(s.Values); len(s.Values) > 0 {
			sets = append(sets, s)
		}
	}
	return sets
}
