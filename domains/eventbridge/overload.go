package eventbridge

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
)

const (
	// Nothing is skipped while less than routeBelow of the stream's size limit waits for the router. Above that, each
	// growth by skipGrowth adds an account.
	routeBelow = 0.75
	skipGrowth = 0.05
	// itemCost stands for the time to read an event or to queue a delivery, which accounts spend in common batches.
	itemCost = 100 * time.Microsecond
	// lossMemory is how long a loss is reported.
	lossMemory = 24 * time.Hour
)

// overload chooses whose events to skip when the router is so far behind that the stream would soon drop everybody's.
// The zero value is ready, and it is safe for concurrent use.
type overload struct {
	mu sync.Mutex
	// cost is the router's recent work for each account.
	cost    map[string]time.Duration
	skipped map[string]bool
	// lowest is the smallest backlog since it passed routeBelow or an account was added. It is 0 below routeBelow.
	lowest float64
}

func (o *overload) charge(account string, cost time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.cost == nil {
		o.cost = map[string]time.Duration{}
		o.skipped = map[string]bool{}
	}
	o.cost[account] += cost
}

// update takes the current backlog. One that shrinks, as after an outage, starts no skipping, even if it wavers.
func (o *overload) update(backlog float64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	costliest := ""
	for account := range o.cost {
		o.cost[account] -= o.cost[account] / 16
		if o.cost[account] > o.cost[costliest] {
			costliest = account
		}
	}
	maps.DeleteFunc(o.cost, func(_ string, cost time.Duration) bool { return cost < itemCost/2 })
	switch {
	case backlog < routeBelow:
		clear(o.skipped)
		o.lowest = 0
	case o.lowest == 0 || backlog <= o.lowest:
		o.lowest = backlog
	case backlog-o.lowest > min(skipGrowth, (1-o.lowest)/2) && costliest != "":
		o.skipped[costliest] = true
		o.lowest = backlog
	}
}

func (o *overload) skips(account string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.skipped[account]
}

// admit reports whether to route an event, and records losses. previous is the last sequence read, or 0 if unknown.
func (s *Service) admit(ctx context.Context, f *feed, previous uint64, event storedEvent) bool {
	if f.overload == nil {
		return true
	}
	if previous > 0 && event.sequence > previous+1 {
		s.noteUnrouted("")
	}
	if event.sequence%routeBatch == 0 {
		backlog, _ := s.host.Events.Backlog(ctx, event.sequence) // 0 after an error, so nothing is skipped in doubt
		f.overload.update(backlog)
	}
	f.overload.charge(event.account, itemCost)
	if !f.overload.skips(event.account) {
		return true
	}
	if f.hasListeners(s.records.Snapshot(event.account)) {
		s.noteUnrouted(event.account)
		s.tally.Add(s.host.Metrics, accountSeries(event.account, "FailedInvocations"), 1)
	}
	return false
}

func (s *Service) noteUnrouted(account string) {
	if last, found := s.unrouted.Load(account); found && time.Since(last.(time.Time)) < time.Minute {
		return
	}
	s.unrouted.Store(account, time.Now())
	s.host.Log.Warn("dropped service events because the router is too far behind", "account", account)
}

func (s *Service) findUnrouted() (problems []domainapi.Problem) {
	for account, last := range s.unrouted.Range {
		at := last.(time.Time)
		if time.Since(at) > lossMemory {
			s.unrouted.CompareAndDelete(account, last)
			continue
		}
		problem := domainapi.Problem{
			Account:  account.(string),
			Resource: "service events",
			Severity: domainapi.Warning,
			Detail:   "were dropped at " + at.UTC().Format(time.RFC3339) + ", because the router was too far behind",
			Remedy:   "spinifex events",
		}
		if problem.Account != "" {
			problem.Remedy += " --account " + problem.Account
		}
		problems = append(problems, problem)
	}
	return problems
}
