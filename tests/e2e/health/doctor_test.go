package health

import (
	"encoding/json"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/ecs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/rds/supervisor"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/rdslab"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/container/containertest"
)

const (
	// failureTimeout is more than the ten minutes for which RDS tries to restart an engine.
	failureTimeout = 15 * time.Minute
	dataDir        = supervisor.Volume + "/db"
)

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

func TestDoctor(t *testing.T) {
	lab := rdslab.Start(t, machinelab.Options{Binary: binary})
	u := rdslab.NewUser(t, lab, "owner")
	node := lab.Nodes[0]
	db := u.Create("orders", "PubliclyAccessible=true BackupRetentionPeriod=0")
	require.Empty(t, faults(t, node), "a healthy cloud")

	t.Run("ServiceWithoutTasks", func(t *testing.T) {
		client := ecs.New(u.Node.Session())
		missingImage := containertest.BusyboxAt(t, machinelab.Router) + "x"
		u.Call(client, "CreateCluster ClusterName=shop")
		u.Call(client, `RegisterTaskDefinition Family=web ContainerDefinitions=[{"Name":"web","Memory":32,"Image":%q}]`,
			missingImage)
		u.Call(client, "CreateService Cluster=shop ServiceName=web TaskDefinition=web DesiredCount=3")
		awaitFault(t, node, "ecs.services", "ECS service shop/web", "has 0 of 3 tasks running")

		u.Call(client, "UpdateService Cluster=shop Service=web DesiredCount=0")
		awaitNoFault(t, node)
	})

	t.Run("DatabaseWithFullStorage", func(t *testing.T) {
		const inDataDir = "cd " + dataDir + " && "
		db.Shell(inDataDir + `fallocate -l $(( $(stat -f -c '%a * %S' .) - (16 << 20) )) filler`)
		awaitFault(t, node, "rds.databases", "database orders", "has the status storage-full")

		db.Shell(inDataDir + "rm filler")
		awaitNoFault(t, node)
	})

	if testkit.IncludeFull(t, "FailedDatabase") {
		t.Run("FailedDatabase", func(t *testing.T) {
			db.Shell(rdslab.SignalEngine("STOP"))
			db.Shell("truncate -s 0 " + dataDir + "/global/pg_control")
			db.Shell(rdslab.SignalEngine("KILL"))
			poll := time.NewTicker(5 * time.Second)
			defer poll.Stop()
			testkit.Eventually(t, failureTimeout, func() (bool, string) {
				<-poll.C
				status := u.Instance("orders", "DBInstanceStatus")
				return status == "failed", status
			})
			awaitFault(t, node, "rds.databases", "database orders", "has the status failed")
		})
	}
}

type finding struct {
	Fault    bool   `json:"fault"`
	What     string `json:"what"`
	Check    string `json:"check"`
	Resource string `json:"resource"`
}

// faults returns the faults that doctor finds, and checks that its exit status agrees.
func faults(t *testing.T, node *cloud.Node) []finding {
	t.Helper()
	result := node.Spinifex("doctor", "--output", "json")
	var all []finding
	require.NoError(t, json.Unmarshal([]byte(result.Stdout), &all), result.Stdout+result.Stderr)
	var found []finding
	for _, f := range all {
		if f.Fault {
			found = append(found, f)
		}
	}
	assert.Equal(t, len(found) > 0, result.Status != 0, result.Stdout)
	return found
}

// awaitFault waits until doctor and the metric that the shipped alerts use both report a resource.
func awaitFault(t *testing.T, node *cloud.Node, check, resource, detail string) {
	t.Helper()
	var found []finding
	machinelab.Await(t, func() (bool, string) {
		found = faults(t, node)
		return len(found) > 0, "doctor finds no fault"
	})
	require.Len(t, found, 1)
	assert.Equal(t, check, found[0].Check)
	assert.Equal(t, resource, found[0].Resource)
	assert.Contains(t, found[0].What, detail)
	t.Log(node.Spinifex("doctor").Stdout)

	response, err := http.Get("http://" + node.Telemetry + "/metrics")
	require.NoError(t, err)
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	assert.Contains(t, string(metrics), `spinifex_health_problems{check="`+check+`",severity="critical"} 1`)
}

func awaitNoFault(t *testing.T, node *cloud.Node) {
	t.Helper()
	machinelab.Await(t, func() (bool, string) {
		found := faults(t, node)
		state, _ := json.Marshal(found)
		return len(found) == 0, string(state)
	})
}
