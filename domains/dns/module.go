package dns

import (
	"context"
	"net"
	"net/netip"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// ReconcileLeaseKey elects the one writer of the platform's zones.
const ReconcileLeaseKey = "dns.reconcile"

// Module describes the platform's DNS, which has no API of its own.
func Module() domainapi.Module {
	return domainapi.Module{
		Name:          "dns",
		Calls:         []rpc.Declaration{dnsapi.ZoneKeyCall},
		Rights:        map[rpc.Role]func(*rpc.Rights){rpc.Gateway: announceRights, rpc.DNS: serverRights},
		RetireMarkers: []string{dnsapi.ZonesBucket},
		KeepMarkers:   []string{dnsapi.ServersBucket}, // it has few keys, and each write counts as a heartbeat
	}
}

// announceRights lets a role call Announce.
func announceRights(r *rpc.Rights) {
	r.AllowRead(dnsapi.ServersBucket)
	r.AllowWrite(dnsapi.ServersBucket, dnsapi.LiveKey(r.Node, string(r.Role)))
}

func serverRights(r *rpc.Rights) {
	announceRights(r)
	r.AllowRead(dnsapi.ZonesBucket)
	r.AllowWrite(dnsapi.ServersBucket, dnsapi.ServerKey(r.Node))
}

// Wire creates the daemon's Service. deps has the zone store, the fleet and the services' names. Wire adds the name
// servers and the gateway's names: serviceLabels for its own port, and httpsLabels for port 443.
func Wire(host domainapi.Host, lease *kvsync.Lease, serviceLabels, httpsLabels []string, deps Deps) (*Service, error) {
	deps.Host = host
	deps.Lease = lease
	for _, name := range NameServerNames(host.BaseDomain) {
		deps.NameServers = append(deps.NameServers, NameServer{Name: name, Addrs: ListenAddrs(host.Config.DNS.Listen)})
	}
	gateways := Endpoints{
		Fleet:    deps.Fleet,
		Base:     host.BaseDomain,
		Region:   host.Region,
		Addrs:    ListenAddrs(host.Config.AWSGW.Listen),
		Services: serviceLabels,
		HTTPS:    httpsLabels,
	}
	deps.Sources = append([]dnsapi.Source{gateways}, deps.Sources...)
	return New(deps)
}

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	zoneKey := func(context.Context, string, rpc.None) ([]byte, error) {
		if s.deps.Sealer.State().Serial == 0 { // DNS servers of earlier releases expect the bare key
			return s.deps.Sealer.Derive(dnsapi.SigningKeyUse)
		}
		child, err := s.deps.Sealer.Child(dnsapi.SigningKeyUse)
		if err != nil {
			return nil, err
		}
		return child.Export()
	}
	return domainapi.Domain{Loops: []domainapi.Loop{
		{Name: ReconcileLeaseKey, Lease: s.deps.Lease, Run: s.Run},
		domainapi.Serve("route53.zonekey", s.deps.RPC, dnsapi.ZoneKeyCall, zoneKey),
	}}
}

// ListenAddrs returns the address at which others reach a listener. It returns none for a listener on all addresses,
// because the settings do not say which one is meant.
func ListenAddrs(listen string) []netip.Addr {
	host, _, err := net.SplitHostPort(listen)
	if err != nil {
		return nil
	}
	if host == "localhost" {
		host = "127.0.0.1"
	}
	addr, err := netip.ParseAddr(host)
	if err != nil || addr.IsUnspecified() {
		return nil
	}
	return []netip.Addr{addr}
}
