package series

import (
	"context"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
)

// maxFoldDelay is how long a fold may be overdue before it is reported.
const maxFoldDelay = 15 * 60

const raiseBudget = "raise cloudwatch.max_mib on every node, or publish fewer metrics"

// findProblems reports from memory what keeps metrics from being stored in full.
func (s *Store) findProblems(context.Context) ([]domainapi.Problem, error) {
	var problems []domainapi.Problem
	report := func(account, resource string, severity domainapi.Severity, detail, remedy string) {
		problems = append(problems, domainapi.Problem{
			Account:  account,
			Resource: resource,
			Severity: severity,
			Detail:   detail,
			Remedy:   remedy,
		})
	}
	s.noteOutages()
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.head
	now := s.now()
	overdue := h.dirtySince != 0 && now > h.dirtySince+int64(s.options.FoldInterval/time.Second)+maxFoldDelay
	switch {
	case s.logLost.Load():
		report("", "metric store", domainapi.Critical, "has lost its log", "spinifex bucket audit")
	case h.isFull():
		report("", "metric store", domainapi.Critical, "rejects custom metrics until its log is compacted",
			"spinifex locks ls")
	case overdue:
		report("", "metric store", domainapi.Warning, "has not compacted its log in time", "spinifex locks ls")
	}
	if now < s.overflowed+24*hour {
		report("", "metric stream", domainapi.Warning, "has dropped services' metrics before they were stored",
			"spinifex metrics")
	}
	for account := range h.manifest.Full {
		report(account, "metric storage", domainapi.Critical, "is full and rejects custom metrics", raiseBudget)
	}
	for account, shortened := range h.manifest.Shortened {
		horizon := time.Unix(shortened.Horizon, 0).UTC().Format(time.RFC3339)
		detail := fmt.Sprintf("before %s was deleted to stay within cloudwatch.max_mib", horizon)
		report(account, "metric history", domainapi.Warning, detail, raiseBudget)
	}
	for account, active := range s.active {
		if now < active.rejected+hour {
			detail := fmt.Sprintf("of %d active custom metrics is reached", s.options.MaxSeries)
			report(account, "metric limit", domainapi.Warning, detail,
				"raise cloudwatch.max_series on every node, or publish fewer metrics")
		}
	}
	return problems, nil
}
