package onenode

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/events"
	"github.com/mulgadc/spinifex/foundation/metrics"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/node"
)

func storeOf(t *testing.T, n *cloud.Node) jetstream.JetStream {
	client, err := node.ReadClient(n.Dir, node.RoleDaemon)
	require.NoError(t, err)
	conn, err := nats.Connect(client.URL, nats.UserInfo(client.User, client.Password))
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	return testkit.NewJetStream(t, conn)
}

// eventNames returns the eventName of each event that "spinifex events" lists.
func eventNames(t *testing.T, n *cloud.Node, flags ...string) []string {
	result := n.Spinifex(append([]string{"events", "--output", "json"}, flags...)...)
	require.Zero(t, result.Status, result.Stderr)
	var listed []struct{ Detail struct{ EventName string } }
	require.NoError(t, json.Unmarshal([]byte(result.Stdout), &listed))
	var names []string
	for _, e := range listed {
		names = append(names, e.Detail.EventName)
	}
	return names
}

// An event that is committed but not yet published must survive both a crash and a restore.
func TestEvents_OutboxSurvivesACrashAndARestore(t *testing.T) {
	t.Parallel()
	n := start(t)
	// While another stream has its subjects, the stream of events cannot be created, so the relay is stuck.
	obstacle := jetstream.StreamConfig{
		Name: "spinifex-obstacle", Subjects: []string{events.StreamConfig().Subject + "*"}, MaxBytes: 1 << 20,
	}
	_, err := storeOf(t, n).CreateStream(t.Context(), obstacle)
	require.NoError(t, err)
	for _, call := range [][2]string{
		{"CreateCluster", `{}`},
		{"RegisterTaskDefinition",
			`{"family":"web","containerDefinitions":[{"name":"app","image":"web","memory":64}]}`},
		{"CreateService", `{"serviceName":"web","taskDefinition":"web","desiredCount":0}`},
	} {
		target := map[string]string{"X-Amz-Target": "AmazonEC2ContainerServiceV20141113." + call[0]}
		response := n.SendWith(target, "ecs", http.MethodPost, "/", "application/x-amz-json-1.1", call[1])
		require.Equal(t, http.StatusOK, response.Status, response.Body)
	}
	require.Empty(t, eventNames(t, n))
	backup := filepath.Join(t.TempDir(), "cloud.backup")
	result := n.Spinifex("backup", backup)
	require.Zero(t, result.Status, result.Stderr)
	n.Kill()
	n.Start()

	restored := cloud.New(t, cloud.Options{Binary: binary, Name: "n2"})
	key, err := os.ReadFile(filepath.Join(n.Dir, "keys", "sealing.key"))
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(filepath.Join(restored.Dir, "keys"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(restored.Dir, "keys", "sealing.key"), key, 0o600))
	result = restored.Spinifex("restore", backup)
	require.Zero(t, result.Status, result.Stderr)
	restored.Start()

	want := []string{"SERVICE_DEPLOYMENT_IN_PROGRESS", "SERVICE_DEPLOYMENT_COMPLETED", "SERVICE_STEADY_STATE"}
	for _, survivor := range []*cloud.Node{n, restored} {
		survivor.WaitReady()
		require.NoError(t, storeOf(t, survivor).DeleteStream(t.Context(), obstacle.Name))
		testkit.Eventually(t, cloud.StartTimeout, func() (bool, string) {
			got := eventNames(t, survivor)
			return assert.ObjectsAreEqual(want, got), fmt.Sprint(got)
		})
	}

	t.Run("Commands", func(t *testing.T) {
		assert.Equal(t, want[2:], eventNames(t, n, "--account", n.Account, "--source", "aws.ecs", "--limit", "1"))
		assert.Empty(t, eventNames(t, n, "--source", "aws.ec2"))
		assert.Empty(t, eventNames(t, n, "--account", "999999999999"))
		assert.Contains(t, n.Spinifex("events").Stdout, "ECS Deployment State Change")
		assert.Contains(t, n.Spinifex("events", "--account", "*").Stderr, "expected 12 digits")

		assert.Equal(t, "no points\n", n.Spinifex("metrics").Stdout)
		log := streamlog.New(storeOf(t, n), clustersize.Size{}, metrics.StreamConfig())
		require.NoError(t, log.Append(t.Context(), n.Account, "1", []byte(`[
			{"namespace": "AWS/ECS", "name": "CPUUtilization", "dimensions": {"ServiceName": "web"}, "value": 12.5},
			{"namespace": "AWS/ECS", "name": "MemoryUtilization", "value": 50}]`)))
		table := n.Spinifex("metrics", "--namespace", "AWS/ECS", "--name", "CPUUtilization").Stdout
		assert.Regexp(t, n.Account+` +AWS/ECS +CPUUtilization +ServiceName=web +12.5`, table)
		assert.NotContains(t, table, "MemoryUtilization")
	})
}
