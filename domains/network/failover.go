package network

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/cadence"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

const (
	// FailoverLoop is the name of RunFailover in logs.
	FailoverLoop = "network.failover"
	// After a change a host repeats the announcement of its public addresses for announceFor. One may be lost, or
	// overridden by a host that learns of the change later.
	announceEvery = 2 * time.Second
	announceFor   = 10 * time.Second
	// A host that is cut off from the store keeps answering ARP requests for the addresses that have since moved. So
	// the others announce theirs every remindEvery, from shortly before anything can move until remindFor has passed.
	// That limit is there because a node that was removed keeps its record.
	remindEvery = 10 * time.Second
	remindAfter = deadAfter - beatEvery
	remindFor   = time.Hour
)

// divert decides for each port with a standby which of the two serves: the fitter one, and else the port itself. It
// returns the host with those decisions, and the ports that are diverted.
func divert(host *netdriver.Host, hosts hostFitness) (*netdriver.Host, []string) {
	fitnessOf := func(p *netdriver.Port) fitness {
		if p.Diverted {
			return min(diverted, hosts.of(p.Host))
		}
		return hosts.of(p.Host)
	}
	decided := *host
	decided.VPCs = slices.Clone(host.VPCs)
	var moved []string
	for i, v := range host.VPCs {
		for j, p := range v.Ports {
			standby := v.StandbyOf(p)
			if standby == nil {
				continue
			}
			moves := fitnessOf(standby) > fitnessOf(p)
			if moves {
				moved = append(moved, p.ID)
			}
			if moves == p.Diverted {
				continue
			}
			if decided.VPCs[i] == v {
				decided.VPCs[i] = new(*v)
				decided.VPCs[i].Ports = slices.Clone(v.Ports)
			}
			decided.VPCs[i].Ports[j] = new(*p)
			decided.VPCs[i].Ports[j].Diverted = moves
		}
	}
	return &decided, moved
}

// watchedNodes returns the nodes whose heartbeats matter in some VPCs, with their addresses: both nodes of each port
// with a standby, and self. It is nil if no address could change hosts. Standbys imply the format AddressFailover.
func (s *Snapshot) watchedNodes(self string, vpcs []*netdriver.VPC) map[string]netip.Addr {
	involved := map[netip.Addr]bool{}
	for _, v := range vpcs {
		for _, p := range v.Ports {
			if standby := v.StandbyOf(p); standby != nil && standby.Host != p.Host {
				involved[p.Host] = true
				involved[standby.Host] = true
			}
		}
	}
	if len(involved) == 0 {
		return nil
	}
	underlay := s.places().underlay
	nodes := map[string]netip.Addr{self: underlay[self]}
	for node, address := range underlay {
		if involved[address] {
			nodes[node] = address
		}
	}
	return nodes
}

// RunFailover moves the addresses of load balancers away from silent hosts and back, until ctx ends. It needs no leader
// and reads no records: after the loss of a node, neither may be available in time.
func (s *Service) RunFailover(ctx context.Context) error {
	wake, woken := reconciler.NewWake()
	ctx, cancel := context.WithCancel(ctx)
	var rounds sync.WaitGroup
	rounds.Go(func() { s.runRounds(ctx, wake) })
	defer rounds.Wait()
	defer cancel()
	options := reconciler.Options{Name: FailoverLoop, Log: s.deps.Log, Wake: woken}
	return reconciler.New(options, func(ctx context.Context) (reconciler.Result, error) {
		s.driving.Lock()
		defer s.driving.Unlock()
		if s.wanted == nil {
			return reconciler.Result{}, nil
		}
		if _, moved := divert(s.wanted, s.live.current()); slices.Equal(moved, s.diverted) {
			return reconciler.Result{}, nil
		}
		// A change also wakes the host's loop, which repeats what fails here.
		return reconciler.Result{}, s.applyWanted(ctx, false)
	}).Run(ctx)
}

// runRounds exchanges heartbeats until ctx ends, and calls changed when a host's fitness has changed.
func (s *Service) runRounds(ctx context.Context, changed func()) {
	var succeeded time.Time
	for ctx.Err() == nil {
		var pause <-chan time.Time
		if nodes := s.watched.Load(); nodes != nil && *nodes != nil {
			pause = time.After(roundEvery) // not aligned: rounds measure silence, so none may be shorter
			news, err := s.live.round(ctx, *nodes)
			if news {
				s.deps.Log.Info("host liveness changed", "not_ready", fmt.Sprint(s.live.current()))
				changed()
			}
			if err == nil {
				// After a gap, others may have taken this host's addresses and given them up without its noticing.
				if news || time.Since(succeeded) > (silentRounds-1)*roundEvery {
					s.startAnnouncing()
				}
				succeeded = time.Now()
			}
		} else {
			pause = time.After(cadence.Wait(roundEvery))
		}
		select {
		case <-ctx.Done():
		case <-pause:
		}
	}
}

// watchHosts tells the rounds whose heartbeats to read. It runs the first round itself, so that a host that has just
// booted does not claim addresses for guests that do not run yet.
func (s *Service) watchHosts(ctx context.Context, now *Snapshot, host *netdriver.Host) {
	if !s.deps.Driver.Capabilities().Has(netdriver.CapAddressFailover) {
		return
	}
	nodes := now.watchedNodes(s.deps.Node, host.VPCs)
	if previous := s.watched.Load(); nodes != nil && (previous == nil || *previous == nil) {
		if _, err := s.live.round(ctx, nodes); err != nil {
			s.deps.Log.Warn("cannot read the heartbeats of the hosts", "error", err)
		}
	}
	if nodes == nil {
		s.live.forget()
	}
	s.watched.Store(&nodes)
}

func (s *Service) startAnnouncing() {
	s.announceUntil.Store(new(time.Now().Add(announceFor)))
	s.hostWake()
}

// hasMissingHost reports whether a host other than self may be cut off, and still claim addresses that it has lost.
func (s *Snapshot) hasMissingHost(self string, now time.Time) bool {
	for _, e := range s.entries {
		host, isHost := e.record.(networkapi.Host)
		silence := now.Sub(e.since)
		if isHost && host.Node != self && silence >= remindAfter && silence < remindFor {
			return true
		}
	}
	return false
}

// announce repeats the announcement of the host's public addresses if that is due, and returns when the next one is,
// or 0. It follows a pass that has read the records, so a host that is cut off or out of date claims nothing.
func (s *Service) announce(snapshot *Snapshot) (next time.Duration) {
	announcer, ok := s.deps.Driver.(netdriver.Announcer)
	if !ok {
		return 0
	}
	s.driving.Lock()
	defer s.driving.Unlock()
	until := s.announceUntil.Load()
	// A silent host may still answer ARP requests for the addresses that it has lost.
	contested := slices.ContainsFunc(s.wanted.VPCs, func(v *netdriver.VPC) bool {
		return slices.ContainsFunc(v.Ports, func(p *netdriver.Port) bool {
			standby := v.StandbyOf(p)
			return standby != nil && standby.Host == s.deps.Underlay && s.live.current().of(p.Host) == silent
		})
	})
	switch {
	case contested || len(s.lostHosts()) > 0 || until != nil && !time.Now().After(*until):
		next = announceEvery
	case snapshot.hasMissingHost(s.deps.Node, time.Now()):
		next = remindEvery
	default:
		return 0
	}
	if time.Since(s.announced) >= next/2 {
		s.announced = time.Now()
		if err := announcer.Announce(); err != nil {
			s.deps.Log.Warn("cannot announce the host's public addresses", "error", err)
		}
	}
	return next
}
