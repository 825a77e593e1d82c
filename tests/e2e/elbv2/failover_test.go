package elbv2

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/elbv2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const failoverURL = "http://web.test/"

// TestNodeFailures has clients that never look the balancer's name up again, while the node of an appliance and of a
// target is drained, restarted and switched off.
func TestNodeFailures(t *testing.T) {
	testkit.RequireFull(t)
	s := site{Lab: *elblab.Start(t, machinelab.Options{Binary: binary, Nodes: 3, Env: []string{
		"SPINIFEX_NETWORK_PUBLIC_POOL=" + machinelab.SitePool, "SPINIFEX_NETWORK_UPLINK=eth0",
	}})}
	s.Use(s.Nodes[2])
	t.Cleanup(s.explain)
	s.guests = []*elblab.Guest{s.Guest(0, s.Behind), s.Guest(1, s.Behind)}
	s.enableIPv6()
	inside := s.Guest(1, s.Open)
	// Lab.Balancer would route each address to one host.
	created := elblab.Try(s.ELB.CreateLoadBalancer(&elbv2.CreateLoadBalancerInput{
		Name: new("web"), Subnets: s.Subnets, SecurityGroups: []*string{s.Open}, IpAddressType: new("dualstack"),
	})).Must(t)
	s.web = &elblab.Balancer{LoadBalancer: created.LoadBalancers[0]}
	group := s.group(s.target("a", 0), s.target("a", 1))
	s.ok(s.ELB.ModifyTargetGroup(&elbv2.ModifyTargetGroupInput{
		TargetGroupArn: group, HealthCheckIntervalSeconds: new(int64(60)),
	}))
	s.Listener(s.web, "HTTP", 80, elblab.Forward(group))
	s.awaitTwoZones()
	addresses := s.Node.Dig(*s.web.DNSName)
	s.await(addresses, failoverURL, "200 a")
	home := s.applianceNodes()
	lost := s.Nodes[0]
	require.Contains(t, home, lost.Name())

	load := s.startClients(addresses)
	drain := s.Node.Spinifex("node", "drain", lost.Name())
	require.Zero(t, drain.Status, drain.Stdout+drain.Stderr)
	assert.NotContains(t, s.applianceNodes(), lost.Name(), drain.Stdout)
	require.Zero(t, s.Node.Spinifex("node", "uncordon", lost.Name()).Status)
	machinelab.Await(t, func() (bool, string) {
		nodes := s.applianceNodes()
		return slices.Equal(nodes, home), fmt.Sprint(nodes)
	})
	s.awaitTwoZones()
	require.Empty(t, load.takeFailures(), "a drain and the way back")

	lost.Kill()
	load.awaitServed(t, time.Now().Add(10*time.Second)) // its address has moved by then
	lost.Start()
	lost.WaitReady()
	load.awaitServed(t, time.Now().Add(35*time.Second)) // and back
	require.Empty(t, load.takeFailures(), "a restart of the daemon")

	ipv6 := s.Node.Dig(*s.web.DNSName, "AAAA")
	require.Len(t, ipv6, 2)
	s.awaitIPv6(inside, ipv6)
	off := time.Now()
	s.PowerOff(0)
	s.awaitIPv6(inside, ipv6)
	assert.Less(t, time.Since(off), 15*time.Second, "both IPv6 addresses respond")
	load.awaitServed(t, off.Add(20*time.Second))
	failures := load.takeFailures()
	require.NotEmpty(t, failures)
	last := slices.MaxFunc(failures, func(a, b failure) int { return a.sent.Compare(b.sent) })
	t.Logf("%d requests failed; the last was sent %s after the power cut", len(failures), last.sent.Sub(off))
	assert.Less(t, last.sent.Sub(off), 10*time.Second, last.text)
	s.PowerOn(0)
}

func (s *site) awaitIPv6(from *elblab.Guest, addresses []string) {
	for _, address := range addresses {
		machinelab.Await(s.T, func() (bool, string) {
			out := getIPv6(from, address)
			return out == "a", address + ": " + out
		})
	}
}

func (s *site) awaitTwoZones() {
	machinelab.Await(s.T, func() (bool, string) {
		addresses := s.Node.Dig(*s.web.DNSName)
		return len(addresses) == 2 && *s.Describe("web").State.Code == "active", fmt.Sprint(addresses)
	})
}

func (s *site) applianceNodes() []string {
	var nodes []string
	for _, m := range machinelab.Machines(s.T, s.Node) {
		if m.Spec.Owner == "elbv2" && m.State == machinesapi.Running {
			nodes = append(nodes, m.Node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

type failure struct {
	sent time.Time
	text string
}

// clients send POST requests, which nobody repeats, to each address: on new connections and on one that is kept alive.
type clients struct {
	mu       sync.Mutex
	failures []failure
	// succeeded is when each client last sent a request that succeeded.
	succeeded []time.Time
}

func (s *site) startClients(addresses []string) *clients {
	c := &clients{succeeded: make([]time.Time, 2*len(addresses))}
	ctx, cancel := context.WithCancel(s.T.Context())
	var running sync.WaitGroup
	s.T.Cleanup(running.Wait)
	s.T.Cleanup(cancel)
	for i := range c.succeeded {
		web := s.client(addresses[i/2])
		web.Timeout = 3 * time.Second
		web.transport.DisableKeepAlives = i%2 == 0
		running.Go(func() {
			for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
				sent := time.Now()
				c.record(i, sent, web.do(http.MethodPost+" "+failoverURL).text)
			}
		})
	}
	return c
}

func (c *clients) record(client int, sent time.Time, text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if text == "200 a" {
		c.succeeded[client] = sent
	} else {
		c.failures = append(c.failures, failure{sent, fmt.Sprintf("client %d: %s", client, text)})
	}
}

// awaitServed waits until every client has had a response to a request that it sent after a time.
func (c *clients) awaitServed(t testing.TB, after time.Time) {
	machinelab.Await(t, func() (bool, string) {
		c.mu.Lock()
		defer c.mu.Unlock()
		return !slices.ContainsFunc(c.succeeded, after.After), fmt.Sprint(c.failures)
	})
}

func (c *clients) takeFailures() []failure {
	c.mu.Lock()
	defer c.mu.Unlock()
	failures := c.failures
	c.failures = nil
	return failures
}
