package eks

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/eks/pki"
	"github.com/mulgadc/spinifex/internal/ekslab"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/process"
)

const (
	roundTime  = 400 * time.Millisecond
	configMaps = "/api/v1/namespaces/default/configmaps"
	// planeDir has a control plane's keys and the socket of its store.
	planeDir = "/run/eks"
)

// BenchmarkAPI compares two API servers that differ only in their store. Both are copies of a cluster's own.
func BenchmarkAPI(b *testing.B) {
	r := &report.Report{
		Name:    "eks-api",
		Columns: []string{"ConfigMaps of 1 KiB", "clients", "our store, a second", "etcd, a second", "ratio"},
		Setup: []string{
			fmt.Sprintf("%d alternating rounds of %s. Two kube-apiservers with the flags and keys of a running "+
				"control plane, reached over loopback with a client certificate. One uses that cluster's store "+
				"(kine and one JetStream server), the other one member of etcd. Both stores listen on a unix "+
				"socket and sync each write.", *rounds, roundTime),
		},
	}
	lab := ekslab.Start(b, machinelab.Options{Binary: binary})
	plane := findPlane(b, lab.Create(b, lab.Creation("bench")))
	sides := [2]*kube.Client{
		plane.startCopy(b, 6443, "unix://"+planeDir+"/etcd.sock"),
		plane.startCopy(b, 6444, startEtcd(b)),
	}
	data := kube.Map{"v": strings.Repeat("x", 1<<10)}
	read := kube.Map{"metadata": kube.Map{"name": "read"}, "data": data}
	for _, side := range sides {
		machinelab.Await(b, func() (bool, string) {
			err := side.Get(b.Context(), "/readyz", nil)
			if err == nil {
				err = side.Create(b.Context(), configMaps, read, nil)
			}
			return err == nil, fmt.Sprint(err)
		})
	}
	object := kube.Map{"metadata": kube.Map{"generateName": "m-"}, "data": data}
	calls := map[string]func(*kube.Client) error{
		"create": func(k *kube.Client) error { return k.Create(b.Context(), configMaps, object, nil) },
		"get":    func(k *kube.Client) error { return k.Get(b.Context(), configMaps+"/read", nil) },
	}
	for _, side := range sides { // a new API server is busy for a while after it is ready
		rate(b, 8, 2*time.Second, func() error { return calls["get"](side) })
	}
	for _, verb := range []string{"get", "create"} {
		for _, clients := range []int{1, 8, 32} {
			var rates [2]float64
			for n := range 2 * *rounds {
				side := (n + 1) / 2 % 2 // ABBA cancels a drift
				call := func() error { return calls[verb](sides[side]) }
				rates[side] += rate(b, clients, roundTime, call) / float64(*rounds)
			}
			ratio := rates[0] / rates[1]
			row := fmt.Sprintf("%s %d %.0f %.0f %.2f", verb, clients, rates[0], rates[1], ratio)
			r.Rows = append(r.Rows, strings.Fields(row))
			r.Rate(fmt.Sprintf("%s/s from %d clients", verb, clients), rates[0])
			what := fmt.Sprintf("%s from %d clients beside etcd", verb, clients)
			r.Goals = append(r.Goals, report.Goal{What: what, Value: ratio, Limit: 0.95, AtLeast: true})
		}
	}
	require.NoError(b, r.Publish(*out))
}

// rate returns the calls a second that concurrent clients complete.
func rate(b *testing.B, clients int, duration time.Duration, call func() error) float64 {
	var group errgroup.Group
	var done atomic.Int64
	began := time.Now()
	for range clients {
		group.Go(func() (err error) {
			for ; err == nil && time.Since(began) < duration; done.Add(1) {
				err = call()
			}
			return err
		})
	}
	require.NoError(b, group.Wait())
	return float64(done.Load()) / time.Since(began).Seconds()
}

// plane describes the API server of a running control plane.
type plane struct {
	program string
	flags   []string
	keys    pki.Keys
}

// findPlane finds the API server of a cluster among the host's processes, and links planeDir to its machine's. The
// benchmark has a private /run.
func findPlane(b *testing.B, c *ekslab.Cluster) plane {
	issuer := "--service-account-issuer=" + *c.Info.Identity.Oidc.Issuer
	for _, dir := range elblab.Try(filepath.Glob("/proc/[0-9]*")).Must(b) {
		text, _ := os.ReadFile(dir + "/cmdline") // the process may have ended
		args := strings.Split(strings.TrimRight(string(text), "\x00"), "\x00")
		if !slices.Contains(args, issuer) {
			continue
		}
		require.NoError(b, os.Symlink(dir+"/root"+planeDir, planeDir))
		b.Cleanup(func() { _ = os.Remove(planeDir) })
		p := plane{program: filepath.Join(c.Programs, "kubernetes-"+ekslab.Version, "kube-apiserver"), flags: args[1:]}
		p.keys.CA.Certificate = string(elblab.Try(os.ReadFile(planeDir + "/ca.crt")).Must(b))
		p.keys.CA.Key = string(elblab.Try(os.ReadFile(planeDir + "/ca.key")).Must(b))
		return p
	}
	require.FailNow(b, "no process has the flag "+issuer)
	return plane{}
}

// startCopy starts another API server, which keeps its objects apart from the cluster's. Fixed ports are safe, since
// the network namespace is the benchmark's own.
func (p plane) startCopy(b *testing.B, port int, store string) *kube.Client {
	flags := slices.DeleteFunc(slices.Clone(p.flags), func(flag string) bool {
		return strings.HasPrefix(flag, "--etcd-servers=") || strings.HasPrefix(flag, "--secure-port=")
	})
	flags = append(flags, "--etcd-servers="+store, "--etcd-prefix=/bench", fmt.Sprint("--secure-port=", port))
	start(b, b.TempDir(), p.program, flags...)
	client := kube.New(kube.Config{
		Server: fmt.Sprint("https://127.0.0.1:", port), TLS: elblab.Try(p.keys.Admin("bench")).Must(b),
	})
	b.Cleanup(client.Close)
	return client
}

// startEtcd returns the URL for clients.
func startEtcd(b *testing.B) string {
	const socket, peer = "etcd:2379", "http://127.0.0.1:2380" // etcd wants a socket's name to look like host:port
	dir := b.TempDir()
	program := filepath.Join(elblab.Try(process.Root()).Must(b), ".tools/bin/bench-etcd")
	start(b, dir, program, "member", "-name=m", "-dir=data",
		"-client=unix://"+socket, "-peer="+peer, "-cluster=m="+peer)
	return "unix://" + filepath.Join(dir, socket)
}

func start(b *testing.B, dir, program string, args ...string) {
	p := elblab.Try(process.Start(process.Options{Path: program, Args: args, Dir: dir})).Must(b)
	b.Cleanup(func() {
		_ = p.Kill()
		if output := p.Output(); b.Failed() {
			b.Log(output[max(0, len(output)-3000):])
		}
	})
}
