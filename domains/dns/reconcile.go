package dns

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

const (
	driftDebounce = 500 * time.Millisecond
	driftResync   = 5 * time.Minute
	driftPass     = 2 * time.Minute
)

// NameServer is one of the cluster's DNS servers, as the world knows it.
type NameServer struct {
	// Name is absolute, such as "ns1.cloud.example.".
	Name string
	// Addrs are its addresses, for as long as Deps.Fleet knows none; they are published when the name is within
	// the base domain.
	Addrs []netip.Addr
}

// Deps is what a Service needs from the process.
type Deps struct {
	domainapi.Host
	// Lease has the key ReconcileLeaseKey; required.
	Lease *kvsync.Lease
	// Zones is the zone store; required.
	Zones *ZoneStore
	// NameServers are the cluster's; the first is the primary of the SOA. Required.
	NameServers []NameServer
	// Fleet knows the servers that live; a nil one knows none.
	Fleet *Fleet
	// Sources say which records the platform's zone has, in the order of precedence.
	Sources []dnsapi.Source
}

// Service writes the platform's zones. Make one with New.
type Service struct {
	deps Deps
	base string // canonical
}

// New makes a Service. It does no I/O.
func New(deps Deps) (*Service, error) {
	if deps.Zones == nil || deps.Lease == nil {
		return nil, errors.New("dns: Zones and Lease are required")
	}
	base, err := canonicalName(deps.BaseDomain)
	if err != nil || base == "." {
		return nil, fmt.Errorf("dns: base domain %q is not a valid name", deps.BaseDomain)
	}
	if len(deps.NameServers) == 0 {
		return nil, errors.New("dns: no NameServers")
	}
	for i, ns := range deps.NameServers {
		if deps.NameServers[i].Name, err = canonicalName(ns.Name); err != nil {
			return nil, fmt.Errorf("dns: name server: %w", err)
		}
	}
	classes := map[string]bool{apexClass: true, "": true}
	for _, src := range deps.Sources {
		if classes[src.Class()] {
			return nil, fmt.Errorf("dns: source class %q is already in use", src.Class())
		}
		classes[src.Class()] = true
	}
	return &Service{deps: deps, base: base}, nil
}

// Run keeps the base zone at what the sources want while this process holds the lease, and blocks until
// ctx ends. The lease is kept between passes and released when the work has stopped.
func (s *Service) Run(ctx context.Context) error {
	return controller.Run(ctx, controller.Options{
		Lease: s.deps.Lease, Log: s.deps.Log, Observe: s.deps.Observe,
		Debounce: driftDebounce, Resync: driftResync, PassTimeout: driftPass,
	}, func(ctx context.Context, t *controller.Term) (controller.Pass, error) {
		writer, err := s.deps.Zones.Writer(ctx, dnsapi.Platform, ReconcileLeaseKey, t.Token)
		if err != nil {
			return nil, err
		}
		t.WatchBucket(ctx, s.deps.Zones.bucket, zoneKey(dnsapi.Platform, s.base)) // somebody may spoil or remove it
		for _, src := range s.deps.Sources {
			if w, ok := src.(dnsapi.WatchedSource); ok {
				t.Watch(ctx, src.Class(), w.Watch)
			}
		}
		d := &drift{s: s, writer: writer}
		return d.pass, nil
	})
}

// drift is the work of one term. Only its passes use it.
type drift struct {
	s      *Service
	writer dnsapi.ZoneWriter
	// lastGood is the zone as this leadership last read or wrote it, to rebuild a spoilt one from.
	lastGood *dnsapi.Zone
	// conflicts are the ones that were logged last.
	conflicts string
}

// pass makes the base zone what the sources want. What a source that failed wants stays as it is, and
// the pass is repeated with back-off.
func (d *drift) pass(ctx context.Context) (time.Duration, error) {
	want, faults := d.s.desire(ctx)
	if err := d.write(ctx, want); err != nil {
		faults = append(faults, err)
	}
	return 0, errors.Join(faults...)
}

// write reads the zone, plans, and writes when there is a difference.
func (d *drift) write(ctx context.Context, want desired) error {
	current, intact, err := d.read(ctx)
	if err != nil {
		return err
	}
	p := plan(want, current, intact, time.Now())
	d.logConflicts(p.conflicts)
	next := p.zone
	if next == nil && !intact {
		next = current // the same as before, and yet to be written
		next.Serial = dnsapi.NextSerial(next.Serial, time.Now())
	}
	if next == nil {
		d.lastGood = current
		return nil
	}
	if err := d.writer.Put(ctx, next); err != nil {
		return err
	}
	d.lastGood = next
	d.s.deps.Log.Info("platform zone written", "zone", next.Name, "serial", next.Serial, "record_sets", len(next.RRSets),
		"added", p.added, "replaced", p.replaced, "removed", p.removed, "rebuilt", !intact)
	return nil
}

// read returns the base zone and whether it is the one in the store. One that is gone or cannot be read
// is replaced by what this leadership last knew of it, nil when that is nothing; such a pass prunes
// nothing.
func (d *drift) read(ctx context.Context) (zone *dnsapi.Zone, intact bool, err error) {
	zone, err = d.s.deps.Zones.Get(ctx, dnsapi.Platform, d.s.base)
	bad, isBad := errors.AsType[*dnsapi.BadZoneError](err)
	switch {
	case err == nil:
		return zone, true, nil
	case isBad && errors.Is(err, kvstore.ErrNewerVersion):
		return nil, false, err
	case isBad:
		d.s.deps.Log.Error("cannot read the platform zone; rebuilding it", "zone", d.s.base, "error", bad.Err)
	case errors.Is(err, kvstore.ErrNotFound):
		if d.lastGood != nil {
			d.s.deps.Log.Error("platform zone is missing; rebuilding it", "zone", d.s.base)
		}
	default:
		return nil, false, err
	}
	if d.lastGood == nil {
		return nil, false, nil
	}
	last := *d.lastGood
	return &last, false, nil
}

// logConflicts logs what could not be published, when it differs from the last time.
func (d *drift) logConflicts(conflicts []string) {
	text := strings.Join(conflicts, "; ")
	if text != "" && text != d.conflicts {
		d.s.deps.Log.Warn("platform DNS records conflict with other records", "zone", d.s.base, "conflicts", text)
	}
	d.conflicts = text
}

// desire asks every source. A source that fails, or has a record that is not valid, is not complete.
func (s *Service) desire(ctx context.Context) (desired, []error) {
	apex, faults := normalise(s.base, apexClass, s.apexSets())
	want := desired{zone: s.base, classes: []classSet{{class: apexClass, sets: apex, complete: true}}}
	for _, src := range s.deps.Sources {
		sets, complete, err := src.RRSets(ctx)
		if err != nil {
			faults = append(faults, fmt.Errorf("source %s: %w", src.Class(), err))
			complete = false
		}
		valid, invalid := normalise(s.base, src.Class(), sets)
		if len(invalid) > 0 {
			faults = append(faults, invalid...)
			complete = false
		}
		want.classes = append(want.classes, classSet{class: src.Class(), sets: valid, complete: complete})
	}
	return want, faults
}

// apexSets are the zone's own records: SOA, NS, and the addresses of name servers within it.
func (s *Service) apexSets() []dnsapi.RRSet {
	ttl := uint32(zoneTTL)
	ns := dnsapi.RRSet{Name: s.base, Type: "NS", TTL: &ttl}
	var sets []dnsapi.RRSet
	for i, server := range s.deps.NameServers {
		ns.Values = append(ns.Values, server.Name)
		if below(server.Name, s.base) {
			sets = append(sets, s.deps.Fleet.sets(server.Name, dnsapi.OfServer+strconv.Itoa(i), server.Addrs)...)
		}
	}
	soa := dnsapi.RRSet{Name: s.base, Type: "SOA", TTL: &ttl, Values: []string{fmt.Sprintf(
		"%s hostmaster.%s 1 7200 900 1209600 %d", s.deps.NameServers[0].Name, s.base, managedTTL)}}
	return append(sets, soa, ns)
}
