package rds

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// endpointTTL is in seconds. It adds to the time of a failover.
const endpointTTL = 1

// endpointDebounce limits how often the endpoints are recomputed.
const endpointDebounce = 100 * time.Millisecond

// What tells a cluster's endpoints from that of an instance of the same name.
const (
	writerLabel = "cluster-"
	readerLabel = "cluster-ro-"
	customLabel = "cluster-custom-"
)

// host is an endpoint's name. As in AWS, one label stands for the account.
func (s *Service) host(account, name, label string) string {
	sum := sha256.Sum256([]byte(account))
	return fmt.Sprintf("%s.%s%x.%s.rds.%s", name, label, sum[:6], s.Region, s.BaseDomain)
}

// hostsOf returns the names under which clients may reach an instance's servers.
func (s *Service) hostsOf(d *database, i *instance) (hosts []string) {
	if i.Name != "" {
		hosts = append(hosts, s.host(d.Account, i.Name, ""))
	}
	if d.clustered() {
		hosts = append(hosts, s.host(d.Account, d.Cluster, writerLabel), s.host(d.Account, d.Cluster, readerLabel))
	}
	// Every server's certificate has all custom names, so that a change of members needs no new one.
	return append(hosts, s.customHosts(d)...)
}

// customHosts returns the names of a cluster's custom endpoints.
func (s *Service) customHosts(d *database) (hosts []string) {
	for _, e := range d.Endpoints {
		hosts = append(hosts, s.host(d.Account, e.Name, customLabel))
	}
	return hosts
}

// endpoints are the names in the platform's zone.
type endpoints struct{ service *Service }

// Class implements dnsapi.Source.
func (endpoints) Class() string { return signingName }

// RRSets implements dnsapi.Source.
func (e endpoints) RRSets(ctx context.Context) ([]dnsapi.RRSet, bool, error) {
	all, err := e.service.records.ReadAll(ctx)
	for _, account := range all {
		err = errors.Join(err, account.Fault())
	}
	return e.of(all), err == nil, err
}

// Watch implements dnsapi.WatchedSource. Most writes are those of archives, which change no name.
func (e endpoints) Watch(ctx context.Context, changed func()) error {
	written, stop := e.service.watchRecords()
	defer stop()
	var last []dnsapi.RRSet
	for {
		if sets := e.of(e.service.records.Snapshots()); !reflect.DeepEqual(sets, last) {
			last = sets
			changed()
		}
		if !pause(ctx, endpointDebounce, nil) || !pause(ctx, day, written) {
			return context.Cause(ctx)
		}
	}
}

func (e endpoints) of(all []*records.Snapshot) (sets []dnsapi.RRSet) {
	for _, account := range all {
		for d := range records.Each[database](account) {
			for name, servers := range e.targets(d) {
				if set := addressSet(name, servers); len(set.Values) > 0 {
					sets = append(sets, set)
				}
			}
		}
	}
	slices.SortFunc(sets, func(a, b dnsapi.RRSet) int { return strings.Compare(a.Name, b.Name) })
	return sets
}

// targets returns the servers behind each name. The reader endpoint falls back on the writer.
func (e endpoints) targets(d *database) map[string][]*server {
	targets := map[string][]*server{}
	var readers []*server
	for _, i := range d.Instances {
		if servers := d.serversOf(i); len(servers) > 0 {
			targets[e.service.host(d.Account, i.Name, "")] = servers[:1]
			if servers[0].Name != d.Primary && i.Status.among(available, badParameters) {
				readers = append(readers, servers[0])
			}
		}
	}
	if writer := d.server(d.Primary); d.clustered() && writer != nil {
		if len(readers) == 0 {
			readers = []*server{writer}
		}
		targets[e.service.host(d.Account, d.Cluster, writerLabel)] = []*server{writer}
		targets[e.service.host(d.Account, d.Cluster, readerLabel)] = readers
	}
	for _, custom := range d.Endpoints {
		targets[e.service.host(d.Account, custom.Name, customLabel)] = d.serversBehind(custom)
	}
	return targets
}

func addressSet(name string, servers []*server) dnsapi.RRSet {
	set := dnsapi.RRSet{Name: name, Type: "A", TTL: new(uint32(endpointTTL))}
	for _, s := range servers {
		if addr := cmp.Or(s.Public, s.Private); addr.IsValid() {
			set.Values = append(set.Values, addr.String())
		}
	}
	return set
}
