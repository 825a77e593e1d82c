package upgrade

import (
	"fmt"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/rds/catalog"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/ekslab"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/rdslab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const (
	apiName = "api.us-east-1.spinifex.internal"
	// apiAddress is where guests reach the APIs.
	apiAddress = "169.254.171.2"
)

// TestRollingUpgrade_InUse upgrades three nodes while clients use their workloads, and then turns the guest API on.
func TestRollingUpgrade_InUse(t *testing.T) {
	testkit.RequireFull(t)
	release := baseline(t)
	postgres := rdslab.Release(catalog.Postgres)
	lab := ekslab.Start(t, machinelab.Options{
		Binary:      release,
		OwnBinaries: true,
		Nodes:       3,
		Appliances:  [][]string{postgres.EnginePackages(), postgres.Packages()},
		Env: []string{
			"SPINIFEX_NETWORK_UPLINK=eth0",
			"SPINIFEX_NETWORK_PUBLIC_POOL=" + machinelab.SitePool,
			fmt.Sprint("SPINIFEX_EKS_CONTROL_PLANES=", *controlPlanes),
		},
	})
	db := createDatabase(t, lab)
	image := pushImage(t, lab)
	web := startService(t, lab, image)
	tasks := web.tasks(t)
	probes := append(web.probes(t), db.probe(t))
	var cluster kubernetes
	hasKubernetes := *controlPlanes > 0 && t.Run("StartKubernetes", func(t *testing.T) {
		cluster = startKubernetes(t, lab, image)
		probes = append(probes, cluster.probes(t)...)
	})
	for _, p := range probes {
		awaitSuccess(t, p.request)
	}
	elblab.Try(storage(lab.Node).CreateBucket(&s3.CreateBucketInput{Bucket: new(bucket)})).Must(t)
	var written ledger
	written.writeAndCheck(t, lab.Nodes)

	before := boots(t, lab.Node)
	uninterrupted(t, probes, func() {
		for i, n := range lab.Nodes {
			lab.Install(i, current)
			restart(t, n)
			t.Run("DataAfter_"+n.Name(), func(t *testing.T) { written.writeAndCheck(t, lab.Nodes) })
		}
		awaitOutput(t, lab.Node, "spinifex-cluster", "bucket", "audit")
		t.Run("Doctor", func(t *testing.T) { awaitOutput(t, lab.Node, "", "doctor") })
	})
	assert.Equal(t, before, boots(t, lab.Node), "machines were replaced or restarted")
	assert.ElementsMatch(t, tasks, web.tasks(t))
	for _, n := range lab.Nodes {
		// Networks of the last release stop removing anything when they meet a record that they do not know.
		assert.NotContains(t, n.Log(), "unknown kind of record", n.Name())
	}

	t.Run("LoadBalancerRule", web.checkNewRule)
	if hasKubernetes {
		t.Run("KubernetesScaling", cluster.checkScaling)
	}
	t.Run("GuestAPIStaysOff", func(t *testing.T) {
		uninterrupted(t, probes, func() { checkGuestAPIOff(t, lab, web.redeploy(t)) })
	})
	t.Run("GuestAPITurnedOn", func(t *testing.T) {
		uninterrupted(t, probes, func() {
			for _, n := range lab.Nodes {
				restart(t, n, "SPINIFEX_NETWORK_GUEST_API=on")
			}
			checkGuestAPIOn(t, lab, web.redeploy(t))
		})
	})
	for _, task := range tasks {
		delete(before, task)
	}
	assert.Subset(t, boots(t, lab.Node), before, "appliances were replaced or restarted later")
	t.Run("DatabaseFailover", db.checkFailover)
	written.writeAndCheck(t, lab.Nodes)
}

// restart restarts a node as the package's upgrade does, and waits until the operator may continue with the next.
func restart(t *testing.T, n *cloud.Node, env ...string) {
	start := time.Now()
	n.Stop()
	n.Start(env...)
	n.WaitReady()
	awaitOutput(t, n, "", "bucket", "audit")
	t.Logf("%s: restarted from %s to %s", n.Name(), start.Format(time.TimeOnly), time.Now().Format(time.TimeOnly))
}

// boots describes the current boot of each running machine.
func boots(t *testing.T, n *cloud.Node) map[string]string {
	found := map[string]string{}
	for name, m := range machinelab.Machines(t, n) {
		if m.State == machinesapi.Running {
			found[name] = fmt.Sprint("on ", m.Node, " since ", m.Booted, " after ", m.Restarts, " restarts")
		}
	}
	return found
}

func checkGuestAPIOff(t *testing.T, lab *ekslab.Lab, tasks []string) {
	for _, task := range tasks {
		assert.NotContains(t, machinelab.Shell(t, lab.Node, task, "env"), "AWS_ENDPOINT_URL")
		lookup := machinelab.Shell(t, lab.Node, task, "nslookup -type=a "+apiName+" 2>&1; true")
		assert.Contains(t, lookup, apiName)
		assert.NotContains(t, lookup, apiAddress)
	}
	for _, host := range lab.Hosts {
		conn, err := host.Dial("tcp", host.Addr+":443")
		if !assert.ErrorContains(t, err, "connection refused", "%s has taken port 443", host.Name) && err == nil {
			_ = conn.Close()
		}
	}
}

// checkGuestAPIOn has each task store an object with an SDK that has no settings.
func checkGuestAPIOn(t *testing.T, lab *ekslab.Lab, tasks []string) {
	for _, task := range tasks {
		require.Contains(t, machinelab.Shell(t, lab.Node, task, "env"), "AWS_ENDPOINT_URL=https://"+apiName)
		require.Contains(t, machinelab.Shell(t, lab.Node, task, "nslookup -type=a "+apiName), apiAddress)
		elblab.Try(storage(lab.Node).CreateBucket(&s3.CreateBucketInput{Bucket: &task})).Must(t)
		machinelab.Shell(t, lab.Node, task, "BUCKET="+task+" goclient >/srv/log 2>&1 &")
		machinelab.Await(t, func() (bool, string) {
			_, err := storage(lab.Node).HeadObject(&s3.HeadObjectInput{Bucket: &task, Key: new("go")})
			return err == nil, fmt.Sprint(err, machinelab.Shell(t, lab.Node, task, "cat /srv/log"))
		})
	}
}
