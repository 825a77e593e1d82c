package eks

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/eks/worker"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/ekslab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

var (
	binary string
	out    = flag.String("out", "", "directory to keep the result in; empty keeps nothing")
	rounds = flag.Int("rounds", 10, "rounds for each side and workload")
)

func TestMain(m *testing.M) {
	ekslab.AddFlags()
	cloud.Main(m, &binary)
}

// BenchmarkEKS times a new cluster up to its first pod.
func BenchmarkEKS(b *testing.B) {
	r := &report.Report{Name: "eks", Columns: []string{"until", "seconds"}, Setup: []string{
		"One control plane. Programs and images are on the node already.",
	}}
	timed := func(what string, do func()) {
		began := time.Now()
		do()
		r.Time(what, time.Since(began))
		r.Rows = append(r.Rows, []string{what, fmt.Sprintf("%.1f", time.Since(began).Seconds())})
	}
	lab := ekslab.Start(b, machinelab.Options{Binary: binary})
	var c *ekslab.Cluster
	timed("the first pod runs, from CreateCluster", func() {
		timed("the cluster is ACTIVE", func() { c = lab.Create(b, lab.Creation("bench")) })
		timed("a node group of one is ACTIVE", func() { c.AddNodes(b, c.Nodegroup("one", 1)) })
		runPod(b, c.Kube)
	})
	require.NoError(b, r.Publish(*out))
}

func runPod(b *testing.B, client *kube.Client) {
	machinelab.Await(b, func() (bool, string) {
		var pod kube.Pod
		err := client.Apply(b.Context(), kube.Path("v1", "default", "pods", "first"), kube.Map{
			"apiVersion": "v1", "kind": "Pod", "metadata": kube.Map{"name": "first"},
			"spec": kube.Map{"containers": []kube.Map{{"name": "idle", "image": worker.PauseImage, "imagePullPolicy": "Never"}}},
		}, &pod)
		return pod.Ready(), fmt.Sprint(pod.Status, err)
	})
}
