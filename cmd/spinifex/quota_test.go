package main

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/operator"
)

func TestQuotaAndUsage_SayWhatIsMissing(t *testing.T) {
	dir, conn := startStore(t)
	cfg := testkit.Must(config.Load(config.Source{Host: config.Host{Hostname: "n1", Home: dir},
		Environ: []string{"SPINIFEX_NODE_DATA_DIR=" + dir}}))(t)
	testkit.Must(cfg.KeyFile().LoadOrCreate())(t)
	accounts := testkit.Must(operator.OpenAccounts(cfg, conn))(t)
	account := testkit.Must(accounts.CreateAccount(t.Context(), "team", ""))(t).Account
	output := func(args ...string) string {
		status, stdout, stderr := spinifex(t, append(args, "--data-dir", dir)...)
		require.Equal(t, exitDone, status, stderr)
		return stdout + stderr
	}

	assert.Regexp(t, `(?s)ec2.snapshot-bytes +unknown.*ec2.vpcs +0 .*s3.object-bytes +unknown`,
		output("quota", "ls", account))
	nodes := kvstore.Open(conn.JetStream(), messaging.NodesBucket)
	require.NoError(t, formats.Enable(t.Context(), nodes, []formats.Feature{formats.StorageQuotas}))
	assert.Regexp(t, `s3.object-bytes +0 `, output("quota", "ls", account))

	report := output("usage", "resources")
	assert.Contains(t, report, "no daemon is measuring usage")
	assert.NotContains(t, report, "nats")

	assert.NotContains(t, output("quota", "set", account, "ec2.vpcs", "9"), "deleted")
	testkit.Must(accounts.DeleteAccount(t.Context(), account))(t)
	assert.Contains(t, output("quota", "set", account, "ec2.vpcs", "9"), "has been deleted")
}
