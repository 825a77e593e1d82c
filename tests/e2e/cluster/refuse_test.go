package cluster

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// TestWhoMayNotJoin shows every refusal to the one who is refused and in the audit log, and that none of them costs
// anybody else anything.
func TestWhoMayNotJoin(t *testing.T) {
	opts := cloud.Options{Binary: binary}
	node := func(name string) *cloud.Node {
		opts.Name = name
		return cloud.New(t, opts)
	}
	first := node("n1")
	tokens := first.Init(3)
	first.Start()
	first.WaitReady()
	refused := func(n *cloud.Node, token, why string) {
		t.Helper()
		r := n.JoinWith(token, first)
		assert.Equal(t, 1, r.Status, r.Stdout)
		assert.Contains(t, r.Stderr, why)
		assert.NoFileExists(t, filepath.Join(n.Dir, "cluster", "state.json"))
	}

	second, third := node("n2"), node("n3")
	r := second.JoinWith(tokens[0], first)
	require.Equal(t, 0, r.Status, r.Stderr)
	refused(third, tokens[0], "was used by another node")
	refused(node("n2"), tokens[1], "the node name is in use by another machine: n2")

	r = first.Spinifex("cluster", "token", "--valid", "1ms")
	require.Equal(t, 0, r.Status, r.Stderr)
	refused(third, strings.TrimSpace(r.Stdout), "has expired")
	parts := strings.Split(tokens[1], ".")
	parts[2] = strings.Split(tokens[0], ".")[2]
	refused(third, strings.Join(parts, "."), "not for this cluster")
	refused(third, "spxjoin1.x", "invalid join token")
	refused(third, node("elsewhere").Init(3)[0], "not issued by the CA in the token")

	r = third.JoinWith(tokens[1], first)
	require.Equal(t, 0, r.Status, "the refusals have not used the token up: %s", r.Stderr)
	r = third.JoinWith(tokens[1], first)
	require.Equal(t, 0, r.Status, "the same once more: the answer may have been lost: %s", r.Stderr)
	r = first.Spinifex("cluster", "init", "--nodes", "3", "--advertise", "127.0.0.1")
	assert.Contains(t, r.Stderr, "this node is running: stop it")

	assert.Equal(t, map[string]int{"ok": 3, "TokenUsed": 1, "NameTaken": 1, "TokenExpired": 1, "TokenUnknown": 1}, auditOf(t, first, 7))
}

// TestARoleWritesOnlyItsOwn tries with the gateway's user what only others may do.
func TestARoleWritesOnlyItsOwn(t *testing.T) {
	n := cloud.Start(t, cloud.Options{Binary: binary})
	text, err := os.ReadFile(filepath.Join(n.Dir, "nats", "awsgw.json"))
	require.NoError(t, err)
	var c struct{ URL, User, Password string }
	require.NoError(t, json.Unmarshal(text, &c))
	refusals := make(chan error, 16)
	conn, err := nats.Connect(c.URL, nats.UserInfo(c.User, c.Password), nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { refusals <- err }))
	require.NoError(t, err)
	defer conn.Close()
	before := n.Leases()
	for _, subject := range []string{
		"$KV.spinifex-sync.dns.reconcile", "$KV.spinifex-dns-zones.x", "$JS.API.STREAM.PURGE.KV_spinifex-sync",
		"$JS.API.STREAM.DELETE.KV_spinifex-sync", "$JS.API.CONSUMER.CREATE.KV_spinifex-secrets.x", "$JS.API.STREAM.MSG.GET.KV_spinifex-secrets",
	} {
		require.NoError(t, conn.Publish(subject, nil))
		assert.ErrorContains(t, <-refusals, subject)
	}
	js, err := jetstream.New(conn)
	require.NoError(t, err)
	_, err = js.Publish(t.Context(), "$KV.spinifex-sync.quota.test", nil)
	require.NoError(t, err, "its own part of the locks")
	assert.Len(t, n.Leases(), len(before)+1)
	assert.Equal(t, 6, auditOf(t, n, 6)["AccessDenied"])

	_, err = nats.Connect(c.URL, nats.UserInfo(strings.Replace(c.User, "awsgw", "operator", 1), c.Password))
	require.ErrorIs(t, err, nats.ErrAuthorization, "a password is for one user")
}

// auditOf counts the results of the cluster's own events once there are so many.
func auditOf(t *testing.T, n *cloud.Node, want int) map[string]int {
	t.Helper()
	results := map[string]int{}
	testkit.Eventually(t, 20*time.Second, func() (bool, string) {
		r := n.Spinifex("audit", "--service", "cluster", "--output", "json")
		var events []struct{ Code string }
		require.NoError(t, json.Unmarshal([]byte(r.Stdout), &events), r.Stderr)
		clear(results)
		for _, e := range events {
			if e.Code == "" {
				e.Code = "ok"
			}
			results[e.Code]++
		}
		return len(events) >= want, r.Stdout
	})
	return results
}
