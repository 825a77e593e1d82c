package health

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/mulgadc/spinifex/domains/domainapi"
)

const (
	interval = 30 * time.Second
	// CheckTimeout bounds one run of all checks.
	CheckTimeout = 10 * time.Second
	// maxListed bounds the problems that a Result lists, and maxText their texts, in characters.
	maxListed = 20
	maxText   = 400
)

// Result is the outcome of one check.
type Result struct {
	Check string `json:"check"`
	// Problems lists the most severe problems. Counts includes those that are not listed.
	Problems []domainapi.Problem        `json:"problems,omitzero"`
	Counts   map[domainapi.Severity]int `json:"counts,omitzero"`
	// Error says why the check could not see every resource.
	Error string `json:"error,omitzero"`
	// Local says that other daemons may find other problems.
	Local bool `json:"local,omitzero"`
}

// Monitor runs health checks. It is safe for concurrent use.
type Monitor struct {
	checks []*check
	// running has a value during a run, which owns the checks' state.
	running chan struct{}
	latest  atomic.Pointer[[]Result]
}

type check struct {
	domainapi.HealthCheck
	firstSeen map[resourceKey]time.Time
}

type resourceKey struct{ account, resource string }

// NewMonitor returns a Monitor of the checks. Until its first run, every check counts as failed.
func NewMonitor(checks []domainapi.HealthCheck) *Monitor {
	m := &Monitor{running: make(chan struct{}, 1)}
	var results []Result
	for _, c := range checks {
		m.checks = append(m.checks, &check{HealthCheck: c})
		results = append(results, Result{Check: c.Name, Error: "the check has not run yet"})
	}
	m.latest.Store(&results)
	return m
}

// Run runs the checks periodically until ctx ends.
func (m *Monitor) Run(ctx context.Context) error {
	for {
		if _, err := m.Check(ctx); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(interval):
		}
	}
}

// Check runs all checks now. It fails only when ctx ends while another run is in progress.
func (m *Monitor) Check(ctx context.Context) ([]Result, error) {
	select {
	case m.running <- struct{}{}:
		defer func() { <-m.running }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, CheckTimeout, fmt.Errorf("not finished within %v", CheckTimeout))
	defer cancel()
	results := make([]Result, len(m.checks))
	var group sync.WaitGroup
	for i, c := range m.checks {
		group.Go(func() { results[i] = c.run(ctx) })
	}
	group.Wait()
	m.latest.Store(&results)
	return results, nil
}

func (c *check) run(ctx context.Context) Result {
	problems, err := c.Find(ctx)
	result := Result{Check: c.Name, Local: c.Local, Counts: map[domainapi.Severity]int{}}
	now := time.Now()
	seen := make(map[resourceKey]time.Time, len(problems))
	if err != nil {
		result.Error = oneLine(err.Error())
		// A problem that the check could not see this time may still be there.
		for key, since := range c.firstSeen {
			seen[key] = since
		}
	}
	for i := range problems {
		p := &problems[i]
		key := resourceKey{p.Account, p.Resource}
		since, known := c.firstSeen[key]
		if !known {
			since = now
		}
		seen[key] = since
		if now.Sub(since) < p.Grace {
			p.Severity = domainapi.Notice
		}
		result.Counts[p.Severity]++
	}
	c.firstSeen = seen

	slices.SortFunc(problems, func(a, b domainapi.Problem) int {
		return cmp.Or(
			cmp.Compare(slices.Index(severities(), a.Severity), slices.Index(severities(), b.Severity)),
			strings.Compare(a.Account, b.Account),
			strings.Compare(a.Resource, b.Resource),
		)
	})
	for _, p := range problems[:min(len(problems), maxListed)] {
		p.Resource = oneLine(p.Resource)
		p.Detail = oneLine(p.Detail)
		p.Remedy = oneLine(p.Remedy)
		result.Problems = append(result.Problems, p)
	}
	return result
}

// severities lists the most severe first.
func severities() []domainapi.Severity {
	return []domainapi.Severity{domainapi.Critical, domainapi.Warning, domainapi.Notice}
}

// oneLine makes text safe for an operator's terminal: parts of it come from users and their guests.
func oneLine(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, fmt.Sprintf("%.*s", maxText, text))
}
