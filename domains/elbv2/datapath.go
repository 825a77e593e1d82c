package elbv2

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/domains/acm/acmapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

// leader is what the holder of the lease remembers during one term.
type leader struct {
	s     *Service
	term  *controller.Term
	fence *kvstore.Fence
	links map[string]*link // by machine
	// start runs a link until it is stopped or the term ends.
	start func(*link)
	// keys caches configuration.keys until keysChanged.
	keys        map[string]string
	keysChanged atomic.Bool
	// idle is set while there is nothing that a change of another service could matter to.
	idle atomic.Bool
}

func (s *Service) runDataPath(ctx context.Context) error {
	o := controller.Options{
		Lease: s.deps.Lease, Home: s.deps.Bucket(Bucket), Log: s.deps.Log, Observe: s.deps.Observe,
		Debounce: 5 * time.Millisecond,
	}
	return controller.Run(ctx, o, func(ctx context.Context, t *controller.Term) (controller.Pass, error) {
		fence, err := t.Fence(ctx, s.deps.Bucket(Bucket))
		if err != nil {
			return nil, err
		}
		l := &leader{s: s, term: t, fence: fence, links: map[string]*link{}, keys: map[string]string{}}
		l.start = func(k *link) {
			ctx, stop := context.WithCancel(ctx)
			k.stop = stop
			t.Go(ctx, k.run)
		}
		t.Watch(ctx, "load balancers", s.Watch)
		t.Watch(ctx, "machines", l.unlessIdle(s.deps.Machines.Watch))
		t.Watch(ctx, "networks", l.unlessIdle(s.deps.Networks.WatchResources))
		t.Watch(ctx, "certificates", func(ctx context.Context, changed func()) error {
			return s.deps.Certificates.Watch(ctx, func() {
				l.keysChanged.Store(true)
				changed()
			})
		})
		return l.reconcile, nil
	})
}

type watch = func(ctx context.Context, changed func()) error

func (l *leader) unlessIdle(w watch) watch {
	return func(ctx context.Context, changed func()) error {
		return w(ctx, func() {
			if !l.idle.Load() {
				changed()
			}
		})
	}
}

// pass is one look at all load balancers.
type pass struct {
	*leader
	now      time.Time
	machines map[string]*machinesapi.Machine
	plugged  map[string]bool // the interfaces that a machine has
	repaired time.Time       // the latest repair in the cloud, by whichever leader
	revisit  time.Duration
}

// due reports whether a time has come. If not, there will be a pass when it has.
func (p *pass) due(at time.Time) bool {
	wait := at.Sub(p.now)
	if wait > 0 {
		p.revisit = min(cmp.Or(p.revisit, wait), wait)
	}
	return wait <= 0
}

func (l *leader) reconcile(ctx context.Context) (time.Duration, error) {
	l.idle.Store(false)
	if l.keysChanged.Swap(false) {
		clear(l.keys)
	}
	machines, err := l.s.deps.Machines.List(ctx, owner)
	if err != nil {
		return 0, err
	}
	interfaces, err := l.s.deps.Networks.Provided(ctx, requester)
	if err != nil {
		return 0, err
	}
	accounts, err := l.s.records.ReadAll(ctx)
	if err != nil {
		return 0, err
	}
	p := &pass{leader: l, now: time.Now().UTC(), machines: map[string]*machinesapi.Machine{}, plugged: map[string]bool{}}
	for _, m := range machines {
		if p.machines[m.Spec.Name] = m; m.State != machinesapi.Terminated {
			p.plugged[m.Spec.Ports[0].Interface] = true
		}
	}
	for _, account := range accounts {
		for st := range records.Each[status](account) {
			if n := len(st.Repairs); n > 0 && st.Repairs[n-1].At.After(p.repaired) {
				p.repaired = st.Repairs[n-1].At
			}
		}
	}
	err = p.sweep(ctx, accounts, interfaces)
	idle := len(p.plugged) == 0
	for _, account := range accounts {
		if account.Len(kindBalancer)+account.Len(kindGroup)+account.Len(kindRule) > 0 {
			idle, err = false, errors.Join(err, p.account(ctx, newView(account)))
		}
	}
	l.idle.Store(idle)
	return p.revisit, err
}

func (p *pass) account(ctx context.Context, v *view) error {
	if err := v.Fault(); err != nil {
		return err
	}
	vpcs, err := p.s.deps.Networks.Resources(ctx, v.Account)
	if err != nil {
		return err
	}
	if r := records.First(v.Snapshot, func(r *rule) bool { return orphaned(v.Snapshot, r) }); r != nil {
		err = p.write(ctx, r, func(tx *records.Tx) { deleteOrphans(tx, v.Account) })
	}
	for b := range records.Each[balancer](v.Snapshot) {
		err = errors.Join(err, p.balancer(ctx, configuration{view: v, vpcs: vpcs, balancer: b, keys: p.keys}))
	}
	for g := range records.Each[group](v.Snapshot) {
		if v.users()[g.ID] == nil {
			err = errors.Join(err, p.targets(ctx, v, vpcs, g, nil))
		}
	}
	return err
}

// write makes a change under the fence, unless the resource that it is about has been deleted.
func (p *pass) write(ctx context.Context, about record, decide func(*records.Tx)) error {
	account, id := about.Owner()
	_, err := records.Change(ctx, p.s.records, func(tx *records.Tx) (any, error) {
		tx.Guard(p.fence)
		if tx.Snapshot(account).Get(about.Kind(), id) != nil {
			decide(tx)
		}
		return nil, nil
	}, account)
	return err
}

func (p *pass) loadKeys(ctx context.Context, c configuration) error {
	for _, l := range c.listeners()[c.balancer.ID] {
		for _, arn := range l.allCertificates() {
			if _, loaded := p.keys[arn]; loaded {
				continue
			}
			pair, err := p.s.deps.Certificates.KeyPair(ctx, l.Account, arn)
			if errors.Is(err, acmapi.ErrNotFound) {
				p.term.Log.Warn("a listener's certificate no longer exists", "listener", l.ARN, "certificate", arn)
			} else if err != nil {
				return err
			}
			p.keys[arn] = strings.TrimSpace(string(pair.Chain) + "\n" + string(pair.Key))
		}
	}
	return nil
}

// balancer brings one balancer's appliances in line and records how they are.
func (p *pass) balancer(ctx context.Context, c configuration) error {
	if err := p.loadKeys(ctx, c); err != nil {
		return err
	}
	b, interval := c.balancer, p.s.deps.RepairInterval
	old := cmp.Or(records.Find[status](c.Snapshot, b.ID), &status{State: provisioning, Head: statusHead(b)})
	st := new(*old)
	st.Appliances = map[string]appliance{}
	var sightings []sighting
	var event *repair
	for _, z := range b.Zones {
		a := old.Appliances[z.ID]
		seen, err := p.appliance(ctx, c, z, &a)
		if err != nil {
			return fmt.Errorf("%s in %s: %w", b.ARN, z.Name, err)
		}
		a.observe(seen.finding, p.now, interval)
		if a.State != active {
			p.due(p.now.Add(interval))
		}
		if a.repairDue(seen.finding, p.now, interval) && p.due(p.repaired.Add(a.turn(interval))) {
			event, p.repaired = new(a.repair(seen.finding, p.now)), p.now
			event.Zone, event.Node, event.Generation = z.Name, p.s.deps.Node, p.term.Token.Generation
			st.Repairs = append(slices.Clone(st.Repairs[max(0, len(st.Repairs)+1-keptRepairs):]), *event)
		}
		st.Appliances[z.ID], sightings = a, append(sightings, seen)
	}
	if st.summarize(b); !p.s.deps.NetworksCan(netdriver.CapForwarding) {
		st.State, st.Reason = active,
			"No traffic flows: no node has a network driver that forwards packets (network.driver)."
	}
	if !reflect.DeepEqual(old, st) {
		if err := p.write(ctx, b, func(tx *records.Tx) { tx.Put(st) }); err != nil {
			return err
		}
	}
	if event != nil {
		p.term.Log.Warn("load balancer repaired", "balancer", b.ARN, "zone", event.Zone, "action", event.Action,
			"machine", event.Machine, "attempt", event.Attempt, "reason", event.Reason)
	}
	for _, g := range c.groupsOf(b) {
		if err := p.targets(ctx, c.view, c.vpcs, g, sightings); err != nil {
			return err
		}
	}
	return nil
}

// statusHead begins a record of the leader's about a resource.
func statusHead(of record) resource.Head {
	head := of.base().Head
	head.Tags = nil
	return head
}
