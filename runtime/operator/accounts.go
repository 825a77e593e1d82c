package operator

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
)

type (
	// Accounts creates, suspends and deletes accounts.
	Accounts = iam.Service
	// Account is an account's record.
	Account = iam.Account
	// AccountKey is an access key of an account, with its secret.
	AccountKey = iam.Credential
)

// The states of an account during and after its deletion.
const (
	AccountDeleting = iam.AccountDeleting
	AccountDeleted  = iam.AccountDeleted
)

// OpenAccounts opens a cloud's accounts. On a machine without the cloud's sealing key, everything works except
// creating access keys.
func OpenAccounts(cfg *config.Config, conn *messaging.Conn) (*Accounts, error) {
	size, err := cluster.DeclaredSize(cfg)
	if err != nil {
		return nil, err
	}
	sealer, err := cfg.KeyFile().Load()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("node.sealing_key = %q: %w", cfg.Node.SealingKey, err)
	}
	records := kvstore.Open(conn.JetStream(), iam.Bucket, kvstore.WithSize(size))
	return iam.New(iam.Deps{Records: records, Sealer: sealer}), nil
}
