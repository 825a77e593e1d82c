package dns

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/heartbeat"
)

const (
	// NameServers is how many names the cloud's DNS servers have, ns1 to ns4. All four always answer, however many
	// servers there are, so that the name servers of a zone, once given, stay right while nodes come and go.
	NameServers = 4
	// presenceEvery is the time between two beats of a process, absentAfter how long they may be missing.
	presenceEvery = time.Second
	absentAfter   = 3 * time.Second
	// fleetTTL in seconds of addresses that may go any moment.
	fleetTTL = 5
	// ofHTTPS is the RRSet.Of of names that are used on port 443. A DNS server of an earlier release does not know it,
	// and responds with the stored values.
	ofHTTPS = "gateways.https"
)

// NameServerNames are the names of the cloud's DNS servers, absolute.
func NameServerNames(baseDomain string) []string {
	names := make([]string, NameServers)
	for i := range names {
		names[i] = "ns" + strconv.Itoa(i+1) + "." + strings.TrimSuffix(baseDomain, ".") + "."
	}
	return names
}

// Listeners are the addresses at which a process serves.
type Listeners struct {
	Gateways []netip.Addr `json:"gateways,omitzero"`
	// HTTPS are the addresses at which its gateway has port 443.
	HTTPS   []netip.Addr `json:"https,omitzero"`
	Servers []netip.Addr `json:"servers,omitzero"`
}

// presence is the value of a process's heartbeats.
type presence struct {
	Version int `json:"version"`
	Listeners
}

// Announce publishes the addresses of a process until ctx ends.
func Announce(ctx context.Context, store heartbeat.Store, key string, at Listeners, log *slog.Logger) error {
	value, err := json.Marshal(presence{Version: 1, Listeners: at})
	if err != nil {
		return err
	}
	return heartbeat.Beat(ctx, heartbeat.Options{
		Store: store, Key: key, Every: presenceEvery, Say: func() ([]byte, error) { return value, nil }, Log: log,
	})
}

// Fleet knows the gateways and DNS servers that live. Make one with NewFleet; a nil one knows none.
type Fleet struct {
	store heartbeat.Follower
	log   *slog.Logger

	mu sync.Mutex
	// Everything below is protected by mu.
	gateways []netip.Addr
	https    []netip.Addr
	servers  [][]netip.Addr // of each, in the order of their keys
	changed  chan struct{}  // closed and replaced with each change
}

// NewFleet makes a Fleet on dnsapi.ServersBucket. It does no I/O.
func NewFleet(store heartbeat.Follower, log *slog.Logger) *Fleet {
	return &Fleet{store: store, log: log, changed: make(chan struct{})}
}

// Run follows who lives until ctx ends. While the store is away everything stays as it was.
func (f *Fleet) Run(ctx context.Context) error {
	w := &heartbeat.Watch{Store: f.store, Prefix: dnsapi.LivePrefix, Every: presenceEvery, Silent: absentAfter, Heard: f.hear}
	return w.Run(ctx)
}

func (f *Fleet) hear(alive map[string][]byte) {
	var gateways, https, all []netip.Addr
	var servers [][]netip.Addr
	for _, key := range slices.Sorted(maps.Keys(alive)) {
		var p presence
		if err := json.Unmarshal(alive[key], &p); err != nil {
			f.log.Warn("cannot read the presence record of a process", "key", key, "error", err)
			continue
		}
		gateways = append(gateways, p.Gateways...)
		https = append(https, p.HTTPS...)
		servers, all = append(servers, p.Servers), append(all, p.Servers...)
	}
	gateways, all = reachable(gateways), reachable(all)
	servers = slices.DeleteFunc(servers, func(addrs []netip.Addr) bool {
		return !slices.ContainsFunc(addrs, func(a netip.Addr) bool { return slices.Contains(all, a) })
	})
	f.mu.Lock()
	defer f.mu.Unlock()
	f.gateways, f.servers = gateways, servers
	f.https = reachable(https)
	close(f.changed)
	f.changed = make(chan struct{})
	f.log.Info("live endpoints changed", "gateways", gateways, "https", f.https, "dns_servers", servers)
}

// reachable leaves out the addresses that only their own node reaches, unless there are no others.
func reachable(addrs []netip.Addr) []netip.Addr {
	if slices.ContainsFunc(addrs, func(a netip.Addr) bool { return !a.IsLoopback() }) {
		return slices.DeleteFunc(addrs, netip.Addr.IsLoopback)
	}
	return addrs
}

// Watch calls changed after each change until ctx ends, and returns its cause.
func (f *Fleet) Watch(ctx context.Context, changed func()) error {
	for {
		f.mu.Lock()
		next := f.changed
		f.mu.Unlock()
		changed()
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-next:
		}
	}
}

// addrs are the addresses that live of what RRSet.Of names: the gateways, or the servers of a name. A name that no
// server has for itself is another one's too.
func (f *Fleet) addrs(of string) []netip.Addr {
	if f == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if of == ofHTTPS && len(f.https) > 0 {
		return f.https
	}
	if of == dnsapi.OfGateways || of == ofHTTPS { // without port 443 the names still work with the gateways' own port
		return f.gateways
	}
	name, err := strconv.Atoi(strings.TrimPrefix(of, dnsapi.OfServer))
	if err != nil || name < 0 || len(f.servers) == 0 {
		return nil // of a later release
	}
	var out []netip.Addr
	for i, server := range f.servers {
		if i%NameServers == name || i == name%len(f.servers) && name >= len(f.servers) {
			out = append(out, server...)
		}
	}
	return out
}

// sets are the address sets of a name, with this node's own addresses while nobody is known to live.
func (f *Fleet) sets(name, of string, own []netip.Addr) []dnsapi.RRSet {
	addrs := f.addrs(of)
	if len(addrs) == 0 {
		addrs = own
	}
	sets := addressSets(name, addrs)
	for i := range sets {
		sets[i].Of, sets[i].TTL = of, new(uint32(fleetTTL))
	}
	return sets
}

// Fill returns the zone with the addresses that live where it has such sets: what the holder of dns.reconcile will
// write, before there is one. The zone itself is not changed.
func (f *Fleet) Fill(zone *dnsapi.Zone) *dnsapi.Zone {
	filled := *zone
	filled.RRSets = slices.Clone(zone.RRSets)
	for i, s := range filled.RRSets {
		if s.Of == "" {
			continue
		}
		for _, live := range addressSets(s.Name, f.addrs(s.Of)) {
			if live.Type == s.Type {
				filled.RRSets[i].Values = live.Values
			}
		}
	}
	return &filled
}
