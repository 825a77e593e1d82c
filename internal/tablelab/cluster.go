package tablelab

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/state/logowner"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/testdisk"
	"github.com/mulgadc/spinifex/internal/testnet"
)

// Cluster is three nodes with default settings, on hosts of their own.
type Cluster struct {
	T     *testing.T
	Nodes []*cloud.Node
	Disks []*testdisk.Disk

	hosts []*testnet.Host
	store string
}

// New prepares a cluster for tests of a store, such as "dynamodb", and starts no node. Unless diskBytes is 0, each
// node gets a disk of that size.
func New(t *testing.T, binary, store string, diskBytes int64) *Cluster {
	c := &Cluster{T: t, store: store, hosts: testnet.New(t, 3)}
	for i, host := range c.hosts {
		options := cloud.Options{
			Binary: binary, Name: fmt.Sprint("n", i+1), Addr: host.Addr, Command: host.Command(),
			Env: []string{"SPINIFEX_LOG_LEVEL=info"},
		}
		if diskBytes > 0 {
			c.Disks = append(c.Disks, testdisk.New(t, diskBytes))
			options.Dir = filepath.Join(c.Disks[i].Path, "data")
		}
		c.Nodes = append(c.Nodes, cloud.New(t, options))
	}
	return c
}

// Form starts the nodes and joins them.
func (c *Cluster) Form() *Cluster {
	first := c.Nodes[0]
	tokens := first.Init(len(c.Nodes))
	first.Start()
	first.WaitReady()
	for i, node := range c.Nodes[1:] {
		result := node.JoinWith(tokens[i], first)
		require.Zero(c.T, result.Status, result.Stderr)
		node.Start()
	}
	for _, node := range c.Nodes {
		node.WaitFormed()
	}
	return c
}

func (c *Cluster) lease() string {
	return fmt.Sprint(c.store, ".log.", logowner.Index(c.Nodes[0].Account))
}

// Owner waits until all views are current, and returns the node that owns the account's log.
func (c *Cluster) Owner() (index int) {
	c.T.Helper()
	testkit.Eventually(c.T, 2*time.Minute, func() (bool, string) {
		var owners, followers []int
		for i := range c.Nodes {
			if c.Metric(i, "state", "owning") == 1 {
				owners = append(owners, i)
				index = i
			} else if c.Metric(i, "state", "following") == 1 {
				followers = append(followers, i)
			}
		}
		return len(owners) == 1 && len(followers) == 2, fmt.Sprint("owners ", owners, ", followers ", followers)
	})
	return index
}

// AwaitCopies waits until every node has caught up with the store. Before that, losing a node is a second failure.
func (c *Cluster) AwaitCopies() {
	c.T.Helper()
	testkit.Eventually(c.T, 2*time.Minute, func() (bool, string) {
		result := c.Nodes[0].Spinifex("bucket", "audit")
		return result.Status == 0, result.Stdout + result.Stderr
	})
}

// Metric returns the value of a metric of the store whose line contains a text, or 0.
func (c *Cluster) Metric(index int, name, text string) float64 {
	c.T.Helper()
	return Metric(c.T, c.Nodes[index], "spinifex_tables_"+name+"{", `log="`+c.store, text)
}

// Promote makes a node the owner, so that its view serves all reads.
func (c *Cluster) Promote(index int) {
	c.T.Helper()
	node := c.Nodes[index]
	testkit.Eventually(c.T, 2*time.Minute, func() (bool, string) {
		if c.Owner() == index {
			return true, ""
		}
		return false, node.Spinifex("locks", "transfer", c.lease(), "--to", node.Name()).Stderr
	})
}

// Start starts nodes and waits until they are ready.
func (c *Cluster) Start(indexes ...int) {
	for _, i := range indexes {
		c.Nodes[i].Start()
	}
	for _, i := range indexes {
		c.Nodes[i].WaitReady()
	}
}

// Others returns the other two nodes.
func (c *Cluster) Others(index int) []int { return slices.Delete([]int{0, 1, 2}, index, index+1) }

// Views returns the directory of a node's views.
func (c *Cluster) Views(index int) string { return filepath.Join(c.Nodes[index].Dir, "tables") }

// Kill kills a node.
func (c *Cluster) Kill(index int) (repair func()) {
	c.Nodes[index].Kill()
	return func() { c.Start(index) }
}

// Stop shuts a node down cleanly.
func (c *Cluster) Stop(index int) (repair func()) {
	c.Nodes[index].Stop()
	return func() { c.Start(index) }
}

// Pause suspends a node's process.
func (c *Cluster) Pause(index int) (repair func()) {
	c.Nodes[index].Freeze()
	return c.Nodes[index].Thaw
}

// CutOff separates a node from the other two. Clients still reach it.
func (c *Cluster) CutOff(index int) (repair func()) {
	c.hosts[index].Partition(slices.Delete(slices.Clone(c.hosts), index, index+1)...)
	return c.hosts[index].Heal
}
