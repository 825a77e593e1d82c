package upgrade

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/aws/aws-sdk-go/service/secretsmanager"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const bucket = "upgrade"

// install points a node's program at a binary.
func install(t *testing.T, program, binary string) {
	require.NoError(t, os.RemoveAll(program))
	require.NoError(t, os.Symlink(binary, program))
}

// ledger has the names of the secrets and objects that were written.
type ledger []string

func content(name string) []byte { return bytes.Repeat([]byte(name), 20_000) }

func storage(n *cloud.Node) *s3.S3 {
	return s3.New(n.Session(), aws.NewConfig().WithS3ForcePathStyle(true))
}

// writeAndCheck writes a secret and an object through each node, and then reads everything through each node.
func (l *ledger) writeAndCheck(t *testing.T, nodes []*cloud.Node) {
	for _, n := range nodes {
		name := fmt.Sprint("item-", len(*l))
		_, err := secretsmanager.New(n.Session()).CreateSecret(
			&secretsmanager.CreateSecretInput{Name: &name, SecretString: &name})
		require.NoError(t, err, n.Name())
		_, err = storage(n).PutObject(
			&s3.PutObjectInput{Bucket: new(bucket), Key: &name, Body: bytes.NewReader(content(name))})
		require.NoError(t, err, n.Name())
		*l = append(*l, name)
	}
	for _, n := range nodes {
		l.checkSecrets(t, n)
		for _, name := range *l {
			object, err := storage(n).GetObject(&s3.GetObjectInput{Bucket: new(bucket), Key: &name})
			require.NoError(t, err, "%s on %s", name, n.Name())
			body, err := io.ReadAll(object.Body)
			require.NoError(t, err)
			require.NoError(t, object.Body.Close())
			require.True(t, bytes.Equal(content(name), body), "%s on %s", name, n.Name())
		}
	}
}

func (l ledger) checkSecrets(t *testing.T, n *cloud.Node) {
	for _, name := range l {
		secret, err := secretsmanager.New(n.Session()).GetSecretValue(
			&secretsmanager.GetSecretValueInput{SecretId: &name})
		require.NoError(t, err, "%s on %s", name, n.Name())
		require.Equal(t, name, *secret.SecretString)
	}
}

func run(t *testing.T, n *cloud.Node, args ...string) string {
	t.Helper()
	result := n.Spinifex(args...)
	require.Equal(t, 0, result.Status, "%v: %s%s", args, result.Stdout, result.Stderr)
	return strings.TrimSpace(result.Stdout)
}

func awaitOutput(t *testing.T, n *cloud.Node, want string, args ...string) {
	t.Helper()
	testkit.Eventually(t, 3*cloud.StartTimeout, func() (bool, string) {
		result := n.Spinifex(args...)
		return result.Status == 0 && strings.Contains(result.Stdout, want), result.Stdout + result.Stderr
	})
}

func checkBackup(t *testing.T, from *cloud.Node, binary string, written ledger) {
	file := filepath.Join(t.TempDir(), "backup")
	run(t, from, "backup", file)
	key := filepath.Join(from.Dir, "keys", "sealing.key")
	restored := cloud.New(t, cloud.Options{Binary: binary, Name: "restored", SealingKey: key})
	run(t, restored, "restore", file)
	restored.Start()
	restored.WaitReady()
	written.checkSecrets(t, restored)
	restored.Stop()
}

func TestRollingUpgrade(t *testing.T) {
	testkit.RequireFull(t)
	release := baseline(t)
	options := make([]cloud.Options, 3)
	for i := range options {
		options[i].Binary = filepath.Join(t.TempDir(), "spinifex")
		install(t, options[i].Binary, release)
	}
	nodes := cloud.FormOf(t, options)
	_, err := storage(nodes[0]).CreateBucket(&s3.CreateBucketInput{Bucket: new(bucket)})
	require.NoError(t, err)
	var written ledger
	written.writeAndCheck(t, nodes)
	token := run(t, nodes[0], "cluster", "token")

	for i, n := range nodes {
		assert.NotContains(t, nodes[0].Spinifex("bucket", "audit").Stdout, "spinifex-cluster")
		n.Stop()
		install(t, options[i].Binary, current)
		n.Start()
		n.WaitReady()
		awaitOutput(t, n, "", "bucket", "audit")
		written.writeAndCheck(t, nodes)
		if i == 0 {
			awaitOutput(t, n, "until these processes are upgraded: n2/daemon, n3/daemon", "doctor")
			awaitOutput(t, n, "spinifex account policy-changes", "doctor")
			awaitOutput(t, n, "as soon as every node is upgraded", "account", "policy-changes")
			checkBackup(t, n, current, written)
		}
	}
	awaitOutput(t, nodes[0], "spinifex-cluster", "bucket", "audit")
	awaitOutput(t, nodes[0], "already in force", "account", "policy-changes")
	awaitOutput(t, nodes[0], "0 blobs missing, 0 corrupt, 0 without checksums", "objects", "status")
	written.writeAndCheck(t, nodes)
	checkBackup(t, nodes[1], current, written)

	program := filepath.Join(t.TempDir(), "spinifex")
	install(t, program, release)
	late := cloud.New(t, cloud.Options{Binary: program, Name: "n4"})
	assert.Contains(t, late.JoinWith(token, nodes[1]).Stderr, "storage formats that this release does not support")
	install(t, program, current)
	joined := late.JoinWith(token, nodes[1])
	require.Equal(t, 0, joined.Status, "a token of the old release: %s", joined.Stderr)
	late.Start()
	late.WaitReady()
	written.writeAndCheck(t, append(nodes, late))

	nodes[2].Stop()
	install(t, options[2].Binary, release)
	downgraded := nodes[2].Spinifex("up")
	assert.NotZero(t, downgraded.Status)
	assert.Contains(t, downgraded.Stderr, "written by a newer release")
}

// A cloud that this release has created has records that the last release cannot read, such as the network's
// defaults. So it must refuse that release from its first start, before the cluster has formed.
func TestNewCloud_RefusesLastRelease(t *testing.T) {
	testkit.RequireFull(t)
	release := baseline(t)
	first := cloud.New(t, cloud.Options{Binary: current})
	tokens := first.Init(3)
	first.Start()
	first.WaitReady()
	joined := cloud.New(t, cloud.Options{Binary: release, Name: "n2"}).JoinWith(tokens[0], first)
	assert.NotZero(t, joined.Status)
	assert.Contains(t, joined.Stderr, "storage formats that this release does not support")
}
