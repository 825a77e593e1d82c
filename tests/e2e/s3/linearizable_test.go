package s3

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const (
	clientsPerGateway = 4
	// keySlots is the number of keys in use. The even ones are objects and the odd ones parameters.
	keySlots = 4
	// A key is replaced after this many operations or unknown outcomes, which keeps its check fast.
	maxKeyOperations = 500
	maxKeyUnknowns   = 3
	// phaseLength is the number of operations after which the load changes between many writes, which fill batches,
	// and few, which lets the read caches start.
	phaseLength = 300
	// errorPause keeps a client from spinning while its gateway is down.
	errorPause = 100 * time.Millisecond
)

// TestLinearizability checks the history of concurrent object and parameter operations through three gateways while a
// leader is killed and restarted. Meanwhile every change of a bucket policy must apply to the next request. The long
// form kills and pauses the leader of each bucket involved.
func TestLinearizability(t *testing.T) {
	nodes := cloud.Form(t, cloud.Options{Binary: binary, Env: []string{"SPINIFEX_LOG_LEVEL=info"}}, 3)
	w := startWorkload(t, nodes)
	w.awaitProgress(-1)
	for _, bucket := range sized([]string{index.Bucket}, []string{index.Bucket, "spinifex-ssm", "spinifex-s3"}) {
		victim := leaderOf(t, nodes, bucket)
		nodes[victim].Kill()
		w.awaitProgress(victim)
		nodes[victim].Start()
		nodes[victim].WaitReady()
		w.awaitProgress(-1)
		if testkit.IncludeFull(t, "Pause") {
			victim = leaderOf(t, nodes, bucket)
			nodes[victim].Freeze()
			w.awaitProgress(victim)
			nodes[victim].Thaw()
			w.awaitProgress(-1)
		}
	}
	w.stop()
	w.readAllKeys()
	t.Logf("%d operations on %d keys, %d unknown outcomes, %d policy changes",
		w.sent.Load(), len(w.history.keys), w.unknowns.Load(), w.policies.Load())
	w.history.check(t)
	w.history.checkDetectsStaleReads(t)
}

// leaderOf returns the index of the node that leads a bucket's stream.
func leaderOf(t *testing.T, nodes []*cloud.Node, bucket string) (leader int) {
	testkit.Eventually(t, patience, func() (bool, string) {
		r := nodes[0].Spinifex("cluster", "status", "--output", "json")
		var status struct {
			Buckets []struct{ Bucket, Leader string }
		}
		err := json.Unmarshal([]byte(r.Stdout), &status)
		for _, b := range status.Buckets {
			if b.Bucket == bucket {
				leader = slices.IndexFunc(nodes, func(n *cloud.Node) bool { return n.Name() == b.Leader })
				return leader >= 0, r.Stdout
			}
		}
		return false, fmt.Sprint(err, r.Stdout, r.Stderr)
	})
	return leader
}

// workload is the clients of all gateways.
type workload struct {
	t        *testing.T
	history  *history
	gateways []*gatewayClient // for the policy changes and the final reads
	stop     func()

	sent, unknowns, policies atomic.Int64
	// written counts the acknowledged writes of objects and of parameters, by gateway.
	written   [3][2]atomic.Int64
	lastError atomic.Pointer[error]

	mu    sync.Mutex
	slots [keySlots]keySlot // protected by mu
}

// keySlot is a key in use.
type keySlot struct{ generation, operations, unknowns int }

func startWorkload(t *testing.T, nodes []*cloud.Node) *workload {
	key := nodes[0].CreateAccount("tests")
	bucket := newBucket(t, nodes[0].As(t, key)).name
	w := &workload{t: t, history: newHistory()}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	w.stop = func() { cancel(); running.Wait() }
	t.Cleanup(w.stop)
	for gateway, n := range nodes {
		n = n.As(t, key)
		w.gateways = append(w.gateways, newGatewayClient(t, n, bucket))
		for i := range clientsPerGateway {
			c := newGatewayClient(t, n, bucket)
			running.Go(func() { w.runClient(ctx, c, gateway, gateway*clientsPerGateway+i) })
		}
	}
	running.Go(func() { w.changePolicies(ctx) })
	return w
}

// runClient sends random operations until ctx ends. It lets the last one finish.
func (w *workload) runClient(ctx context.Context, c *gatewayClient, gateway, id int) {
	for ctx.Err() == nil {
		slot := rand.N(keySlots)
		op := w.nextOperation(c, slot)
		sent := time.Now()
		out, err := c.do(context.WithoutCancel(ctx), op)
		if err == nil {
			w.history.add(id, op, sent, out)
			if op.verb != verbGet {
				w.written[gateway][slot%2].Add(1)
			}
			continue
		}
		if op.verb != verbGet && !strings.Contains(err.Error(), "connect: connection refused") {
			w.history.add(id, op, sent, outcome{unknown: true})
			w.unknowns.Add(1)
			w.mu.Lock()
			w.slots[slot].unknowns++
			w.mu.Unlock()
		}
		w.backOff(ctx, err)
	}
}

func (w *workload) backOff(ctx context.Context, err error) {
	w.lastError.Store(&err)
	select {
	case <-time.After(errorPause):
	case <-ctx.Done():
	}
}

func (w *workload) nextOperation(c *gatewayClient, slot int) operation {
	number := w.sent.Add(1)
	op := operation{key: w.keyIn(slot), parameter: slot%2 == 1, verb: verbGet}
	percentWrites := []int{60, 3}[number/phaseLength%2]
	if rand.N(100) >= percentWrites {
		return op
	}
	op.value = fmt.Sprint("v", number)
	op.verb = []verb{verbPut, verbPut, verbCreate, verbReplace, verbReplace, verbDelete}[rand.N(6)]
	if op.verb == verbReplace {
		if op.expect = c.seen[op.key].value; op.expect == "" {
			op.verb = verbPut
		}
	}
	return op
}

func (w *workload) keyIn(slot int) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := &w.slots[slot]
	if s.operations >= maxKeyOperations || s.unknowns >= maxKeyUnknowns {
		*s = keySlot{generation: s.generation + 1}
	}
	s.operations++
	return fmt.Sprintf("key-%d-%d", slot, s.generation)
}

// changePolicies changes bucket policies until ctx ends. After a change with an unknown outcome, which could take
// effect at any time, it continues with a new bucket.
func (w *workload) changePolicies(ctx context.Context) {
	for number := 0; ctx.Err() == nil; number++ {
		bucket := fmt.Sprint("policies-", number)
		writer := w.gateways[number%len(w.gateways)]
		_, err := writer.s3.CreateBucketWithContext(ctx, &s3.CreateBucketInput{Bucket: &bucket})
		for step := 1; err == nil; step++ {
			if err = writer.deny(ctx, bucket, fmt.Sprint(step)); err == nil {
				w.checkPolicy(ctx, bucket, step)
			}
		}
		w.backOff(ctx, err)
	}
}

// checkPolicy checks that every available gateway denies the key of this step and no longer that of the previous one.
// It repeats that until their caches hold the policy that the next step replaces.
func (w *workload) checkPolicy(ctx context.Context, bucket string, step int) {
	var checked atomic.Int64
	var gateways sync.WaitGroup
	for i, c := range w.gateways {
		gateways.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // a paused gateway must not hold up the others
			defer cancel()
			for n := range 12 {
				key := step - n%2
				denied, err := c.denied(ctx, bucket, fmt.Sprint(key))
				if err != nil {
					return
				}
				assert.Equal(w.t, key == step, denied, "gateway %d, key %d after policy %d", i, key, step)
				if n == 0 {
					checked.Add(1)
				}
			}
		})
	}
	gateways.Wait()
	if checked.Load() > 1 {
		w.policies.Add(1)
	}
}

// awaitProgress waits for both phases of the load, for policy changes, and for writes of both kinds through every
// gateway except the one that is down (-1 for none).
func (w *workload) awaitProgress(down int) {
	scale := sized[int64](1, 2)
	targets := map[*atomic.Int64]int64{&w.sent: 2 * phaseLength, &w.policies: 2}
	for gateway := range w.written {
		if gateway != down {
			targets[&w.written[gateway][0]] = 20
			targets[&w.written[gateway][1]] = 20
		}
	}
	for counter, more := range targets {
		targets[counter] = counter.Load() + more*scale
	}
	testkit.Eventually(w.t, patience, func() (bool, string) {
		for counter, target := range targets {
			if counter.Load() < target {
				var last error
				if err := w.lastError.Load(); err != nil {
					last = *err
				}
				return false, fmt.Sprint("the clients make no progress; last error: ", last)
			}
		}
		return true, ""
	})
}

// readAllKeys adds a read of every key through every gateway, which exposes acknowledged writes that were lost.
func (w *workload) readAllKeys() {
	var gets []operation
	for key, ops := range w.history.keys {
		gets = append(gets, operation{key: key, parameter: ops[0].Input.(operation).parameter, verb: verbGet})
	}
	require.NotEmpty(w.t, gets)
	for _, op := range gets {
		for gateway, c := range w.gateways {
			testkit.Eventually(w.t, patience, func() (bool, string) {
				sent := time.Now()
				out, err := c.do(w.t.Context(), op)
				if err == nil {
					w.history.add(gateway*clientsPerGateway, op, sent, out)
				}
				return err == nil, fmt.Sprint(op.key, ": ", err)
			})
		}
	}
}
