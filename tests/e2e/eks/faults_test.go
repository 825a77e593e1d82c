package eks

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws/awserr"
	"github.com/aws/aws-sdk-go/service/eks"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/ekslab"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

// shop is a workload of two pods on different nodes behind a load balancer.
type shop struct {
	space
	url, deployment string
}

func openShop(t *testing.T, c *cluster) shop {
	s := shop{space: space{t, c, "default", appImage(t, c)}}
	apart := "affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: " +
		"[{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: shop}}}]}}"
	graceful := "readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 2}, lifecycle: {preStop: {sleep: {seconds: 2}}}"
	s.deployment = s.create("apps/Deployment", "shop", "spec: {replicas: 2, "+selecting("shop", apart, graceful)+"}")
	s.create("policy/PodDisruptionBudget", "shop", "spec: {minAvailable: 1, selector: {matchLabels: {app: shop}}}")
	service := s.create("Service", "shop, annotations: {service.beta.kubernetes.io/aws-load-balancer-cross-zone-load-balancing-enabled: 'true'}",
		"spec: {type: LoadBalancer, selector: {app: shop}, ports: [{port: 80, targetPort: 8080}]}")
	s.url = "http://" + s.text(service, "status.loadBalancer.ingress[0].hostname")
	s.healed()
	return s
}

// healed waits until the cluster has no issue, both nodes are Ready and two pods answer.
func (s shop) healed() {
	s.Helper()
	s.await(nodesOfGroup("main"), "items[].status.conditions[?type=='Ready'][].status == ['True', 'True']")
	s.await(s.deployment, "status.readyReplicas == `2`")
	answered := map[string]bool{}
	machinelab.Await(s, func() (bool, string) {
		pod, err := s.c.Get(s.url)
		if err == nil {
			answered[pod] = true
		}
		issues := s.c.AwaitCluster(s, s.c.Name, "ACTIVE").Health.Issues
		return len(answered) >= 2 && len(issues) == 0, fmt.Sprint(answered, err, issues)
	})
	s.c.AwaitNodegroup(s, "main", "ACTIVE")
}

// volume claims one with a reclaim policy, and returns its name in the cloud.
func (s shop) volume(policy string) string {
	name := strings.ToLower(policy)
	s.create("storage.k8s.io/StorageClass", name, "provisioner: ebs.csi.aws.com, reclaimPolicy: "+policy)
	claim := s.create("PersistentVolumeClaim", name,
		"spec: {storageClassName: "+name+", accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}")
	return path.Base(path.Dir(s.text("/api/v1/persistentvolumes/"+s.text(claim, "spec.volumeName"), "spec.local.path")))
}

// traffic is the outcome of five requests a second. gap is the longest time without an answer.
type traffic struct {
	sent, failed int
	gap          time.Duration
	last         error
}

func (t traffic) String() string {
	return fmt.Sprintf("%d of %d requests failed, longest gap %s, last error %v", t.failed, t.sent, t.gap.Round(100*time.Millisecond), t.last)
}

// sendTraffic starts requests, which do not wait for each other, until stop is called.
func sendTraffic(ctx context.Context, request func() error) (stop func() traffic) {
	ctx, cancel := context.WithCancel(ctx)
	results, outcome := make(chan error), make(chan traffic, 1)
	go func() {
		var t traffic
		ticks, done, last := time.Tick(200*time.Millisecond), ctx.Done(), time.Now()
		for open := 0; done != nil || open > 0; {
			select {
			case <-ticks:
				open, t.sent, t.gap = open+1, t.sent+1, max(t.gap, time.Since(last))
				go func() { results <- request() }()
			case err := <-results:
				if open--; err != nil {
					t.failed, t.last = t.failed+1, err
				} else {
					last = time.Now()
				}
			case <-done:
				ticks, done = nil, nil
			}
		}
		outcome <- t
	}()
	return func() traffic {
		cancel()
		return <-outcome
	}
}

// survives measures the workload and the Kubernetes API from a disturbance until all has healed.
func (s shop) survives(what string, disturb func()) (workload, api traffic) {
	s.Helper()
	began := time.Now()
	stopWorkload := sendTraffic(s.Context(), func() error {
		_, err := s.c.Get(s.url)
		return err
	})
	stopAPI := sendTraffic(s.Context(), func() error { return s.c.Kube.Get(s.Context(), s.deployment, nil) })
	disturb()
	s.healed()
	took := time.Since(began).Round(time.Second)
	workload, api = stopWorkload(), stopAPI()
	s.Logf("%s: healed after %s; workload: %s; API: %s", what, took, workload, api)
	assert.Less(s, workload.gap, 10*time.Second, what)
	return workload, api
}

// crash aborts a machine's first process, which takes all others with it, and waits until it has booted again.
func (s shop) crash(m machinesapi.Machine) {
	s.c.Node.Spinifex("machines", "exec", m.Spec.Name, "--", "/bin/sh", "-c", "kill -QUIT 1")
	machinelab.Await(s, func() (bool, string) {
		now := machinelab.Machines(s, s.c.Node)[m.Spec.Name]
		return now.Booted.After(m.Booted), fmt.Sprint(now.Status)
	})
}

func reconcilerOf(t *testing.T, c *cluster) (lease cloud.Lease, host int) {
	machinelab.Await(t, func() (bool, string) {
		leases, fault := c.Node.TryLeases()
		i := slices.IndexFunc(leases, func(l cloud.Lease) bool { return l.Key == "eks.cluster."+c.Node.Account+"/"+c.Name })
		if i >= 0 {
			lease = leases[i]
		}
		return lease.Holder != "", fmt.Sprint(leases, fault)
	})
	return lease, c.NodeNumber(strings.TrimSuffix(lease.Holder, "/daemon"))
}

func testCrashes(t *testing.T, c *cluster) {
	s := openShop(t, c)
	s.survives("a node crashes", func() { s.crash(c.Machines(t, "i-")[0]) })
	workload, _ := s.survives("the only control plane crashes", func() { s.crash(c.Machines(t, "eks-")[0]) })
	assert.Zero(t, workload.failed)
	workload, _ = s.survives("the daemon is killed", func() {
		c.Node.Kill()
		c.Node.Start()
		c.Node.WaitReady()
	})
	assert.Zero(t, workload.failed)
	s.delete("/apis/policy/v1/namespaces/default/poddisruptionbudgets/shop")
}

// testLostHosts cuts the power of the reconciler's host, and then of one with a node and a control plane.
func testLostHosts(t *testing.T, planes int) {
	lab := ekslab.Start(t, machinelab.Options{Binary: binary, Nodes: 3, Env: []string{fmt.Sprint("SPINIFEX_EKS_CONTROL_PLANES=", planes)}})
	c := lab.Create(t, lab.Creation("shop"))
	c.AddNodes(t, c.Nodegroup("main", 2))
	s := openShop(t, c)
	hostsOf := func(prefix string) (hosts []int) {
		for _, m := range c.Machines(t, prefix) {
			hosts = append(hosts, c.NodeNumber(m.Node))
		}
		return hosts
	}
	require.Len(t, slices.Compact(slices.Sorted(slices.Values(hostsOf("eks-")))), planes, "they are spread")
	lost := map[string]bool{}
	for _, victim := range []string{"the reconciler", "a control plane", "a node"} {
		if lost[victim] {
			continue
		}
		_, leader := reconcilerOf(t, c)
		places := map[string][]int{"the reconciler": {leader}, "a control plane": hostsOf("eks-"), "a node": hostsOf("i-")}
		host, had := places[victim][0], []string{}
		for what, hosts := range places {
			if slices.Contains(hosts, host) {
				lost[what], had = true, append(had, what)
			}
		}
		written := s.create("ConfigMap", fmt.Sprint("before-", len(lost)), "data: {kept: always}")
		c.Use(lab.Nodes[(host+1)%3])
		workload, _ := s.survives("the host of "+strings.Join(had, ", ")+" is lost", func() {
			lab.Nodes[host].Kill()
			require.Zero(t, lab.Nodes[host].Spinifex("machines", "halt", "--force").Status)
			machinelab.Await(t, func() (bool, string) {
				hosts := append(hostsOf("eks-"), hostsOf("i-")...)
				_, leader := reconcilerOf(t, c)
				return len(hosts) == planes+2 && !slices.Contains(hosts, host) && leader != host, fmt.Sprint(hosts, leader)
			})
		})
		assert.Less(t, workload.failed, workload.sent/3, "the balancer tries again where half of the pods are gone")
		s.await(written, "data.kept")
		lab.Nodes[host].Start()
		lab.Nodes[host].WaitReady()
	}
	s.delete("/apis/policy/v1/namespaces/default/poddisruptionbudgets/shop")
	c.Delete(t)
	nothingLeft(t, lab)
}

// testUpgrade also deletes the cluster through a crash of the daemon, and takes its name again as soon as it is free.
func testUpgrade(t *testing.T) {
	lab := ekslab.Start(t, machinelab.Options{Binary: binary})
	c := lab.Create(t, lab.Creation("shop").SetVersion(ekslab.Previous))
	c.AddNodes(t, c.Nodegroup("main", 2))
	s := openShop(t, c)
	c.AddAddon(t, "aws-ebs-csi-driver")
	retained, disposable := s.volume("Retain"), s.volume("Delete")
	s.await("/version", "starts_with(gitVersion, 'v"+ekslab.Previous+"')")
	workload, api := s.survives("the control plane is upgraded", func() {
		in := &eks.UpdateClusterVersionInput{Name: &c.Name, Version: new(ekslab.Version)}
		c.AwaitUpdate(t, elblab.Try(c.EKS.UpdateClusterVersion(in)).Must(t).Update, nil)
	})
	assert.Zero(t, workload.failed)
	assert.Less(t, api.gap, 10*time.Second)
	s.await("/version", "starts_with(gitVersion, 'v"+ekslab.Version+"')")
	assert.Contains(t, elblab.Try(c.EKS.ListInsights(&eks.ListInsightsInput{ClusterName: &c.Name})).Must(t).String(), "WARNING")
	s.survives("the nodes are upgraded", func() { c.AwaitUpdate(t, rollGroup(t, c, "main", false), new("main")) })
	assert.Equal(t, "[true true]", s.text("/api/v1/nodes", "items[].starts_with(status.nodeInfo.kubeletVersion, 'v"+ekslab.Version+"')"))

	s.delete("/apis/policy/v1/namespaces/default/poddisruptionbudgets/shop")
	elblab.Try(c.EKS.DeleteNodegroup(&eks.DeleteNodegroupInput{ClusterName: &c.Name, NodegroupName: new("main")})).Must(t)
	c.AwaitNodegroup(t, "main", ekslab.Gone)
	old, _ := reconcilerOf(t, c)
	elblab.Try(c.EKS.DeleteCluster(&eks.DeleteClusterInput{Name: &c.Name})).Must(t)
	c.Node.Kill()
	c.Node.Start()
	c.Node.WaitReady()
	machinelab.Await(t, func() (bool, string) {
		_, err := c.EKS.CreateCluster(lab.Creation("shop"))
		require.True(t, err == nil || err.(awserr.Error).Code() == eks.ErrCodeResourceInUseException, err)
		return err == nil, fmt.Sprint(err)
	})
	fresh, _ := reconcilerOf(t, c)
	again := lab.Connect(t, "shop")
	kept, _ := reconcilerOf(t, c)
	assert.Greater(t, fresh.Generation, old.Generation)
	assert.Equal(t, fresh, kept)
	assert.NotEqual(t, c.Info.CertificateAuthority, again.Info.CertificateAuthority)
	assert.Equal(t, 404, kube.Code(again.Kube.Get(t.Context(), s.deployment, nil)))
	again.Delete(t)
	garbage := lab.Node.Spinifex("gc", "--dry-run").Stdout
	assert.Contains(t, garbage, retained)
	assert.NotContains(t, garbage, disposable)
	assert.Zero(t, lab.Node.Spinifex("gc").Status)
	nothingLeft(t, lab)
}
