package route53

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/domains/route53/probe"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	// monitorGap is the least time between two passes, which look at every check.
	monitorGap   = 100 * time.Millisecond
	monitorRetry = time.Second
	// rollCallEvery is how often the nodes are asked who makes probes, while there is something to probe.
	rollCallEvery = 5 * time.Second
	// storeEvery is how old the stored times of a check get while nothing else changes.
	storeEvery = time.Minute
	// probesPerPass spreads the checks over time when all are due at once, as for a new leader.
	probesPerPass = 100
	// probesPerAccount bounds an account's probes under way on each node, so that its silent endpoints delay its own
	// checks and nobody else's.
	probesPerAccount = 256
)

// monitor runs the health checks and publishes the routing signals, for one term of the realizer's lease.
//
// It gives each region of a check to one live node. A node that does not answer reports nothing, so it changes no
// verdict, and its regions go to the others. Only run's goroutine uses the fields, except hints and outcomes.
type monitor struct {
	s      *Service
	fence  *kvstore.Fence
	writer dnsapi.SignalWriter
	log    *slog.Logger
	hints  *hints
	woken  <-chan struct{}

	checks      map[string]*monitored        // by id
	collections map[string]*collectionRecord // by key
	// complete is set once a watch has named every record.
	complete bool
	// published is nil while it is not known.
	published map[string]dnsapi.Signal

	// alarmsDue is when the alarms are read next.
	alarmsDue time.Time

	nodes  []probe.Node
	called time.Time
	// guarded are the addresses of all nodes that have answered in this term: a silent one is still a node.
	guarded map[netip.Addr]bool
	// underWay counts the probes of each account.
	underWay map[string]*atomic.Int64
	outcomes chan outcomeOfProbe
	probes   sync.WaitGroup
}

// monitored is a health check with its state.
type monitored struct {
	*checkRecord
	health      *healthRecord
	due, stored time.Time
	dirty       bool
}

type outcomeOfProbe struct {
	check   *checkRecord
	regions []string
	report  report
}

func (s *Service) newMonitor(fence *kvstore.Fence, writer dnsapi.SignalWriter, log *slog.Logger) *monitor {
	wake, woken := reconciler.NewWake()
	return &monitor{
		s: s, fence: fence, writer: writer, log: log, hints: newHints(wake), woken: woken,
		checks: map[string]*monitored{}, collections: map[string]*collectionRecord{},
		guarded: map[netip.Addr]bool{}, underWay: map[string]*atomic.Int64{},
		outcomes: make(chan outcomeOfProbe, 16*probesPerPass),
	}
}

// run makes passes until ctx ends. The first one waits for the watch, which names every record. Without anything to
// probe it has no timer.
func (m *monitor) run(ctx context.Context) {
	defer m.probes.Wait()
	var due <-chan time.Time
	for failing := false; ; {
		select {
		case <-m.woken:
		case <-due:
		case <-ctx.Done():
			return
		}
		next, err := m.pass(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			m.log.InfoContext(ctx, "health checks are delayed", "error", err)
		}
		if failing = err != nil; failing {
			next = time.Now().Add(monitorRetry)
		}
		if due = nil; !next.IsZero() {
			due = time.After(time.Until(next))
		}
		if retry.Sleep(ctx, monitorGap) != nil {
			return
		}
	}
}

// pass returns when the next probe or poll is due, zero for never.
func (m *monitor) pass(ctx context.Context) (next time.Time, err error) {
	if err := m.refresh(ctx); err != nil || m.published == nil {
		return next, err
	}
	for range len(m.outcomes) {
		o := <-m.outcomes
		if c := m.checks[o.check.ID]; c != nil && c.Revision == o.check.Revision && c.Created.Equal(o.check.Created) {
			c.observe(o.regions, o.report)
		}
	}
	next, probeErr := m.startProbes(ctx)
	nextPoll, alarmErr := m.pollAlarms(ctx)
	if next.IsZero() || !nextPoll.IsZero() && nextPoll.Before(next) {
		next = nextPoll
	}
	balancers, balancerErr := m.s.balancers(ctx)
	if err := m.store(ctx, balancers); err != nil {
		return next, err // a verdict that the next leader would not know is not published
	}
	return next, errors.Join(probeErr, alarmErr, balancerErr, m.publish(ctx, balancers))
}

func (c *monitored) observe(regions []string, r report) {
	for _, region := range regions {
		news := c.health.observe(region, r, value(c.Config.FailureThreshold))
		c.dirty = c.dirty || news || time.Since(c.stored) >= storeEvery
	}
}

// startProbes starts those that are due.
func (m *monitor) startProbes(ctx context.Context) (next time.Time, err error) {
	now, started := time.Now(), 0
	for _, c := range m.checks {
		if c.scheme() == "" || value(c.Config.Disabled) {
			continue
		}
		if !c.due.After(now) && started < probesPerPass && m.hasRoom(c.Account) {
			if err := m.rollCall(ctx); err != nil {
				return next, err
			}
			m.startProbe(ctx, c.checkRecord)
			c.due, started = now.Add(time.Duration(value(c.Config.RequestInterval))*time.Second), started+1
		}
		if next.IsZero() || c.due.Before(next) {
			next = c.due
		}
	}
	return next, nil
}

func (m *monitor) hasRoom(account string) bool {
	if m.underWay[account] == nil {
		m.underWay[account] = new(atomic.Int64)
	}
	return m.underWay[account].Load() < int64(probesPerAccount*max(1, len(m.nodes)))
}

func (m *monitor) rollCall(ctx context.Context) error {
	if time.Since(m.called) < rollCallEvery {
		return nil
	}
	nodes, err := m.s.deps.Probers.Nodes(ctx)
	if len(nodes) == 0 {
		return errors.Join(errors.New("no node is running probes"), err)
	}
	slices.SortFunc(nodes, func(a, b probe.Node) int { return cmp.Compare(a.Name, b.Name) })
	m.nodes, m.called = nodes, time.Now()
	for _, n := range nodes {
		for _, addr := range n.Addrs {
			m.guarded[addr] = true
		}
	}
	return nil
}

// startProbe deals a check's regions out to the nodes. A node makes one probe for all of its regions.
func (m *monitor) startProbe(ctx context.Context, c *checkRecord) {
	target, dealt := c.target(), map[string][]string{}
	target.Nodes = slices.Collect(maps.Keys(m.guarded))
	for i, region := range c.regions() {
		name := m.nodes[(int(c.ID[0])+i)%len(m.nodes)].Name
		dealt[name] = append(dealt[name], region)
	}
	underWay := m.underWay[c.Account]
	underWay.Add(int64(len(dealt)))
	for name, regions := range dealt {
		m.probes.Go(func() {
			defer underWay.Add(-1)
			start := time.Now()
			result, err := m.s.deps.Probers.Probe(ctx, name, target)
			if err != nil {
				m.log.DebugContext(ctx, "cannot run probe", "node", name, "check", c.ID, "error", err)
				return
			}
			select {
			case m.outcomes <- outcomeOfProbe{c, regions, report{result, start.UTC(), time.Since(start)}}:
				m.hints.wake()
			case <-ctx.Done():
			}
		})
	}
}

// healthy is the verdict of a check.
func (m *monitor) healthy(c *monitored) bool {
	healthy := true
	switch {
	case value(c.Config.Disabled):
	case c.calculated():
		var up int32
		for _, id := range c.Config.ChildHealthChecks {
			if child := m.checks[id]; child != nil && !child.calculated() && m.healthy(child) {
				up++
			}
		}
		healthy = up >= value(c.Config.HealthThreshold)
	default:
		healthy = c.health.healthy(c.regions())
	}
	return healthy != value(c.Config.Inverted)
}
