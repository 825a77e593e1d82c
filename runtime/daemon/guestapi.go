package daemon

import (
	"context"
	"errors"
	"fmt"

	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/domains/network"
	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/apinames"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/runtime/roles/vpcd"
)

// initNewCloud stores the defaults of a cloud that has no account yet. It must run before the first account is created:
// a cloud with that account and without defaults counts as one that an earlier release created. Unlike the user admin,
// the first account cannot be deleted.
func (p *process) initNewCloud(ctx context.Context, identities *iam.Service) error {
	_, err := identities.Account(ctx, iam.AdministratorAccount)
	switch {
	case errors.Is(err, iam.ErrNoAccount):
		return network.InitDefaults(ctx, p.bucket(networkapi.Bucket))
	case errors.Is(err, kvsync.ErrUnavailable):
		return err
	}
	return nil // a record that cannot be decoded exists too
}

// guestAPIEnabled applies the setting network.guest_api to the cloud's defaults.
func (p *process) guestAPIEnabled(defaults networkapi.Defaults) bool {
	mode := p.cfg.Network.GuestAPI
	return mode == config.GuestAPIOn || mode == config.GuestAPIAuto && defaults.GuestAPI
}

// guestCA returns the name-constrained root certificate that guests trust.
func (p *process) guestCA() ([]byte, error) {
	sealer, err := seal.Load(p.cfg.Node.SealingKey)
	if err != nil {
		return nil, fmt.Errorf("node.sealing_key = %q: %w", p.cfg.Node.SealingKey, err)
	}
	ca, err := apiCA(sealer)
	if err != nil {
		return nil, err
	}
	return ca.Constrained(apinames.GuestDomains(p.cfg.DNS.BaseDomain)...)
}

// markGuestAPI tells this host's agent whether guests have API access.
func (p *process) markGuestAPI(enabled bool) {
	if err := vpcd.MarkGuestAPI(p.cfg.Node.DataDir, enabled); err != nil {
		p.log.Warn("cannot record whether tasks get the API endpoint", "enabled", enabled, "error", err)
	}
}

// taskAPI implements tasks.Services.API.
func (p *process) taskAPI() (url string, ca []byte, err error) {
	if enabled, err := vpcd.HasGuestAPI(p.cfg.Node.DataDir); !enabled {
		return "", nil, err
	}
	ca, err = p.guestCA()
	return apinames.URL(p.cfg.AWS.Region, p.cfg.DNS.BaseDomain), ca, err
}
