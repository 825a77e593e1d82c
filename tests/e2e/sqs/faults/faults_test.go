package faults

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/sqs"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testnet"
)

var (
	binary string
	rounds = flag.Int("rounds", 2, "how often -full repeats the faults")
)

// logLease matches the leases of the logs, and not the sessions of their group.
var logLease = regexp.MustCompile(`^sqs\.log\.\d+$`)

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

// cluster is three nodes on hosts of their own, with a standard and a FIFO queue under load.
type cluster struct {
	hosts []*testnet.Host
	nodes []*cloud.Node
	loads []*load
}

// formCluster starts the nodes without load. ttl is the lifetime of their leases.
func formCluster(t *testing.T, ttl string) *cluster {
	c := &cluster{hosts: testnet.New(t, 3)}
	var options []cloud.Options
	for _, host := range c.hosts {
		options = append(options, cloud.Options{
			Binary:  binary,
			Addr:    host.Addr,
			Command: host.Command(),
			TTL:     ttl,
			Env:     []string{"SPINIFEX_LOG_LEVEL=info"},
		})
	}
	c.nodes = cloud.FormOf(t, options)
	return c
}

func (c *cluster) clients() (clients []*sqs.SQS) {
	for _, node := range c.nodes {
		clients = append(clients, sqs.New(node.Session()))
	}
	return clients
}

func startCluster(t *testing.T) *cluster {
	c := formCluster(t, "6s")
	clients := c.clients()
	c.loads = []*load{startLoad(t, clients, "standard", false), startLoad(t, clients, "ordered.fifo", true)}
	c.awaitProgress(t)
	return c
}

func (c *cluster) awaitProgress(t *testing.T) {
	t.Helper()
	for _, l := range c.loads {
		l.awaitProgress(t, 20)
	}
}

// owner returns the index of the node that owns the log. The test uses one account, so there is only one log.
func (c *cluster) owner(t *testing.T) (index int) {
	t.Helper()
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		leases, fault := c.nodes[0].TryLeases()
		var owners []int
		for _, lease := range leases {
			name, _, _ := strings.Cut(lease.Holder, "/")
			at := slices.IndexFunc(c.nodes, func(n *cloud.Node) bool { return n.Name() == name })
			if logLease.MatchString(lease.Key) && at >= 0 {
				owners = append(owners, at)
			}
		}
		if len(owners) != 1 {
			return false, fmt.Sprint(fault, leases)
		}
		index = owners[0]
		return true, ""
	})
	return index
}

// fault breaks a node, and returns the function that repairs it.
type fault func(c *cluster, index int) (repair func())

func kill(c *cluster, index int) func() {
	node := c.nodes[index]
	node.Kill()
	return func() {
		node.Start()
		node.WaitReady()
	}
}

func stop(c *cluster, index int) func() {
	node := c.nodes[index]
	node.Stop()
	return func() {
		node.Start()
		node.WaitReady()
	}
}

func freeze(c *cluster, index int) func() {
	c.nodes[index].Freeze()
	return c.nodes[index].Thaw
}

// cutOff separates a node from the other two. Clients still reach it.
func cutOff(c *cluster, index int) func() {
	c.hosts[index].Partition(slices.Delete(slices.Clone(c.hosts), index, index+1)...)
	return c.hosts[index].Heal
}

// survive requires that the queues work while their owner is broken, and again after its repair.
func (c *cluster) survive(t *testing.T, name string, inject fault) {
	t.Helper()
	owner := c.owner(t)
	repair := inject(c, owner)
	began := time.Now()
	c.awaitProgress(t)
	t.Logf("%s %s: both queues worked again within %s", name, c.nodes[owner].Name(), time.Since(began))
	repair()
	c.awaitProgress(t)
}

func TestQueues_SurviveTheirOwner(t *testing.T) {
	c := startCluster(t)
	c.survive(t, "killed", kill)
	if testkit.IncludeFull(t, "pauses and partitions") {
		c.survive(t, "stopped", stop)
		for range *rounds {
			c.survive(t, "paused", freeze)
			c.survive(t, "cut off", cutOff)
			c.survive(t, "killed", kill)
		}
	}
	for _, l := range c.loads {
		l.draining.Store(true)
	}
	for _, l := range c.loads {
		l.check(t)
	}
}
