package firstuse

import (
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/aws/aws-sdk-go/service/elbv2"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/eks/worker"
	"github.com/mulgadc/spinifex/internal/ekslab"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/rdslab"
)

// Measure runs create, which creates a resource and waits until it is ready.
type Measure func(resource string, create func())

// Run creates the resources one after the other.
func Run(t testing.TB, lab *ekslab.Lab, measure Measure) {
	var balancer *elblab.Balancer
	measure("load balancer", func() { balancer = lab.Balancer("first", "application") })
	forwardRequest(t, lab, balancer)

	user := rdslab.NewUser(t, lab.Lab.Lab, "databases")
	var database rdslab.Endpoint
	measure("database", func() { database = user.Create("first", "PubliclyAccessible=true") })
	require.Equal(t, "42", database.SQL("select 6 * 7"))

	var cluster *ekslab.Cluster
	measure("cluster", func() { cluster = lab.Create(t, lab.Creation("first")) })
	measure("node group", func() { cluster.AddNodes(t, cluster.Nodegroup("first", 1)) })
	runPod(t, cluster)
}

func forwardRequest(t testing.TB, lab *ekslab.Lab, balancer *elblab.Balancer) {
	listener, target := lab.Guest(0, lab.Behind).Listen()
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "forwarded for "+r.Header.Get("X-Forwarded-For"))
	})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	lab.Listener(balancer, "HTTP", 80, elblab.Forward(lab.Group(elbv2.CreateTargetGroupInput{}, target)))
	machinelab.Await(t, func() (bool, string) {
		body, err := lab.Get("http://" + *balancer.DNSName)
		return body == "forwarded for "+machinelab.Router, fmt.Sprint(body, err)
	})
}

func runPod(t testing.TB, cluster *ekslab.Cluster) {
	manifest := kube.Map{
		"apiVersion": "v1", "kind": "Pod", "metadata": kube.Map{"name": "first"},
		"spec": kube.Map{"containers": []kube.Map{
			{"name": "idle", "image": worker.PauseImage, "imagePullPolicy": "Never"},
		}},
	}
	machinelab.Await(t, func() (bool, string) {
		var pod kube.Pod
		err := cluster.Kube.Apply(t.Context(), kube.Path("v1", "default", "pods", "first"), manifest, &pod)
		return pod.Ready(), fmt.Sprint(pod.Status, err)
	})
}
