package rds

import (
	"context"

	api "github.com/mulgadc/spinifex/foundation/aws/api/rds"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// addImageProgress adds imageProgress to a page of instances. The lookups share one timeout, so that a slow store does
// not delay the response once for each instance.
func (s *Service) addImageProgress(ctx context.Context, account *records.Snapshot, page []api.DBInstance) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	for n := range page {
		shown := &page[n]
		if d, i := findInstance(account, *shown.DBInstanceIdentifier); i != nil && ctx.Err() == nil {
			shown.StatusInfos = append(shown.StatusInfos, s.imageProgress(ctx, d, i)...)
		}
	}
}

// imageProgress returns a status entry while a new instance waits for a node to build its engine's image.
func (s *Service) imageProgress(ctx context.Context, d *database, i *instance) []api.DBInstanceStatusInfo {
	if i.Status != creating {
		return nil
	}
	for _, server := range d.serversOf(i) {
		// The machine may not exist yet, and the description is correct without its progress.
		if m, err := s.Machines.Get(ctx, d.Account, server.Name); err == nil && (m.Preparing() || m.ImageFailed()) {
			return []api.DBInstanceStatusInfo{{
				StatusType: new("provisioning"), Status: new("preparing"), Normal: new(!m.ImageFailed()),
				Message: new(m.Message),
			}}
		}
	}
	return nil
}
