package upgrade

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/service/ecs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/rds/catalog"
	"github.com/mulgadc/spinifex/foundation/outbound"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/ekslab"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/rdslab"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/container/containertest"
)

// noAllowedNetworks undoes the lab's setting, which opens the address of the tests' servers.
const noAllowedNetworks = "SPINIFEX_OUTBOUND_ALLOWED_NETWORKS="

// taskRan is the reason of a task whose image was pulled.
const taskRan = "Essential container in task exited"

func checkOldCalls(t *testing.T, n *cloud.Node, accepted bool) {
	t.Helper()
	for name, err := range oldCalls(t, n) {
		assert.Equal(t, accepted, err == nil, "%s on %s: %v", name, n.Name(), err)
	}
}

// restoredCopy starts this release on a backup that a node's binary takes.
func restoredCopy(t *testing.T, from *cloud.Node, key string) *cloud.Node {
	file := filepath.Join(t.TempDir(), "backup")
	run(t, from, "backup", file)
	restored := cloud.New(t, cloud.Options{Binary: current, Name: "restored", SealingKey: key})
	run(t, restored, "restore", file)
	restored.Start()
	restored.WaitReady()
	return restored
}

func TestCompat_BaselineKeepsWhatItUsed(t *testing.T) {
	testkit.RequireFull(t)
	postgres := rdslab.Release(catalog.Postgres)
	lab := &ekslab.Lab{Lab: elblab.Start(t, machinelab.Options{
		Binary:      baseline(t),
		OwnBinaries: true,
		Nodes:       3,
		Appliances:  [][]string{postgres.EnginePackages(), postgres.Packages()},
		Env: []string{
			noAllowedNetworks, "SPINIFEX_NETWORK_UPLINK=eth0", "SPINIFEX_NETWORK_PUBLIC_POOL=" + machinelab.SitePool,
		},
	})}
	first := lab.Node
	lab.Use(first)
	db := createDatabase(t, lab)
	image := privateImage(t)
	web := startService(t, lab, image)
	issuer := startPrivateIssuer(t)
	signIn := issuer.trust(t, first)
	otherKey := first.CreateAccount("other")
	require.NoError(t, signIn(first))
	checkOldCalls(t, first, true)
	web.tasks(t)
	probes := append(web.probes(t), db.probe(t))
	for _, p := range probes {
		awaitSuccess(t, p.request)
	}

	var signInLate func(*cloud.Node) error
	uninterrupted(t, probes, func() {
		for i, n := range lab.Nodes {
			lab.Install(i, current)
			restart(t, n)
			assert.NoError(t, signIn(n), n.Name())
			checkOldCalls(t, n, true)
			if i == 0 {
				web.redeploy(t)
				signInLate = startPrivateIssuer(t).trust(t, lab.Nodes[2])
			}
		}
		awaitOutput(t, first, "already in force", "account", "policy-changes")
		web.redeploy(t)
	})
	assert.NotContains(t, first.Log(), outbound.ErrDenied.Error())
	checkOldCalls(t, first, true)
	assert.NoError(t, readPolicyV1(first))
	t.Log(run(t, first, "compat", "show"))

	other := first.As(t, otherKey)
	unknown := containertest.BusyboxAt(t, machinelab.Router)
	assert.Contains(t, runTask(t, other, image), outbound.Setting, "another account")
	assert.ErrorContains(t, issuer.trust(t, other)(first), outbound.Setting, "another account")
	assert.Contains(t, runTask(t, first, unknown), outbound.Setting, "another port")
	assert.ErrorContains(t, signInLate(first), outbound.Setting, "stored after the first upgrade")

	checkExitStatuses(t, first)
	run(t, first, "compat", "end", "--all")
	for _, n := range lab.Nodes {
		machinelab.Await(t, func() (bool, string) {
			result := fmt.Sprint(signIn(n))
			return strings.Contains(result, outbound.Setting), result
		})
	}
	assert.Contains(t, runTask(t, first, image), outbound.Setting)
	checkOldCalls(t, first, false)
	assert.Error(t, readPolicyV1(first))
}

// checkExitStatuses needs a service "web" on all nodes, and a task definition "jobs" that cannot start.
func checkExitStatuses(t *testing.T, n *cloud.Node) {
	client := ecs.New(n.Session(), patient())
	jobs, broken := new("jobs"), new("broken")
	testkit.Must(client.CreateService(&ecs.CreateServiceInput{
		Cluster: jobs, ServiceName: broken, TaskDefinition: jobs, DesiredCount: new(int64(3)),
	}))(t)
	machinelab.Await(t, func() (bool, string) {
		query := &ecs.DescribeServicesInput{Cluster: jobs, Services: []*string{broken}}
		deployment := testkit.Must(client.DescribeServices(query))(t).Services[0].Deployments[0]
		return *deployment.FailedTasks >= 3, deployment.String()
	})
	awaitOutput(t, n, *broken, "doctor")
	run(t, n, "compat", "end", "doctor-status")
	assert.Equal(t, 1, n.Spinifex("doctor").Status)

	// Without their registry, the tasks of "web" cannot move.
	run(t, n, "compat", "end", "private-endpoints", "--account", n.Account)
	drained := n.Spinifex("node", "drain", "n1", "--timeout", "20s")
	assert.Zero(t, drained.Status, drained.Stderr)
	assert.Contains(t, drained.Stderr, "still moving")
	run(t, n, "compat", "end", "drain-status")
	assert.Equal(t, 1, n.Spinifex("node", "drain", "n1", "--timeout", "2s").Status)
	run(t, n, "node", "uncordon", "n1")
}

func TestCompat_LastReleaseIsNotLoosened(t *testing.T) {
	testkit.RequireFull(t)
	last := testkit.Must(process.ReleaseBinary(t.Context(), process.LastRelease))(t)
	lab := machinelab.Start(t, machinelab.Options{
		Binary: baseline(t), OwnBinaries: true, Nodes: 3, Env: []string{noAllowedNetworks},
	})
	n := lab.Nodes[0]
	image := containertest.BusyboxAt(t, machinelab.Router)
	signIn := startPrivateIssuer(t).trust(t, n)
	require.Contains(t, runTask(t, n, image), taskRan)

	key := filepath.Join(n.Dir, "keys", "sealing.key")
	restored := restoredCopy(t, n, key)
	assert.NoError(t, signIn(restored), "a backup of 6b93e6c")
	again := restoredCopy(t, restored, key)
	assert.NoError(t, signIn(again), "a backup with the record")
	restored.Stop()
	again.Stop()

	// One node is enough, although it enables no format.
	lab.Install(0, last)
	restart(t, n)
	require.ErrorContains(t, signIn(n), outbound.Setting)
	restored = restoredCopy(t, n, key)
	assert.ErrorContains(t, signIn(restored), outbound.Setting, "a backup of 8aa7bf09")
	restored.Stop()

	for i, n := range lab.Nodes {
		lab.Install(i, current)
		restart(t, n)
		assert.ErrorContains(t, signIn(n), outbound.Setting)
	}
	awaitOutput(t, n, "already in force", "account", "policy-changes")
	assert.Contains(t, run(t, n, "compat", "show"), "previous release: 0.3")
	assert.Contains(t, runTask(t, n, image), outbound.Setting)
	checkOldCalls(t, n, false)
	assert.NoError(t, readPolicyV1(n))
}
