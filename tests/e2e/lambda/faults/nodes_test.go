package faults

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/lambda"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const (
	// reserved is the reserved concurrency of the function "limited". The function "free" has none.
	reserved = 5

	leaseConcurrency = "lambda.concurrency"
	leaseMappings    = "lambda.mappings"
	// leaseQueues begins the key of the lease whose holder stores the messages and dispatches the events.
	leaseQueues = "sqs.log"
)

// cluster is three nodes with two functions that get calls, events and messages.
type cluster struct {
	*load
	t *testing.T
}

func startCluster(t *testing.T) *cluster {
	env := []string{"SPINIFEX_LAMBDA_RETRY_DELAY=2s"}
	lab := lambdalab.Start(t, machinelab.Options{Binary: binary, Nodes: 3, Env: env})
	lab.AwaitFormats()
	h := startHistory(t, map[string]time.Duration{"limited": time.Second, "free": time.Second})
	c := &cluster{load: newLoad(t, lab, h), t: t}
	deploy(lab, h, "free")
	deploy(lab, h, "limited")
	reserve(lab, "limited", reserved)
	for node := range lab.Nodes {
		c.send(node, stream{function: "limited", kind: kindCall}) // gives every node a share
	}
	require.Empty(t, h.find(func(op operation) bool { return !op.accepted }))

	c.repeat(stream{function: "free", kind: kindCall}, time.Second)
	c.repeat(stream{function: "free", kind: kindEvent}, time.Second)
	c.repeat(stream{function: "free", kind: kindMessage, queue: mapQueue(lab, "free", "free")}, time.Second)
	// More is asked of the limited function than it may do, but its events and messages alone would fit.
	for range 2 {
		c.repeat(stream{function: "limited", kind: kindCall}, time.Second)
	}
	c.repeat(stream{function: "limited", kind: kindEvent}, 8*time.Second)
	c.repeat(stream{function: "limited", kind: kindMessage, queue: mapQueue(lab, "limited", "limited")}, 8*time.Second)
	c.awaitService("start")
	return c
}

// awaitService waits until new operations of every kind run, and the whole reservation is in use.
func (c *cluster) awaitService(after string) {
	c.t.Helper()
	began := time.Now()
	require.LessOrEqual(c.t, c.takePeak("limited"), reserved)
	var times []string
	for _, k := range []kind{kindCall, kindEvent, kindMessage} {
		c.awaitEnded(c.t, "free", k, began, 3)
		times = append(times, fmt.Sprintf("%ss %.0f s", k, time.Since(began).Seconds()))
	}
	awaitValue(c.t, "slots in use", reserved, func() int {
		peak := c.takePeak("limited")
		require.LessOrEqual(c.t, peak, reserved)
		return peak
	})
	c.t.Logf("%s: %s, whole reservation %.0f s", after, strings.Join(times, ", "), time.Since(began).Seconds())
}

func (c *cluster) finish() {
	c.stop()
	c.check(c.t)
	assert.LessOrEqual(c.t, c.takePeak("limited"), reserved)
}

// holder returns the number of the node that holds the first lease with a prefix.
func (c *cluster) holder(prefix string) (node int) {
	c.t.Helper()
	machinelab.Await(c.t, func() (bool, string) {
		leases, fault := c.lab.Nodes[0].TryLeases()
		for _, lease := range leases {
			name, _, _ := strings.Cut(lease.Holder, "/")
			node = slices.IndexFunc(c.lab.Nodes, func(n *cloud.Node) bool { return n.Name() == name })
			if strings.HasPrefix(lease.Key, prefix) && lease.Answered && node >= 0 {
				return true, ""
			}
		}
		return false, fmt.Sprint(leases, fault)
	})
	return node
}

func TestNodes_LeaseHoldersFail(t *testing.T) {
	testkit.RequireFull(t)
	c := startCluster(t)
	lab := c.lab
	kill := func(node int) { lab.Nodes[node].Kill() }
	stop := func(node int) { lab.Nodes[node].Stop() }
	pause := func(node int) { lab.Nodes[node].Freeze() }
	resume := func(node int) { lab.Nodes[node].Thaw() }
	for _, fault := range []struct {
		name, lease string
		begin, end  func(node int)
	}{
		{"kill", leaseQueues, kill, lab.PowerOn},
		{"pause", leaseConcurrency, pause, resume},
		{"power cut", leaseMappings, lab.PowerOff, lab.PowerOn},
		{"hang", leaseQueues, lab.Freeze, lab.Thaw},
		{"stop", leaseQueues, stop, lab.PowerOn},
	} {
		node := c.holder(fault.lease)
		fault.begin(node)
		c.awaitService(fmt.Sprintf("%s of n%d, which held %s", fault.name, node+1, fault.lease))
		fault.end(node)
		c.connect(node)
		c.awaitService("its return")
	}

	// A node that restarts before anyone has reclaimed its share takes that share again.
	node := c.holder(leaseConcurrency)
	kill(node)
	lab.PowerOn(node)
	c.connect(node)
	c.awaitService("kill and immediate restart")
	c.finish()
}

func TestNodes_DrainUpdateAndDelete(t *testing.T) {
	testkit.RequireFull(t)
	c := startCluster(t)
	c.drain()
	c.transferQueues()
	c.updateCode()
	failed := c.find(func(op operation) bool {
		return op.failure != nil && (op.function != "limited" || !throttled(op.failure))
	})
	for _, op := range failed {
		t.Errorf("a %s for %s has failed: %v", op.kind, op.function, op.failure)
	}
	assert.Empty(t, c.find(func(op operation) bool { return op.begun > 1 }), "ran twice")
	c.deleteFunction()
	c.finish()
}

func (c *cluster) drain() {
	for _, lease := range []string{leaseQueues, leaseMappings} {
		node := c.lab.Nodes[c.holder(lease)]
		drained := node.Spinifex("node", "drain", node.Name())
		require.Zero(c.t, drained.Status, drained.Stdout+drained.Stderr)
		c.awaitService("drain of the holder of " + lease)
		uncordoned := node.Spinifex("node", "uncordon", node.Name())
		require.Zero(c.t, uncordoned.Status, uncordoned.Stderr)
	}
}

func (c *cluster) transferQueues() {
	next := (c.holder(leaseQueues) + 1) % len(c.lab.Nodes)
	node := c.lab.Nodes[next]
	isLog := func(lease cloud.Lease) bool {
		return strings.HasPrefix(lease.Key, leaseQueues) && !strings.Contains(lease.Key, "=session")
	}
	leases := node.Leases()
	at := slices.IndexFunc(leases, isLog)
	require.GreaterOrEqual(c.t, at, 0, leases)
	key := leases[at].Key
	machinelab.Await(c.t, func() (bool, string) { // a node that was drained may not be a candidate yet
		moved := node.Spinifex("locks", "transfer", key, "--to", node.Name())
		return moved.Status == 0, moved.Stdout + moved.Stderr
	})
	c.awaitService("transfer of " + key)
	assert.Equal(c.t, next, c.holder(key))
}

// updateCode verifies that no call that is sent after an update runs older code.
func (c *cluster) updateCode() {
	for version := 2; version <= 4; version++ {
		code := lambdalab.Zip(c.t, c.code(version))
		for _, function := range []string{"free", "limited"} {
			_, err := c.lab.Lambda.UpdateFunctionCode(&lambda.UpdateFunctionCodeInput{
				FunctionName: &function,
				ZipFile:      code,
			})
			require.NoError(c.t, err)
		}
		updated := time.Now()
		c.awaitService(fmt.Sprint("update to version ", version))
		assert.Empty(c.t, c.find(func(op operation) bool {
			return op.kind == kindCall && op.accepted && op.sent.After(updated) && op.response != fmt.Sprint(version)
		}))
	}
}

// deleteFunction verifies that a deleted function runs no more, and that its queue keeps the messages for a successor.
func (c *cluster) deleteFunction() {
	deploy(c.lab, c.history, "deleted")
	began := time.Now()
	c.repeat(stream{function: "deleted", kind: kindCall}, 200*time.Millisecond)
	c.repeat(stream{function: "deleted", kind: kindMessage, queue: mapQueue(c.lab, "deleted", "deleted")}, time.Second)
	c.awaitEnded(c.t, "deleted", kindMessage, began, 6)
	_, err := c.lab.Lambda.DeleteFunction(&lambda.DeleteFunctionInput{FunctionName: new("deleted")})
	require.NoError(c.t, err)
	deleted := time.Now()
	late := func(op operation) bool { return op.function == "deleted" && op.sent.After(deleted) }
	awaitValue(c.t, "operations after the deletion", 60, func() int { return len(c.find(late)) })
	for _, op := range c.find(late) {
		assert.Zero(c.t, op.begun)
		if op.failure != nil {
			assert.ErrorContains(c.t, op.failure, lambda.ErrCodeResourceNotFoundException)
		}
	}
	deploy(c.lab, c.history, "deleted")
}
