package network

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/cadence"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

const (
	// HostLoop is the name of the host's convergence in logs and metrics.
	HostLoop = "network.host"
	// hostDebounce gathers changes that come together; a change is in force soon after it.
	hostDebounce = 20 * time.Millisecond
	// lookEvery is how often the host is looked at anew, whatever was applied: somebody may have changed it.
	lookEvery = 5 * time.Minute
	// keepEvery is how often the driver adapts to a firewall that was reloaded or a container engine that started.
	keepEvery = 3 * time.Second
	// unbindTime bounds the taking back of what a plug that failed has noted.
	unbindTime = 5 * time.Second
	// beatEvery is how often a host says that it is there, deadAfter how long it may be silent.
	beatEvery = 10 * time.Second
	deadAfter = 35 * time.Second
)

// Deps is what a Service needs from the process.
type Deps struct {
	// Node is this node's name, Underlay its address for traffic between hosts.
	Node     string
	Underlay netip.Addr
	// IPv6 returns the node's global IPv6 addresses, ordered; nil is none.
	IPv6 func() []netip.Addr
	// Driver makes this host's network; required.
	Driver netdriver.Driver
	// Tunnels encrypt the traffic between hosts; nil if the driver cannot.
	Tunnels *Tunnels
	// EC2 is the bucket ec2api.Bucket, Network networkapi.Bucket; required.
	EC2, Network *kvstore.Bucket
	// Lease is the process's vpcd.reconcile lease; required.
	Lease *kvsync.Lease
	// GuestAPI decides whether this host's guests get access to the cloud's APIs; nil means never.
	GuestAPI func(networkapi.Defaults) bool
	// Drained reports whether the node is drained; nil means never.
	Drained func() bool
	// Log receives what the loops do; nil discards it.
	Log *slog.Logger
	// Observe is told of each pass by the loop's name, for metrics; nil is fine. It must not block.
	Observe func(loop string, err error, took time.Duration)
	// Applied is told of the host's network after each pass that succeeded, for the services of its guests; nil is
	// fine.
	Applied func(*netdriver.Host, *Snapshot)
}

// Service keeps the networks of this host, and those things that are one for all hosts. Make one with New.
type Service struct {
	deps Deps
	view *View
	// hostWake and leaderWake ask the loops for a pass.
	hostWake, leaderWake   func()
	hostWoken, leaderWoken <-chan struct{}

	// turn has one element. Who has taken it may run a pass, and use the fields that follow.
	turn   chan struct{}
	looked time.Time // when the host was last looked at
	fault  string    // as it was said last
	// gateways are the NAT gateways on this host after the last pass, as they were said last; nil before the first one.
	gateways []string
	// public are the public addresses that the host's record lists, once publicLoaded is set.
	public       []netip.Addr
	publicLoaded bool
	// tunnelUnpublished means that the last write of the node's Tunnel record failed.
	tunnelUnpublished bool
	// isolationFailed means that the last updateIsolation failed.
	isolationFailed bool

	// driving guards the driver and the fields that follow. Unlike turn, it is never held while waiting for the store.
	driving sync.Mutex
	// wanted and prune are those of the last pass, and diverted the ports that were last diverted.
	wanted    *netdriver.Host
	prune     bool
	diverted  []string
	announced time.Time

	live          *liveness
	watched       atomic.Pointer[map[string]netip.Addr]
	announceUntil atomic.Pointer[time.Time]
	lost          atomic.Pointer[lostHosts]

	// sharedLooked is when the leader last looked at what all hosts share. Only the reconcile uses it.
	sharedLooked time.Time
}

// New makes a Service. It does no I/O.
func New(deps Deps) (*Service, error) {
	if deps.Driver == nil || deps.EC2 == nil || deps.Network == nil || deps.Lease == nil || deps.Node == "" {
		return nil, errors.New("network: Node, Driver, EC2, Network and Lease are required")
	}
	if !deps.Underlay.Is4() {
		return nil, fmt.Errorf("network: the underlay address %q is not an IPv4 address", deps.Underlay)
	}
	deps.Log = cmp.Or(deps.Log, slog.New(slog.DiscardHandler))
	if deps.IPv6 == nil {
		deps.IPv6 = func() []netip.Addr { return nil }
	}
	if deps.Observe == nil {
		deps.Observe = func(string, error, time.Duration) {}
	}
	if deps.Applied == nil {
		deps.Applied = func(*netdriver.Host, *Snapshot) {}
	}
	if deps.Drained == nil {
		deps.Drained = func() bool { return false }
	}
	s := &Service{deps: deps, turn: make(chan struct{}, 1)}
	s.live = &liveness{bucket: deps.Network, node: deps.Node, started: time.Now()}
	s.hostWake, s.hostWoken = reconciler.NewWake()
	s.leaderWake, s.leaderWoken = reconciler.NewWake()
	if deps.Tunnels != nil {
		deps.Tunnels.onChange(s.hostWake)
	}
	s.view = NewView(deps.EC2, deps.Network, func() { s.hostWake(); s.leaderWake() }, deps.Log)
	return s, nil
}

// RunView keeps the copy of the records that the loops read. It returns the cause of ctx.
func (s *Service) RunView(ctx context.Context) error { return s.view.Run(ctx) }

// RunHost keeps this host's network as the records say, until ctx ends. It needs no leader.
func (s *Service) RunHost(ctx context.Context) error {
	if keeper, ok := s.deps.Driver.(netdriver.HostKeeper); ok {
		ctx, cancel := context.WithCancel(ctx)
		var keeping sync.WaitGroup
		keeping.Go(func() { s.keepHost(ctx, keeper) })
		defer keeping.Wait()
		defer cancel()
	}
	return reconciler.New(reconciler.Options{
		Name: HostLoop, Log: s.deps.Log, Wake: s.hostWoken, Debounce: hostDebounce, Resync: lookEvery,
		Observe: func(_ reconciler.Result, err error, took time.Duration) { s.deps.Observe(HostLoop, err, took) },
	}, func(ctx context.Context) (reconciler.Result, error) {
		return s.pass(ctx)
	}).Run(ctx)
}

// keepHost calls the driver's KeepHost until ctx ends. It is no part of a pass, because it must work without the store.
func (s *Service) keepHost(ctx context.Context, keeper netdriver.HostKeeper) {
	for s.take(ctx) == nil {
		s.driving.Lock()
		damaged := keeper.KeepHost(ctx)
		s.driving.Unlock()
		// A pass that cannot read the store is repeated without backoff, and one that cannot repair the host with it.
		if damaged && (!s.looked.IsZero() || s.fault == "") {
			s.looked = time.Time{}
			s.hostWake()
		}
		s.give()
		select {
		case <-ctx.Done():
			return
		case <-time.After(cadence.Wait(keepEvery)):
		}
	}
}

// pass is one of the loop's. When something may be missing there is another one once that is decided.
func (s *Service) pass(ctx context.Context) (reconciler.Result, error) {
	if err := s.take(ctx); err != nil {
		return reconciler.Result{}, err
	}
	defer s.give()
	now, err := s.converge(ctx, false)
	if err != nil {
		return reconciler.Result{}, err
	}
	next := s.announce(now)
	if next == 0 && s.tunnelUnpublished {
		next = firstRevisit
	}
	if next > 0 || now.Complete {
		return reconciler.Result{Revisit: next}, nil
	}
	return reconciler.Result{Revisit: deadAfter}, nil
}

// Converge makes the host's network what the records say now. look reads the host anew before, which happens every few
// minutes anyway.
func (s *Service) Converge(ctx context.Context, look bool) error {
	if err := s.take(ctx); err != nil {
		return err
	}
	defer s.give()
	_, err := s.converge(ctx, look)
	return err
}

func (s *Service) take(ctx context.Context) error {
	select {
	case s.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait for the lock on the host's network: %w", context.Cause(ctx))
	}
}

func (s *Service) give() { <-s.turn }

// converge is one pass. Without complete records it changes nothing, or removes nothing.
func (s *Service) converge(ctx context.Context, look bool) (*Snapshot, error) {
	s.updateIsolation(ctx)
	now, err := s.view.Read(ctx)
	if err != nil {
		return nil, err
	}
	s.restore(ctx, now)
	look = look || time.Since(s.looked) >= lookEvery
	host := netdriver.ForHost(now.VPCs, s.deps.Underlay, now.nodes())
	host.GuestAPI = s.deps.GuestAPI != nil && s.deps.GuestAPI(now.Defaults())
	var fault string
	host.Encrypted, err = s.convergeEncryption(ctx, now)
	if errors.Is(err, netdriver.ErrUnprotected) {
		// The pass continues, because it may have to revoke access. Tunnels starts another after the repair.
		host.Isolated = true
		fault = "VPC traffic with other nodes is stopped: " + err.Error()
	} else if err != nil {
		s.say(ctx, err.Error(), s.gateways)
		return nil, err
	}
	public := publicAddressesOn(host)
	if err := s.listPublic(ctx, public); err != nil {
		return nil, err
	}
	s.watchHosts(ctx, now, host)
	s.driving.Lock()
	s.wanted = host
	// Without this host's own record no port is on it: the places were lost, or are yet to be written.
	prune := now.Complete && now.places().underlay[s.deps.Node].IsValid()
	s.prune = prune
	err = s.applyWanted(ctx, look)
	s.driving.Unlock()
	if err != nil {
		s.looked = time.Time{}
		s.say(ctx, err.Error(), s.gateways)
		return nil, err
	}
	if look {
		s.looked = time.Now()
	}
	if prune {
		s.unlistPublic(ctx, public)
	}
	s.say(ctx, fault, gatewaysOn(host))
	s.deps.Applied(host, now)
	return now, nil
}

// applyWanted gives the driver the network of the last pass, with the addresses of unfit ports diverted. The caller
// holds driving.
func (s *Service) applyWanted(ctx context.Context, look bool) error {
	host, diverted := divert(s.wanted, s.live.current())
	begin := time.Now()
	actions, err := s.deps.Driver.Plan(ctx, host, netdriver.PlanOptions{Observe: look, Prune: s.prune})
	if err != nil {
		return fmt.Errorf("plan the host's network: %w", err)
	}
	planned := time.Since(begin)
	if err = s.deps.Driver.Apply(ctx, actions); err != nil {
		err = fmt.Errorf("apply %d changes to the host's network: %w", len(actions), err)
	}
	if len(actions) > 0 {
		s.deps.Log.Info("host network changed", "actions", len(actions), "first", actions[0].String(), "looked", look,
			"plan_ms", planned.Milliseconds(), "apply_ms", (time.Since(begin) - planned).Milliseconds(), "failed",
			err != nil)
	}
	if !slices.Equal(diverted, s.diverted) {
		s.diverted = diverted
		s.deps.Log.Info("diverted interfaces changed", "interfaces", diverted)
		s.startAnnouncing()
	}
	return err
}

// restore writes anew where things of this host are, when the bucket has lost it.
func (s *Service) restore(ctx context.Context, now *Snapshot) {
	for key, e := range now.entries {
		if !e.lost || nodeOf(e.record) != s.deps.Node {
			continue
		}
		value, err := encodePlace(e.record)
		if err == nil {
			_, err = s.deps.Network.Create(ctx, key, value)
		}
		s.deps.Log.Warn("placement record was lost; rewriting it", "key", key, "error", err)
	}
}

// gatewaysOn are the NAT gateways that a host translates for.
func gatewaysOn(host *netdriver.Host) []string {
	ids := []string{}
	for _, v := range host.VPCs {
		for _, n := range v.NATGateways {
			if n.Host == host.Underlay {
				ids = append(ids, n.ID)
			}
		}
	}
	slices.Sort(ids)
	return ids
}

// say tells the cloud what is wrong with this host and which NAT gateways it has, when that has changed.
func (s *Service) say(ctx context.Context, fault string, gateways []string) {
	fault, _, _ = strings.Cut(fault, "\n")
	if fault == s.fault && s.gateways != nil && slices.Equal(gateways, s.gateways) {
		return
	}
	if err := s.beat(ctx, fault, gateways); err != nil {
		s.deps.Log.Warn("cannot write the host record", "error", err)
		return
	}
	s.fault, s.gateways = fault, gateways
}

// RunBeat says every few seconds that this host is there, until ctx ends.
func (s *Service) RunBeat(ctx context.Context) error {
	ticker := time.NewTicker(beatEvery)
	defer ticker.Stop()
	for failures := 0; ; {
		err := s.take(ctx)
		if err == nil {
			err = s.beat(ctx, s.fault, s.gateways)
			s.give()
		}
		failures++
		if err == nil {
			failures = 0
		}
		// Any election in the store can fail one write, and nothing moves before deadAfter.
		if failures == 2 && ctx.Err() == nil {
			s.deps.Log.Warn("cannot write the host record; its NAT gateways may move", "error", err)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-ticker.C:
		}
	}
}

// beat writes the host's record. Its revision is the sign of life.
func (s *Service) beat(ctx context.Context, fault string, gateways []string) error {
	if err := s.loadPublic(ctx); err != nil {
		return err
	}
	host := &networkapi.Host{Node: s.deps.Node, Underlay: s.deps.Underlay, IPv6: s.deps.IPv6(),
		Driver: s.deps.Driver.Name(), Fault: fault, Gateways: gateways, Draining: s.deps.Drained()}
	host.PublicAddresses = s.public
	for _, c := range s.deps.Driver.Capabilities() {
		host.Capabilities = append(host.Capabilities, string(c))
	}
	value, err := kvstore.NewStore[networkapi.Host](s.deps.Network, networkapi.Version).Encode(host)
	if err != nil {
		return err
	}
	_, err = s.deps.Network.Put(ctx, networkapi.Key(networkapi.KindHost, s.deps.Node), value)
	return err
}

// Plug gives a network interface to a guest on this host: the device in the network namespace at a path. It returns
// when packets can flow. An interface that is attached to something on another host is refused.
func (s *Service) Plug(ctx context.Context, id, namespace, device string) error {
	if err := s.take(ctx); err != nil {
		return err
	}
	defer s.give()
	now, err := s.view.Read(ctx)
	if err != nil {
		return err
	}
	if !s.deps.Driver.Capabilities().Has(netdriver.CapForwarding) {
		return fmt.Errorf("plug %s: node %s does not provide networking: network.driver is %s", id, s.deps.Node,
			s.deps.Driver.Name())
	}
	unbind, err := s.bind(ctx, now, id, namespace, device)
	if err != nil {
		return err
	}
	if err := s.plug(ctx, id, namespace, device); err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), unbindTime)
		defer cancel()
		return errors.Join(err, unbind(ctx))
	}
	return nil
}

// PlugEndpoint gives an interface of a VPC endpoint to what answers there on this host, as Plug does. Each host has
// one.
func (s *Service) PlugEndpoint(ctx context.Context, id, namespace, device string) error {
	if err := s.take(ctx); err != nil {
		return err
	}
	defer s.give()
	return s.plug(ctx, id, namespace, device)
}

// plug converges until the interface can be plugged in, and does it. The caller has the turn.
func (s *Service) plug(ctx context.Context, id, namespace, device string) error {
	for look := false; ; look = true {
		now, err := s.converge(ctx, look)
		if err != nil {
			return err
		}
		vpc, port := findPort(now.VPCs, id)
		if port == nil {
			return fmt.Errorf("plug %s: the interface was deleted", id)
		}
		s.driving.Lock()
		err = s.deps.Driver.Plug(ctx, vpc, port, namespace, device)
		s.driving.Unlock()
		if !errors.Is(err, netdriver.ErrNotApplied) || look {
			return err
		}
	}
}

func findPort(vpcs []*netdriver.VPC, id string) (*netdriver.VPC, *netdriver.Port) {
	for _, v := range vpcs {
		if i := slices.IndexFunc(v.Ports, func(p *netdriver.Port) bool { return p.ID == id }); i >= 0 {
			return v, v.Ports[i]
		}
		if slices.Contains(v.GatewayEndpoints(), id) {
			return v.EndpointPort(id)
		}
		if id == v.APILink() {
			return v.APIPort()
		}
	}
	return nil, nil
}

// bind notes that an interface is on this host, unless its attachment says so. unbind notes again what was noted
// before.
func (s *Service) bind(ctx context.Context, now *Snapshot, id, namespace,
	device string) (unbind func(context.Context) error, err error) {
	record := now.networkInterface(id)
	switch {
	case record == nil:
		return nil, fmt.Errorf("plug %s: no such network interface", id)
	case record.Type == natInterface || record.Type == endpointInterface:
		return nil, fmt.Errorf("plug %s: it is managed by %s", id, record.Requester)
	case record.Attachment != nil && record.Attachment.Host == s.deps.Node:
		return func(context.Context) error { return nil }, nil
	case record.Attachment != nil && record.Attachment.Host != "":
		return nil, fmt.Errorf("plug %s: it is attached to %s on node %s", id, record.Attachment.Instance,
			record.Attachment.Host)
	}
	key := networkapi.Key(networkapi.KindPort, id)
	put := func(ctx context.Context, port networkapi.Port) error {
		value, err := encodePlace(port)
		if err == nil {
			_, err = s.deps.Network.Put(ctx, key, value)
		}
		return err
	}
	unbind = func(ctx context.Context) error {
		if before, ok := now.entries[key].record.(networkapi.Port); ok {
			return put(ctx, before)
		}
		return s.deps.Network.Delete(ctx, key)
	}
	return unbind, put(ctx, networkapi.Port{Node: s.deps.Node, Namespace: namespace, Device: device})
}

// Unplug takes an interface that was plugged in by hand from its guest, on whichever host it is.
func (s *Service) Unplug(ctx context.Context, id string) error {
	if err := s.deps.Network.Delete(ctx, networkapi.Key(networkapi.KindPort, id)); err != nil {
		return fmt.Errorf("unplug %s: %w", id, err)
	}
	return s.Converge(ctx, false)
}
