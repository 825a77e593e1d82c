package operator

import (
	"context"
	"slices"

	"github.com/mulgadc/spinifex/domains/all"
	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// PolicyChanges says whose access changes when AWS managed policies get their published statements.
type PolicyChanges struct {
	// Applied is true if the cloud already uses the published statements.
	Applied    bool                  `json:"applied"`
	Principals []iam.PrincipalChange `json:"principals"`
}

// ListPolicyChanges returns the changes in an account, or in all accounts for "". It reads the store instead of calling
// a daemon, so that it works before any node is upgraded.
func ListPolicyChanges(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, account string,
) (PolicyChanges, error) {
	accounts, err := OpenAccounts(cfg, conn)
	if err != nil {
		return PolicyChanges{}, err
	}
	if account != "" {
		if _, err := accounts.Account(ctx, account); err != nil {
			return PolicyChanges{}, err
		}
	}
	enabled, err := formats.Read(ctx, kvstore.Open(conn.JetStream(), messaging.NodesBucket))
	if err != nil {
		return PolicyChanges{}, err
	}
	principals, err := accounts.ManagedPolicyChanges(ctx, account, all.Actions())
	return PolicyChanges{Applied: slices.Contains(enabled, formats.ManagedPolicies), Principals: principals}, err
}
