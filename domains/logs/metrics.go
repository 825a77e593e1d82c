package logs

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/logs/extract"
	"github.com/mulgadc/spinifex/domains/logs/store"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

const (
	// aggregateFor is how long the values of a metric are combined before they are reported.
	aggregateFor = 5 * time.Second
	// cachedFilters bounds the weight of the compiled metric filters that a daemon keeps.
	cachedFilters = 20_000
	// filterReadTimeout bounds the read of a group's filters, which outlasts a caller that has left.
	filterReadTimeout = 5 * time.Second
	// extractTimeout bounds how long the metrics of a batch delay its response and occupy a handler.
	extractTimeout = 5 * time.Second
)

// observe reports the metrics of the events in w.Stored.
func (s *Service) observe(ctx context.Context, w *store.Write) {
	if len(w.Stored) == 0 || !s.host.FormatEnabled(formats.Monitoring) {
		return
	}
	filters, err := s.filtersOf(ctx, w.StoredIn)
	if err != nil { // the events are stored, so the write must not fail
		s.host.Log.Warn("cannot apply metric filters to a batch", "account", w.Account, "group", w.Group, "error", err)
	}
	now := time.Now()
	err = s.metrics.Observe(extract.Batch{
		Account:  w.Account,
		Group:    w.Group,
		Events:   w.Stored,
		Filters:  filters,
		Ingested: now,
		Deadline: now.Add(extractTimeout),
	})
	minute := now.Unix() / 60
	if err != nil && s.warnedMinute.Swap(minute) != minute {
		s.host.Log.Warn("dropped metrics of log events", "account", w.Account, "group", w.Group, "error", err)
	}
}

func (s *Service) reportMetrics(ctx context.Context) error {
	return s.metrics.Run(ctx, min(aggregateFor, s.host.Config.ReportInterval()))
}

// filtersOf returns a group's compiled filters. Every write reads the group, so a change applies to the next one.
func (s *Service) filtersOf(ctx context.Context, g *store.Group) ([]*extract.Filter, error) {
	if g.Filters == 0 {
		return nil, nil
	}
	if filters, found := s.filters.get(g); found {
		return filters, nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), filterReadTimeout)
	defer cancel()
	stored, err := s.store.Filters(ctx, g, "")
	if err != nil {
		return nil, err
	}
	filters := make([]*extract.Filter, len(stored))
	for i, f := range stored {
		if filters[i], err = extract.Compile(f.Definition, g.Account, s.host.Region); err != nil {
			return nil, fmt.Errorf("compile metric filter %s: %w", f.Name, err)
		}
	}
	s.filters.put(g, filters)
	return filters, nil
}

// filterCache holds compiled filters by the ID of their group. The zero value is empty.
type filterCache struct {
	mu     sync.RWMutex
	groups map[uint64]groupFilters
	total  int
}

type groupFilters struct {
	revision int64
	weight   int
	filters  []*extract.Filter
}

func (c *filterCache) get(g *store.Group) ([]*extract.Filter, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	cached, found := c.groups[g.ID]
	return cached.filters, found && cached.revision == g.FilterRevision
}

func (c *filterCache) put(g *store.Group, filters []*extract.Filter) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.groups == nil {
		c.groups = map[uint64]groupFilters{}
	}
	weight := 0
	for _, f := range filters {
		weight += f.Weight()
	}
	c.total += weight - c.groups[g.ID].weight
	c.groups[g.ID] = groupFilters{revision: g.FilterRevision, weight: weight, filters: filters}
	for id, cached := range c.groups { // evicts at random
		if c.total <= cachedFilters {
			break
		}
		c.total -= cached.weight
		delete(c.groups, id)
	}
}
