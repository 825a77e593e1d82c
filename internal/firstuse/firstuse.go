package firstuse

import (
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/elbv2"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/eks/worker"
	"github.com/mulgadc/spinifex/internal/ekslab"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/rdslab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// Measure runs create, which creates a resource and waits until it is ready.
type Measure func(resource string, create func())

// buildPatience bounds the build of an image, which can take longer than the labs wait for a resource.
const buildPatience = 20 * time.Minute

// Run creates the resources one after the other.
func Run(t testing.TB, lab *ekslab.Lab, measure Measure) {
	const name = "first"
	var balancer *elblab.Balancer
	measure("load balancer", func() {
		in := &elbv2.CreateLoadBalancerInput{Name: new(name), Subnets: lab.Subnets, SecurityGroups: []*string{lab.Open}}
		elblab.Try(lab.ELB.CreateLoadBalancer(in)).Must(t)
		awaitStart(t, lab, "elb-")
		balancer = lab.Active(name)
	})
	forwardRequest(t, lab, balancer)

	user := rdslab.NewUser(t, lab.Lab.Lab, "databases")
	var database rdslab.Endpoint
	measure("database", func() {
		user.Do("%s PubliclyAccessible=true", rdslab.Creation(name))
		awaitStart(t, lab, "rds-")
		database = user.Available(name)
	})
	require.Equal(t, "42", database.SQL("select 6 * 7"))

	var cluster *ekslab.Cluster
	measure("cluster", func() {
		elblab.Try(lab.EKS.CreateCluster(lab.Creation(name))).Must(t)
		awaitStart(t, lab, "eks-")
		cluster = lab.Connect(t, name)
	})
	measure("node group", func() {
		elblab.Try(lab.EKS.CreateNodegroup(cluster.Nodegroup(name, 1))).Must(t)
		awaitStart(t, lab, "i-")
		cluster.AwaitNodegroup(t, name, "ACTIVE")
	})
	runPod(t, cluster)
}

// awaitStart waits until the first machine whose name has a prefix is no longer pending.
func awaitStart(t testing.TB, lab *ekslab.Lab, prefix string) {
	ticker := time.NewTicker(time.Second) // each poll starts a process, and costs the node CPU time
	defer ticker.Stop()
	testkit.Eventually(t, buildPatience, func() (bool, string) {
		<-ticker.C
		machines := lab.Machines(t, prefix)
		if len(machines) == 0 {
			return false, "no machine is named " + prefix + "*"
		}
		first := machines[0]
		require.NotEqual(t, "failed", string(first.State), first.Message)
		return first.State != "pending", first.Message
	})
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
