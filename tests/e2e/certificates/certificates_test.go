// Package certificates tests how hosts with single roles renew their certificates.
package certificates

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const day = 24 * time.Hour

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

func formCluster(t *testing.T, binary string) []*cloud.Node {
	t.Helper()
	return cloud.Form(t, cloud.Options{Binary: binary, Env: []string{"SPINIFEX_MACHINES_DRIVER=none"}}, 3)
}

// clusterCA reads the CA from a node's data directory.
func clusterCA(t *testing.T, node *cloud.Node) *pki.CA {
	t.Helper()
	unwrapper, err := pki.LoadUnwrapper(filepath.Join(node.Dir, "cluster", "pki"))
	require.NoError(t, err)
	wrapped, err := os.ReadFile(filepath.Join(node.Dir, "cluster", "secrets.wrapped"))
	require.NoError(t, err)
	plain, err := unwrapper.Open(wrapped, "secrets."+node.Name())
	require.NoError(t, err)
	var secrets map[string][]byte
	require.NoError(t, json.Unmarshal(plain, &secrets))
	ca, err := pki.ParseCA(secrets["ca"], secrets["ca_key"])
	require.NoError(t, err)
	return ca
}

func issue(t *testing.T, node *cloud.Node, host, role string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), host)
	result := node.Spinifex("cluster", "certificate", "--role", role, "--host", host, dir)
	require.Zero(t, result.Status, result.Stderr)
	return dir
}

// issueAged is issue for a certificate with only the given time left.
func issueAged(t *testing.T, node *cloud.Node, host, role string, left time.Duration) string {
	t.Helper()
	dir := issue(t, node, host, role)
	ca := clusterCA(t, node)
	request, err := pki.Request(dir)
	require.NoError(t, err)
	certificate, err := ca.Sign(request, pki.Name{Node: host, Use: role}, time.Now().Add(left-90*day))
	require.NoError(t, err)
	_, err = pki.Save(dir, certificate, ca.Certificate())
	require.NoError(t, err)
	return dir
}

func load(t *testing.T, dir string) *pki.Identity {
	t.Helper()
	id, err := pki.Load(dir)
	require.NoError(t, err)
	return id
}

// startRole starts a role on a host of its own, connected to one node.
func startRole(t *testing.T, node *cloud.Node, host, role, certificate string) *cloud.Node {
	t.Helper()
	key, err := os.ReadFile(filepath.Join(node.Dir, "keys", "sealing.key"))
	require.NoError(t, err)
	keyFile := filepath.Join(t.TempDir(), "sealing.key")
	require.NoError(t, os.WriteFile(keyFile, key, 0o600))
	edge := cloud.New(t, cloud.Options{
		Binary: binary, Name: host, Role: role, NATS: "tls://" + node.NATS, SealingKey: keyFile,
		Env: []string{
			"SPINIFEX_NATS_SERVERS=3", "SPINIFEX_NATS_CERTIFICATE=" + certificate, "SPINIFEX_MACHINES_DRIVER=none",
		},
	})
	edge.Start()
	return edge
}

func awaitLog(t *testing.T, node *cloud.Node, text string) {
	t.Helper()
	testkit.Eventually(t, 2*time.Minute, func() (bool, string) {
		require.True(t, node.Process().Running(), node.Output())
		return strings.Contains(node.Output(), text), "the log of " + node.Name() + " lacks " + text
	})
}

func awaitRenewal(t *testing.T, edge *cloud.Node, dir string) {
	t.Helper()
	awaitLog(t, edge, `msg="certificate renewed"`)
	assert.WithinDuration(t, time.Now().Add(90*day), load(t, dir).Expires(), time.Hour)
}

func metrics(t *testing.T, node *cloud.Node) string {
	t.Helper()
	response, err := http.Get("http://" + node.Telemetry + "/metrics")
	require.NoError(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return string(text)
}

func TestRenewal(t *testing.T) {
	nodes := formCluster(t, binary)
	t.Run("EveryRoleRenews", func(t *testing.T) { everyRoleRenews(t, nodes) })
	t.Run("RestartAfterKill", func(t *testing.T) { restartAfterKill(t, nodes) })
	t.Run("FailureIsReportedAndRetried", func(t *testing.T) { failureIsReportedAndRetried(t, nodes) })
	t.Run("OnlyOwnValidCertificate", func(t *testing.T) { onlyOwnValidCertificate(t, nodes) })
	t.Run("ReconnectAfterOldExpiry", func(t *testing.T) { reconnectAfterOldExpiry(t, nodes) })
}

func everyRoleRenews(t *testing.T, nodes []*cloud.Node) {
	for _, role := range []string{"dns", "awsgw", "vpcd", "agent", "daemon"} {
		dir := issueAged(t, nodes[0], "edge-"+role, role, 25*day)
		edge := startRole(t, nodes[1], "edge-"+role, role, dir)
		awaitRenewal(t, edge, dir)
		assert.Regexp(t, `(?m)^spinifex_certificate_remaining_seconds\S* 7\.?77`, metrics(t, edge))
		edge.Kill()
	}
}

func restartAfterKill(t *testing.T, nodes []*cloud.Node) {
	dir := issueAged(t, nodes[0], "killed", "dns", 25*day)
	edge := startRole(t, nodes[1], "killed", "dns", dir)
	awaitRenewal(t, edge, dir)
	edge.Kill()
	renewed := load(t, dir).Leaf()
	edge.Start()
	awaitLog(t, edge, "msg=ready")
	assert.Equal(t, renewed.Raw, load(t, dir).Leaf().Raw, "a certificate that is not due stays")
}

func failureIsReportedAndRetried(t *testing.T, nodes []*cloud.Node) {
	dir := issueAged(t, nodes[0], "stuck", "dns", 10*day)
	// The process can read the directory, but not write to it.
	const script = `mount --bind -o ro "$0" "$0" && exec "$@"`
	edge := cloud.New(t, cloud.Options{
		Binary: binary, Name: "stuck", Role: "dns", NATS: "tls://" + nodes[1].NATS,
		Env:     []string{"SPINIFEX_NATS_SERVERS=3", "SPINIFEX_NATS_CERTIFICATE=" + dir},
		Command: []string{"unshare", "--user", "--map-root-user", "--mount", "sh", "-c", script, dir},
	})
	edge.Start()
	awaitLog(t, edge, `level=WARN msg="cannot renew the certificate yet"`)
	awaitLog(t, edge, "msg=ready")
	doctor := nodes[2].Spinifex("doctor")
	assert.Equal(t, 1, doctor.Status)
	assert.Regexp(t, `fault: the certificate of dns on stuck expires at .*read-only file system`, doctor.Stdout)
	assert.Regexp(t, `(?m)^spinifex_certificate_overdue\S* 1$`, metrics(t, edge))

	result := nodes[0].Spinifex("cluster", "certificate", "--role", "dns", "--host", "stuck", dir)
	require.Zero(t, result.Status, result.Stderr)
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		report := nodes[2].Spinifex("doctor").Stdout
		return report != "" && !strings.Contains(report, "certificate"), report
	})
	assert.Regexp(t, `(?m)^spinifex_certificate_overdue\S* 0$`, metrics(t, edge))
}

func onlyOwnValidCertificate(t *testing.T, nodes []*cloud.Node) {
	revoked := issueAged(t, nodes[0], "edge", "dns", 25*day)
	result := nodes[0].Spinifex("cluster", "revoke", "edge")
	require.Zero(t, result.Status, result.Stderr)
	own := issue(t, nodes[0], "edge", "dns")
	other := issue(t, nodes[0], "other", "dns")
	// The nodes disconnect the host when they learn of the revocation, and the client then reconnects.
	conn, err := nats.Connect("tls://"+nodes[0].NATS, nats.Secure(load(t, own).Client()))
	require.NoError(t, err)
	defer conn.Close()
	renew := func(dir string) (response string) {
		renewal, err := load(t, dir).Renewal()
		require.NoError(t, err)
		request, err := json.Marshal(renewal)
		require.NoError(t, err)
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			reply, err := conn.Request("spinifex.certificates.renew.edge", request, 5*time.Second)
			if err != nil {
				return false, err.Error()
			}
			response = string(reply.Data)
			return true, ""
		})
		return response
	}
	assert.Contains(t, renew(own), `{"certificate":`)
	assert.Contains(t, renew(revoked), "was revoked")
	assert.Contains(t, renew(other), "not for a role of edge")
}

func reconnectAfterOldExpiry(t *testing.T, nodes []*cloud.Node) {
	testkit.RequireFull(t)
	dir := issueAged(t, nodes[0], "brief", "dns", 20*time.Second)
	oldExpiry := load(t, dir).Expires()
	edge := startRole(t, nodes[1], "brief", "dns", dir)
	awaitRenewal(t, edge, dir)
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		return time.Since(oldExpiry) > time.Second, "the old certificate is still valid"
	})
	require.NotContains(t, edge.Output(), "connection to NATS restored")
	nodes[1].Kill()
	nodes[1].Start()
	awaitLog(t, edge, "connection to NATS restored")
}

func TestRenewal_NodesOfLastRelease(t *testing.T) {
	testkit.RequireFull(t)
	release, err := process.BaselineBinary(t.Context())
	require.NoError(t, err)
	installed := filepath.Join(t.TempDir(), "spinifex")
	require.NoError(t, os.Symlink(release, installed))
	nodes := formCluster(t, installed)
	dir := issueAged(t, nodes[0], "edge", "dns", 25*day)
	edge := startRole(t, nodes[0], "edge", "dns", dir)
	awaitLog(t, edge, "run a release that cannot renew certificates")
	awaitLog(t, edge, "msg=ready")

	require.NoError(t, os.Remove(installed))
	require.NoError(t, os.Symlink(binary, installed))
	nodes[0].Stop()
	nodes[0].Start()
	awaitRenewal(t, edge, dir)
}
