package eks

import (
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/internal/testkit"
)

// upstreamTests is the length of test/conformance/testdata/conformance.yaml in Kubernetes 1.34.
const upstreamTests = 424

// scenario checks behaviours of that list under their names there. Each check has the main assertion of its namesake,
// which usually asserts more: this is no run of upstream's suite, whose images need the internet.
type scenario struct {
	space
	ran, passed *atomic.Int32
}

func (s scenario) shows(name string, check func(space)) {
	s.Run(name, func(t *testing.T) {
		s.ran.Add(1)
		if check(space{t, s.c, s.ns, s.image}); !t.Failed() {
			s.passed.Add(1)
		}
	})
}

// finds is shows for one query.
func (s scenario) finds(name, path, query string) {
	s.shows(name, func(s space) { s.await(path, query) })
}

func testConformance(t *testing.T, c *cluster) {
	scenarios := map[string]func(scenario){"volumes": conformVolumes, "environment": conformEnvironment, "store": conformStore}
	if testkit.IncludeFull(t, "RemainingScenarios") {
		for name, run := range map[string]func(scenario){
			"resources": conformResources, "custom": conformCustomResources, "policies": conformPolicies, "webhooks": conformWebhooks,
			"containers": conformContainers, "probes": conformProbes, "scheduler": conformScheduler, "kubectl": conformKubectl,
			"deployments": conformDeployments, "sets": conformSets, "jobs": conformJobs, "network": conformNetwork,
		} {
			scenarios[name] = run
		}
	}
	var ran, passed atomic.Int32
	var all errgroup.Group
	all.SetLimit(3) // for the nodes' room
	for name, run := range scenarios {
		all.Go(func() error {
			t.Run(name, func(t *testing.T) { run(scenario{newSpace(t, c, "conform-"+name), &ran, &passed}) })
			return nil
		})
	}
	_ = all.Wait()
	t.Logf("%d of %d behaviours passed; upstream's list has %d", passed.Load(), ran.Load(), upstreamTests)
}
