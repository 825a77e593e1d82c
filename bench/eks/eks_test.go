package eks

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/eks/pki"
	"github.com/mulgadc/spinifex/domains/eks/worker"
	"github.com/mulgadc/spinifex/internal/ekslab"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/process"
)

var (
	binary string
	out    = flag.String("out", "", "write the figures to the page in this `directory`")
	rounds = flag.Int("rounds", 4, "rounds for each side and workload")
)

const (
	roundTime  = 500 * time.Millisecond
	configMaps = "/api/v1/namespaces/default/configmaps"
)

func TestMain(m *testing.M) { ekslab.Main(m, &binary, "bench-etcd") }

func BenchmarkEKS(b *testing.B) {
	r := &report.Report{Name: "eks", Columns: []string{"ConfigMaps of 1 KiB", "clients", "EKS, a second", "etcd, a second", "ratio"}, Setup: []string{
		fmt.Sprintf("%d alternating rounds. EKS: one control plane on kine and one JetStream server, through its load balancer "+
			"with an IAM token. etcd: the same kube-apiserver alone on one member of etcd 3.7, over loopback with a client "+
			"certificate. Both sync each write. Programs and images are on the node already.", *rounds), report.Load(),
	}}
	times := report.Table{Title: "Starts", Columns: []string{"until", "seconds"}}
	timed := func(what string, do func()) {
		began := time.Now()
		do()
		times.Rows = append(times.Rows, []string{what, fmt.Sprintf("%.1f", time.Since(began).Seconds())})
	}
	lab := ekslab.Start(b, machinelab.Options{Binary: binary})
	var c *ekslab.Cluster
	var sides [2]*kube.Client
	timed("a bare API server and etcd are ready", func() { sides[1] = startBare(b, lab) })
	timed("the first pod runs, from CreateCluster", func() {
		timed("the cluster is ACTIVE", func() { c = lab.Create(b, lab.Creation("bench")) })
		timed("a node group of one is ACTIVE", func() { c.AddNodes(b, c.Nodegroup("one", 1)) })
		runPod(b, c.Kube)
	})
	token := elblab.Try(ekslab.Token(c.Node.Session(), c.Name)).Must(b) // kubectl keeps its token too
	sides[0] = c.Client(b, func(context.Context) (string, error) { return token, nil })

	object := kube.Map{"metadata": kube.Map{"generateName": "m-"}, "data": kube.Map{"v": strings.Repeat("x", 1<<10)}}
	for _, side := range sides {
		require.NoError(b, side.Create(b.Context(), configMaps, kube.Map{"metadata": kube.Map{"name": "read"}, "data": object["data"]}, nil))
	}
	calls := map[string]func(*kube.Client) error{
		"create": func(k *kube.Client) error { return k.Create(b.Context(), configMaps, object, nil) },
		"get":    func(k *kube.Client) error { return k.Get(b.Context(), configMaps+"/read", nil) },
	}
	for _, verb := range []string{"create", "get"} {
		for _, clients := range []int{1, 8, 32} {
			var rates [2]float64
			for n := range 2 * *rounds {
				side := (n + 1) / 2 % 2 // ABBA cancels a drift
				rates[side] += rate(b, clients, func() error { return calls[verb](sides[side]) }) / float64(*rounds)
			}
			r.Rows = append(r.Rows, strings.Fields(fmt.Sprintf("%s %d %.0f %.0f %.2f", verb, clients, rates[0], rates[1], rates[0]/rates[1])))
		}
	}
	r.More = []report.Table{times}
	require.NoError(b, r.Publish(*out))
}

func rate(b *testing.B, clients int, call func() error) float64 {
	var group errgroup.Group
	var done atomic.Int64
	began := time.Now()
	for range clients {
		group.Go(func() (err error) {
			for ; err == nil && time.Since(began) < roundTime; done.Add(1) {
				err = call()
			}
			return err
		})
	}
	require.NoError(b, group.Wait())
	return float64(done.Load()) / time.Since(began).Seconds()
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

// startBare uses fixed ports, since the network namespace is the benchmark's own.
func startBare(b *testing.B, lab *ekslab.Lab) *kube.Client {
	const etcd, peer = "http://127.0.0.1:2379", "http://127.0.0.1:2380"
	dir, keys := b.TempDir(), elblab.Try(pki.New()).Must(b)
	serving := elblab.Try(keys.CA.Issue(pki.Subject{Hosts: []string{"kubernetes"}})).Must(b)
	for name, text := range map[string]string{"ca": keys.CA.Certificate, "tls": serving.Certificate + serving.Key, "sa": keys.ServiceAccounts} {
		require.NoError(b, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	start := func(program string, args ...string) {
		p := elblab.Try(process.Start(process.Options{Path: program, Args: args, Dir: dir})).Must(b)
		b.Cleanup(func() {
			if _ = p.Kill(); b.Failed() {
				b.Log(p.Output())
			}
		})
	}
	start(filepath.Join(elblab.Try(process.Root()).Must(b), ".tools/bin/bench-etcd"),
		"member", "-name=m", "-dir=etcd", "-client="+etcd, "-peer="+peer, "-cluster=m="+peer)
	start(filepath.Join(lab.Programs, "kubernetes-"+ekslab.Version, "kube-apiserver"),
		"--etcd-servers="+etcd, "--bind-address=127.0.0.1", "--advertise-address="+machinelab.Router,
		"--tls-cert-file=tls", "--tls-private-key-file=tls", "--client-ca-file=ca", "--authorization-mode=Node,RBAC",
		"--service-account-issuer=bare", "--service-account-key-file=sa", "--service-account-signing-key-file=sa",
		"--service-cluster-ip-range=172.20.0.0/16")
	client := kube.New(kube.Config{Server: "https://127.0.0.1:6443", TLS: elblab.Try(keys.Admin("bench")).Must(b)})
	b.Cleanup(client.Close)
	machinelab.Await(b, func() (bool, string) {
		err := client.Get(b.Context(), "/readyz", nil)
		return err == nil, fmt.Sprint(err)
	})
	return client
}
