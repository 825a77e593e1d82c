package ecr

import (
	"cmp"
	"context"

	api "github.com/mulgadc/spinifex/foundation/aws/api/ecr"
	"github.com/mulgadc/spinifex/foundation/state/btree"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

const registryRows = "g/"

// registrySettings apply to all repositories of an account. An account without any has no row.
type registrySettings struct {
	Account string          `json:"account"`
	Policy  *registryPolicy `json:"policy,omitzero"`
	// Scanning is nil for the default: basic scanning without rules.
	Scanning *api.RegistryScanningConfiguration `json:"scanning,omitzero"`
}

type registryPolicy struct {
	// Text is the policy as it was given. Effective also has the Resource that a statement may leave out.
	Text         string            `json:"text"`
	Effective    string            `json:"effective"`
	PrincipalIDs map[string]string `json:"principal_ids,omitempty"`
}

func (s store) registrySettings(ctx context.Context, account string) (*registrySettings, error) {
	settings, err := btree.Load[registrySettings](ctx, s.table, registryRows+account)
	return cmp.Or(settings, &registrySettings{Account: account}), err
}

// editRegistry changes an account's settings. change may be called several times.
func (s store) editRegistry(ctx context.Context, account string, change func(*registrySettings)) error {
	key := registryRows + account
	return s.table.Update(ctx, key, func(tx *btree.Tx) error {
		stored := btree.Get[registrySettings](tx, key)
		settings := cmp.Or(stored, &registrySettings{Account: account})
		change(settings)
		switch {
		case settings.Policy != nil || settings.Scanning != nil:
			tx.Set(key, settings)
		case stored != nil:
			tx.Delete(key)
		}
		return nil
	})
}

// requireExtendedSettings rejects a setting that a node of an earlier release would drop or ignore.
func (s *Service) requireExtendedSettings(what string) error {
	if s.host.FormatEnabled(formats.ExtendedSettings) {
		return nil
	}
	return invalid(formats.NotEnabled, what)
}
