package network

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/cadence"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
)

// A host's kernel keeps translating for its NAT gateways while vpcd restarts, so missing heartbeats alone move them
// only after deadAfter. They move sooner if the kernel stops responding too. Every host probes, so that a new leader
// already knows the result.
const (
	probeEvery = 500 * time.Millisecond
	// probesForLoss probes in a row must fail while the store responds. A host that is itself cut off counts none.
	probesForLoss = 5
	// probeIdle is the interval while there is no host to probe.
	probeIdle = 3 * time.Second
)

// Probes check whether a host's kernel responds before ctx ends.
type Probes struct {
	Ping func(context.Context, netip.Addr) bool
	// Confirm uses another protocol before a host counts as lost, in case a firewall has started to drop pings.
	Confirm func(context.Context, netip.Addr) bool
}

// probedHost is the state of the probes of one host.
type probedHost struct {
	// responds is false until a probe succeeds. A firewall may drop all of them.
	responds bool
	missed   int
	rev      uint64 // of the host's record at the last missed probe
}

// miss counts a failed probe. rev is the current revision of the host's record.
func (p probedHost) miss(rev uint64) probedHost {
	if p.missed > 0 && rev != p.rev { // the host is running, so only its probes are lost
		return probedHost{}
	}
	return probedHost{responds: true, missed: p.missed + 1, rev: rev}
}

// lostHosts has the last revision of each lost host's record, by node. A later revision shows that it has returned.
type lostHosts map[string]uint64

type probeTarget struct {
	address netip.Addr
	rev     uint64
}

// probeTargets returns the hosts that count as alive by their records, and have a NAT gateway or were found lost.
func (v *View) probeTargets(self string, lost lostHosts) map[string]probeTarget {
	v.mu.Lock()
	defer v.mu.Unlock()
	targets := map[string]probeTarget{}
	add := func(node string) {
		e := v.entries[networkapi.Key(networkapi.KindHost, node)]
		if host, ok := e.record.(networkapi.Host); ok && node != self && time.Since(e.since) < deadAfter {
			targets[node] = probeTarget{address: host.Underlay, rev: e.rev}
		}
	}
	for node := range lost {
		add(node)
	}
	for _, e := range v.entries {
		if gateway, ok := e.record.(networkapi.Gateway); ok {
			add(gateway.Node)
		}
	}
	return targets
}

func (s *Service) lostHosts() lostHosts {
	if lost := s.lost.Load(); lost != nil {
		return *lost
	}
	return nil
}

// RunProbes detects lost hosts of NAT gateways until ctx ends.
func (s *Service) RunProbes(ctx context.Context, probe Probes) error {
	defer s.lost.Store(nil)
	var hosts map[string]probedHost
	for {
		start := time.Now()
		hosts = s.probeRound(ctx, probe, hosts)
		lost := lostHosts{}
		for node, host := range hosts {
			if host.missed >= probesForLoss {
				lost[node] = host.rev
			}
		}
		if !maps.Equal(lost, s.lostHosts()) {
			s.lost.Store(&lost)
			s.deps.Log.Info("unreachable hosts of NAT gateways changed", "hosts", slices.Sorted(maps.Keys(lost)))
			s.leaderWake()
			s.startAnnouncing()
		}
		pause := probeEvery - time.Since(start)
		if len(hosts) == 0 {
			pause = cadence.Wait(probeIdle)
		}
		if retry.Sleep(ctx, max(pause, time.Millisecond)) != nil {
			return context.Cause(ctx)
		}
	}
}

// probeRound probes each target once, and returns their new states.
func (s *Service) probeRound(ctx context.Context, probe Probes, before map[string]probedHost) map[string]probedHost {
	var probes sync.WaitGroup
	var mu sync.Mutex
	var missed []string
	hosts := map[string]probedHost{}
	for node, target := range s.view.probeTargets(s.deps.Node, s.lostHosts()) {
		probes.Go(func() {
			host := before[node]
			responded := probeOnce(ctx, probe.Ping, target.address)
			if !responded && host.missed == probesForLoss-1 && probeOnce(ctx, probe.Confirm, target.address) {
				host = probedHost{}
			}
			mu.Lock()
			defer mu.Unlock()
			if !responded && host.responds {
				missed = append(missed, node)
			}
			if responded || host.missed < probesForLoss { // without the store, only an established loss is kept
				host = probedHost{responds: responded || host.responds}
			}
			hosts[node] = host
		})
	}
	probes.Wait()
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	if len(missed) == 0 || s.view.trail.CaughtUp(ctx) != nil {
		return hosts
	}
	current := s.view.probeTargets(s.deps.Node, s.lostHosts())
	for _, node := range missed {
		hosts[node] = before[node].miss(current[node].rev)
	}
	return hosts
}

func probeOnce(ctx context.Context, probe func(context.Context, netip.Addr) bool, host netip.Addr) bool {
	ctx, cancel := context.WithTimeout(ctx, probeEvery)
	defer cancel()
	return probe(ctx, host)
}
