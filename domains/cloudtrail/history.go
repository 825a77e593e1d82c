package cloudtrail

import (
	"context"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
)

// shortHistory is the length of a trimmed history below which the operator is warned.
const shortHistory = 24 * time.Hour

// findTrimmedHistory reports the shares that lose events before their 90 days are over.
func (s *Service) findTrimmedHistory(ctx context.Context) (problems []domainapi.Problem, err error) {
	shares, err := s.log.FullShares(ctx)
	slices.SortFunc(shares, func(a, b auditlog.FullShare) int { return b.Oldest.Stored.Compare(a.Oldest.Stored) })
	for _, share := range shares {
		history := "audit history"
		if share.Caller != "" {
			history += " of calls by " + share.Caller
		}
		severity := domainapi.Notice
		if time.Since(share.Oldest.Stored) < shortHistory {
			severity = domainapi.Warning
		}
		problems = append(problems, domainapi.Problem{
			Account:  share.Account,
			Resource: history,
			Severity: severity,
			Detail: "fills its share of the audit log, which has dropped its events before " +
				share.Oldest.Stored.UTC().Format(time.RFC3339),
			Remedy: "spinifex audit --account " + share.Account,
		})
	}
	return problems, err
}
