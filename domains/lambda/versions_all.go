package lambda

import (
	"context"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// Versions lists $LATEST and the published versions of all functions. After an error, the list may be incomplete.
func (s *Service) Versions(ctx context.Context) ([]*lambdaapi.Version, error) {
	var all []*lambdaapi.Version
	err := s.eachSnapshot(ctx, func(snap *records.Snapshot) {
		for c := range configsIn(snap) {
			all = append(all, &c.Spec)
		}
	})
	return all, err
}
