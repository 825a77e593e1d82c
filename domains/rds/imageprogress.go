package rds

import (
	"context"

	api "github.com/mulgadc/spinifex/foundation/aws/api/rds"
)

// imageProgress returns a status entry while a new instance waits for a node to build its engine's image.
func (s *Service) imageProgress(ctx context.Context, d *database, i *instance) []api.DBInstanceStatusInfo {
	if i.Status != creating {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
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
