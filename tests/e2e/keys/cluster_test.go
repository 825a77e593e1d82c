package keys

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws/session"
	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// underLoad runs change while a client of each node writes secrets and objects, and reads them through the
// next node. The clients do not retry, and no request may fail. It returns the names that were written.
func underLoad(t *testing.T, label string, nodes []*cloud.Node, change func()) []string {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	var mu sync.Mutex
	var names []string
	for i, n := range nodes {
		writer, reader := n.Session(), nodes[(i+1)%len(nodes)].Session()
		clients.Go(func() {
			for count := 0; ctx.Err() == nil; count++ {
				name := fmt.Sprintf("%s-%s-%d", label, n.Name(), count)
				if !assert.NoError(t, writeAndRead(writer, reader, name), name) {
					return
				}
				mu.Lock()
				names = append(names, name)
				mu.Unlock()
			}
		})
	}
	func() {
		defer clients.Wait()
		defer stop()
		change()
	}()
	require.NotEmpty(t, names)
	t.Logf("%s: %d rounds of writes and reads", label, len(names))
	return names
}

func writeAndRead(writer, reader *session.Session, name string) error {
	if err := putSecrets(writer, name); err != nil {
		return err
	}
	if err := putObject(writer, name); err != nil {
		return err
	}
	if err := checkSecrets(reader, name); err != nil {
		return err
	}
	return checkObject(reader, name)
}

func awaitHealthy(t *testing.T, n *cloud.Node) {
	t.Helper()
	testkit.Eventually(t, 2*time.Minute, func() (bool, string) {
		r := n.Spinifex("doctor")
		return r.Status == 0, r.Stdout + r.Stderr
	})
}

// certify returns the directory of a new certificate for a gateway on the host "edge".
func certify(t *testing.T, n *cloud.Node) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "edge")
	run(t, n, "cluster", "certificate", "--role", "awsgw", "--host", "edge", dir)
	return dir
}

// connectAs connects to a node's NATS server with a certificate, trusting the node's own CAs.
func connectAs(t *testing.T, n *cloud.Node, dir string) error {
	t.Helper()
	id, err := pki.Load(dir)
	require.NoError(t, err)
	own, err := pki.Load(filepath.Join(n.Dir, "cluster", "pki"))
	require.NoError(t, err)
	settings := id.Client()
	settings.RootCAs = own.Client().RootCAs
	conn, err := nats.Connect("tls://"+n.NATS, nats.Secure(settings), nats.Timeout(10*time.Second))
	conn.Close()
	return err
}

// startGateway starts a gateway on a host of its own, with its own copy of the key file.
func startGateway(t *testing.T, n *cloud.Node, certificate string) *cloud.Node {
	t.Helper()
	return cloud.Start(t, cloud.Options{
		Binary: binary, Name: "edge", Role: "awsgw", NATS: "tls://" + n.NATS, SealingKey: copyKeyFile(t, n),
		Env: []string{"SPINIFEX_NATS_SERVERS=3", "SPINIFEX_NATS_CERTIFICATE=" + certificate},
	})
}

func TestCluster_RotationsUnderLoad(t *testing.T) {
	testkit.RequireFull(t)
	nodes := cloud.Form(t, cloud.Options{Binary: binary}, 3)
	awaitHealthy(t, nodes[0])
	createBucket(t, nodes[0])
	oldCertificate := certify(t, nodes[0])
	edge := startGateway(t, nodes[0], oldCertificate)
	oldKey, oldSession := currentKey(t, nodes[0]), newSession(t, nodes[0])

	all := append([]*cloud.Node{edge}, nodes...)
	names := underLoad(t, "rotate", all, func() { rotate(t, nodes[1], "--grace", "0") })
	require.Empty(t, recordsUnder(t, nodes[0], oldKey))
	for _, n := range all {
		require.ErrorContains(t, useSession(n, oldSession), "InvalidClientTokenId", n.Name())
	}
	edge.Stop()

	// A node that is down misses two rotations, and blocks the rotation of the cluster's CA.
	nodes[2].Stop()
	rotate(t, nodes[0])
	last := rotate(t, nodes[1], "--grace", "0")
	require.Contains(t, last.Silent, "n3")
	refused(t, nodes[0], "these do not respond: n3", "keys", "ca", "add", "cluster")
	nodes[2].Start()
	nodes[2].WaitReady()
	caughtUp, err := seal.Load(keyPath(nodes[2]))
	require.NoError(t, err)
	require.Equal(t, last.Key, caughtUp.CurrentKeyID())
	require.NoError(t, checkSecrets(nodes[2].Session(), names[0]))
	edge.Start()
	edge.WaitReady()
	require.NoError(t, checkSecrets(edge.Session(), names[0]))
	awaitHealthy(t, nodes[0])

	nodeKey := func() string {
		text, err := os.ReadFile(filepath.Join(nodes[2].Dir, "cluster", "pki", "node.key"))
		require.NoError(t, err)
		return string(text)
	}
	oldNodeKey := nodeKey()
	var newCertificate string
	names = append(names, underLoad(t, "ca", nodes, func() {
		run(t, nodes[0], "keys", "ca", "add", "cluster")
		newCertificate = certify(t, nodes[1])
		require.NoError(t, connectAs(t, nodes[2], newCertificate))
		run(t, nodes[1], "keys", "ca", "switch", "cluster")
		require.NoError(t, connectAs(t, nodes[2], oldCertificate))
		run(t, nodes[2], "keys", "ca", "retire", "cluster")
	})...)
	require.NotEqual(t, oldNodeKey, nodeKey())
	require.Error(t, connectAs(t, nodes[2], oldCertificate))
	require.NoError(t, connectAs(t, nodes[2], newCertificate))

	// Only new connections prove that the running nodes use the new certificates.
	restart(nodes[2])
	fourth := cloud.New(t, cloud.Options{Binary: binary, Name: "n4"})
	own := passphraseFile(t, passphrase)
	r := fourth.JoinWith(strings.TrimSpace(run(t, nodes[0], "cluster", "token")), nodes[1], own)
	require.Zero(t, r.Status, r.Stderr)
	fourth.Start(own)
	fourth.WaitFormed()
	rotate(t, nodes[0])
	require.Empty(t, plainKeys(t, fourth))
	for _, name := range names {
		require.NoError(t, checkSecrets(fourth.Session(), name))
		require.NoError(t, checkObject(fourth.Session(), name))
	}
}
