package daemon

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"sync"

	"github.com/mulgadc/spinifex/domains/dns"
	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/route53"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/runtime/operator"
	dnsserver "github.com/mulgadc/spinifex/runtime/roles/dns"
)

// newRoute53 makes the hosted zones: their operations, their publisher, the checks of delegations.
func (p *process) newRoute53(host domainapi.Host, platform *dns.Service, networks ec2api.Networks,
	balancers elbv2api.Balancers) (*route53.Service, error) {
	parents, err := publicParents(p.cfg)
	if err != nil {
		return nil, err
	}
	zoneKey, err := host.Sealer.Derive(dnsapi.SigningKeyUse)
	if err != nil {
		return nil, err
	}
	zoneKeySealer, err := seal.New(zoneKey, dnsapi.SigningKeyUse)
	if err != nil {
		return nil, err
	}
	return route53.New(route53.Deps{
		Bucket:      p.bucket(route53.Bucket),
		Servers:     p.domains.dnsServers,
		NameServers: dns.NameServerNames(host.BaseDomain),
		Reserved:    []string{host.BaseDomain + "."},
		Delegation:  route53.Delegation(p.cfg.Route53.Delegation),
		Answer: func(ctx context.Context, _, name, typ string) (string, []string, string, error) {
			rcode, data, err := askDNS(ctx, p.domains.dnsListen(p.cfg), name, typ)
			return rcode, data, "", err
		},
		Explain: p.explainDNS, Region: host.Region, Sealer: host.Sealer, ZoneKeySealer: zoneKeySealer,
		Guard: p.probeGuard(), Probers: probeFleet{p}, Balancers: balancers, HasLogGroup: p.newLogs(host).GroupExists,
		HasVPC: func(ctx context.Context, account, id string) (bool, error) {
			resources, err := networks.Resources(ctx, account)
			return err == nil && records.Find[ec2api.VPC](resources, id) != nil, err
		},
		Zones: p.domains.zones,
		ZoneWriter: func(ctx context.Context, tok kvsync.Token) (dnsapi.ZoneWriter, error) {
			return p.domains.zones.Writer(ctx, dnsapi.Hosted, route53.RealizeLeaseKey, tok)
		},
		RealizeLease:       host.Lease(route53.RealizeLeaseKey),
		VerifyLease:        host.Lease(route53.VerifyLeaseKey),
		PlatformDelegation: platform.PlatformDelegation,
		Parents:            parents,
		Log:                host.Log,
		Observe:            host.Observe,
	}), nil
}

// route53Domain is the service with what each daemon does for the other nodes and roles.
func (p *process) route53Domain(service *route53.Service) domainapi.Domain {
	d := service.Domain()
	d.Loops = append(d.Loops, []domainapi.Loop{
		{Name: "route53.rollcalls", Run: p.answerRollCalls}, {Name: "route53.probes", Run: p.answerProbes},
		{Name: "route53.zonekey", Run: p.serveZoneKey},
	}...)
	return d
}

type (
	// ZoneImport is the input of ImportZone.
	ZoneImport = route53.Import
	// ImportedZone is its outcome.
	ImportedZone = route53.Imported
)

// ImportZone adds the records of a zone file to a hosted zone of a cloud.
func ImportZone(ctx context.Context, cfg *config.Config, conn *messaging.Conn, in ZoneImport) (*ImportedZone, error) {
	size, err := operator.DeclaredSize(cfg)
	if err != nil {
		return nil, err
	}
	return route53.New(route53.Deps{
		Bucket:      kvstore.Open(conn.JetStream(), route53.Bucket, kvstore.WithSize(size)),
		Servers:     kvstore.Open(conn.JetStream(), dnsapi.ServersBucket, kvstore.WithSize(size)),
		NameServers: dns.NameServerNames(cfg.DNS.BaseDomain),
	}).Import(ctx, in)
}

// wireDNSServer wires the server that answers from the zone store.
func (p *process) wireDNSServer(context.Context) (domainapi.Domains, error) {
	p.domains.dnsListens = make(chan struct{})
	first := sync.OnceFunc(func() { close(p.domains.dnsListens) }) // it listens again after a restart
	locations, err := readLocations(p.cfg)
	if err != nil {
		return nil, fmt.Errorf("dns.locations = %q: %w", p.cfg.DNS.Locations, err)
	}
	queries := logsapi.NewBuffer(p.logWriter(), p.log)
	p.domains.dnsServer, err = dnsserver.New(dnsserver.Options{
		Listen: p.cfg.DNS.Listen, Node: p.cfg.Node.Name, Zones: p.domains.zones, Servers: p.domains.dnsServers, Fill: p.domains.fleet.Fill,
		Log: p.log, Meter: p.tel.Meter("runtime/roles/dns"),
		InsiderKey: p.insiderKey(), Unseal: p.zoneKeyOpener(), Locations: locations, Secondaries: p.cfg.DNS.Secondaries,
		LogQuery: queries.Add,
		Listening: func(addr netip.AddrPort) {
			p.domains.dnsAddr.Store(addr.String())
			first()
		},
	})
	return domainapi.Domains{{Loops: []domainapi.Loop{{Name: "dns.refill", Run: func(ctx context.Context) error {
		return p.domains.fleet.Watch(ctx, p.domains.dnsServer.Refill)
	}}, {Name: "dns.querylog", Run: queries.Run}}}}, err
}

func readLocations(cfg *config.Config) (_ *dnsserver.Locations, err error) {
	var text []byte
	if cfg.DNS.Locations != "" {
		if text, err = os.ReadFile(cfg.DNS.Locations); err != nil {
			return nil, err
		}
	}
	return dnsserver.ParseLocations(string(text), cfg.AWS.Region)
}
