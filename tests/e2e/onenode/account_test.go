package onenode

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// accountKey is what "account create" and "account root-key" print.
type accountKey struct {
	Account string
	ARN     string
	ID      string `json:"access_key_id"`
	Secret  string `json:"secret_access_key"`
}

func (k accountKey) env() []string {
	return []string{"AWS_ACCESS_KEY_ID=" + k.ID, "AWS_SECRET_ACCESS_KEY=" + k.Secret} // they go before the profile
}

// run has the binary do something that must succeed, and decodes what it prints.
func run(t *testing.T, n *cloud.Node, out any, args ...string) {
	t.Helper()
	r := n.Spinifex(append(args, "--output", "json")...)
	require.Equal(t, 0, r.Status, "%v: %s", args, r.Stderr)
	require.NoError(t, json.Unmarshal([]byte(r.Stdout), out), r.Stdout)
}

// TestAccounts makes an account, works in it, suspends it and has it deleted with a node that dies meanwhile.
func TestAccounts(t *testing.T) {
	t.Parallel()
	n := start(t)
	var admin, root accountKey
	run(t, n, &admin, "account", "create", "Example Ltd")
	assert.Equal(t, "arn:aws:iam::"+admin.Account+":user/admin", admin.ARN)
	zone := func(name string) cloud.Result {
		return n.AWSWith(admin.env(), "route53", "create-hosted-zone", "--name", name, "--caller-reference", name)
	}
	made := zone("account.test")
	require.Equal(t, 0, made.Status, made.Stderr)
	served := func(want bool) {
		t.Helper()
		testkit.Eventually(t, 30*time.Second, func() (bool, string) {
			got := n.Dig("account.test", "SOA")
			return (len(got) > 0) == want, fmt.Sprint(got)
		})
	}
	served(true)

	var state struct{ State string }
	run(t, n, &state, "account", "suspend", admin.Account)
	assert.Equal(t, "suspended", state.State)
	testkit.Eventually(t, 10*time.Second, func() (bool, string) {
		r := n.AWSWith(admin.env(), "sts", "get-caller-identity")
		return r.Status != 0, r.Stdout
	})
	assert.Contains(t, zone("b.test").Stderr, "InvalidClientTokenId")
	run(t, n, &state, "account", "resume", admin.Account)
	run(t, n, &root, "account", "root-key", admin.Account)
	who := n.AWSWith(root.env(), "sts", "get-caller-identity")
	assert.Contains(t, who.Stdout, "arn:aws:iam::"+admin.Account+":root", who.Stderr)

	// The account itself sees who has made a key for it.
	seen := n.AWSWith(admin.env(), "cloudtrail", "lookup-events", "--query", "Events[].EventName", "--output", "text")
	assert.Equal(t, []string{"AccountRootKey", "AccountResume", "AccountSuspend", "CreateHostedZone", "AccountCreate"}, strings.Fields(seen.Stdout), seen.Stderr)
	log := n.Spinifex("audit", "--service", "operator", "--output", "json")
	assert.Contains(t, log.Stdout, root.ID)
	assert.NotContains(t, log.Stdout, root.Secret)
	assert.NotContains(t, log.Stdout, admin.Secret)

	refused := n.Spinifex("account", "delete", admin.Account)
	assert.Equal(t, 2, refused.Status)
	assert.Contains(t, refused.Stderr, "--yes")
	run(t, n, &state, "account", "delete", admin.Account, "--yes", "--wait=false")
	assert.Equal(t, "deleting", state.State)
	n.Kill()
	n.Start()
	n.WaitReady()
	served(false)
	assert.Contains(t, n.AWSWith(admin.env(), "iam", "list-users").Stderr, "InvalidClientTokenId")
	first := n.Spinifex("account", "delete", "000000000001", "--yes")
	assert.Equal(t, 1, first.Status)
	assert.Contains(t, first.Stderr, "cannot be deleted")
}
