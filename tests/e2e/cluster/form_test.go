package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/awserr"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// TestThreeNodesFormACluster begins with one node that has served alone, and finds what it has recorded then on
// every node, in buckets of three replicas.
func TestThreeNodesFormACluster(t *testing.T) {
	opts := cloud.Options{Binary: binary}
	var nodes []*cloud.Node
	for _, name := range []string{"n1", "n2", "n3"} {
		opts.Name = name
		nodes = append(nodes, cloud.New(t, opts))
	}
	first := nodes[0]
	first.Start()
	first.WaitReady()
	createZone(t, first, "before.test", "192.0.2.1")
	first.Stop()

	tokens := first.Init(3)
	first.Start()
	first.WaitReady()
	begin := time.Now()
	for i, n := range nodes[1:] {
		r := n.JoinWith(tokens[i], first)
		require.Equal(t, 0, r.Status, r.Stderr)
		n.Start()
	}
	for _, n := range nodes {
		n.WaitFormed()
	}
	t.Logf("formed %.1f s after the second node was told to join", time.Since(begin).Seconds())

	createZone(t, nodes[2], "after.test", "192.0.2.2")
	for _, n := range nodes {
		answers(t, n, "www.before.test", "192.0.2.1")
		answers(t, n, "www.after.test", "192.0.2.2")
	}
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		r := nodes[1].Spinifex("bucket", "audit", "--output", "json")
		return r.Status == 0, r.Stdout + r.Stderr
	})
	var buckets []struct {
		Bucket string
		Wanted int `json:"replicas_wanted"`
		Actual int `json:"replicas_actual"`
	}
	require.NoError(t, json.Unmarshal([]byte(nodes[1].Spinifex("bucket", "audit", "--output", "json").Stdout), &buckets))
	assert.NotEmpty(t, buckets)
	for _, b := range buckets {
		assert.Equal(t, [2]int{3, 3}, [2]int{b.Wanted, b.Actual}, b.Bucket)
	}
	well(t, nodes[2])

	otherRole(t, nodes)
	stopUnnoticed(t, nodes)
	fourth := replaceFirst(t, nodes)
	leaveAndReturn(t, nodes, fourth)
	stopAlone(t, nodes[1], nodes[2], fourth)
}

// status is what spinifex cluster status says.
type status struct {
	Cluster, Stage, Fault string
	Declared              int
	Nodes                 []struct {
		Node  string
		Up    bool
		Leads int
		Roles []string
		Clock int64 `json:"clock_offset_ms"`
	}
}

func statusOf(t *testing.T, n *cloud.Node) (s status) {
	t.Helper()
	r := n.Spinifex("cluster", "status", "--output", "json")
	require.Contains(t, []int{0, 3}, r.Status, r.Stderr)
	require.NoError(t, json.Unmarshal([]byte(r.Stdout), &s), r.Stdout)
	return s
}

// well waits until the doctor finds nothing wrong.
func well(t *testing.T, n *cloud.Node) {
	t.Helper()
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		r := n.Spinifex("doctor")
		return r.Status == 0, r.Stdout + r.Stderr
	})
	var s status
	// On a busy machine a node can miss one survey, which lasts half a second.
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		r := n.Spinifex("cluster", "status", "--output", "json")
		s = status{}
		responded := json.Unmarshal([]byte(r.Stdout), &s) == nil && (r.Status == 0 || r.Status == 3)
		for _, node := range s.Nodes {
			responded = responded && node.Up
		}
		return responded, r.Stdout + r.Stderr
	})
	assert.Equal(t, "formed", s.Stage)
	assert.Equal(t, 3, s.Declared)
	require.Len(t, s.Nodes, 3)
	for i, node := range s.Nodes {
		assert.Equal(t, fmt.Sprintf("n%d", i+1), node.Node)
		assert.Contains(t, node.Roles, "awsgw")
		assert.Less(t, node.Clock, int64(1000), "one machine has one clock")
	}
}

// otherRole uses the certificate of a DNS server on another host for a lock of the daemons.
func otherRole(t *testing.T, nodes []*cloud.Node) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "edge")
	r := nodes[0].Spinifex("cluster", "certificate", "--role", "dns", "--host", "edge", dir)
	require.Equal(t, 0, r.Status, r.Stderr)
	id, err := pki.Load(dir)
	require.NoError(t, err)
	refusals := make(chan error, 1)
	conn, err := nats.Connect("tls://"+nodes[1].NATS, nats.Secure(id.Client()), nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { refusals <- err }))
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.Publish("$KV.spinifex-sync.dns.reconcile", []byte("mine")))
	assert.ErrorContains(t, <-refusals, `Permissions Violation for Publish to "$KV.spinifex-sync.dns.reconcile"`)
	assert.Equal(t, map[string]int{"ok": 2, "AccessDenied": 1}, auditOf(t, nodes[2], 3))

	// What was revoked ends, and is good for no other connection; what is made afterwards is good.
	r = nodes[2].Spinifex("cluster", "revoke", "edge")
	require.Equal(t, 0, r.Status, r.Stderr)
	testkit.Eventually(t, time.Minute, func() (bool, string) { return !conn.IsConnected(), "still connected" })
	_, err = nats.Connect("tls://"+nodes[1].NATS, nats.Secure(id.Client()))
	require.Error(t, err)
	r = nodes[0].Spinifex("cluster", "certificate", "--role", "dns", "--host", "edge", dir)
	require.Equal(t, 0, r.Status, r.Stderr)
	id, err = pki.Load(dir)
	require.NoError(t, err)
	again, err := nats.Connect("tls://"+nodes[1].NATS, nats.Secure(id.Client()))
	require.NoError(t, err)
	again.Close()
	assert.Contains(t, nodes[0].Spinifex("cluster", "revoke", "n2").Stderr, "is a node of the cluster")

	_, err = nats.Connect("nats://" + nodes[1].NATS)
	require.ErrorIs(t, err, nats.ErrAuthorization, "without a certificate or password")

	// What its role needs works through each node, whichever leads the stream.
	for _, n := range nodes {
		edge, err := messaging.Connect(t.Context(), messaging.Options{Name: "edge/dns", URL: "tls://" + n.NATS, TLS: id.Client()})
		require.NoError(t, err)
		defer edge.Close()
		servers := kvstore.Open(edge.JetStream(), dnsapi.ServersBucket)
		changes, err := servers.Follow(t.Context(), dnsapi.ServerKey("edge"))
		require.NoError(t, err)
		rev, err := servers.Put(t.Context(), dnsapi.ServerKey("edge"), []byte(`{}`))
		require.NoError(t, err)
		for c := range changes {
			if c.Rev == rev {
				break
			}
		}
		require.NoError(t, servers.Delete(t.Context(), dnsapi.ServerKey("edge")))
	}
}

// stopUnnoticed stops the node that leads most streams while another one is written to, by AWS's client, which tries
// a call again: a write that was on its way when a leader stepped down has no answer.
func stopUnnoticed(t *testing.T, nodes []*cloud.Node) {
	t.Helper()
	leader, most := 0, -1
	for i, n := range statusOf(t, nodes[0]).Nodes {
		if n.Leads > most {
			leader, most = i, n.Leads
		}
	}
	other := nodes[(leader+1)%3]
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		nodes[leader].Stop()
	}()
	api := iam.New(other.Session(), aws.NewConfig().WithMaxRetries(8)) // AWS_MAX_ATTEMPTS=9
	calls, again, slowest := 0, 0, time.Duration(0)
	for running := true; running || calls < 20; calls++ {
		begin := time.Now()
		// Every second call deletes the group, so that a fast machine does not reach the quota.
		name := aws.String(fmt.Sprint("g", calls/2))
		req, _ := api.CreateGroupRequest(&iam.CreateGroupInput{GroupName: name})
		alreadyDone := iam.ErrCodeEntityAlreadyExistsException
		if calls%2 == 1 {
			req, _ = api.DeleteGroupRequest(&iam.DeleteGroupInput{GroupName: name})
			alreadyDone = iam.ErrCodeNoSuchEntityException
		}
		err := req.Send()
		if failed, ok := errors.AsType[awserr.Error](err); ok && failed.Code() == alreadyDone && req.RetryCount > 0 {
			err = nil // the first try was carried out
		}
		assert.NoError(t, err)
		again += req.RetryCount
		slowest = max(slowest, time.Since(begin))
		select {
		case <-stopped:
			running = false
		default:
		}
	}
	t.Logf("%d writes while the leader of %d streams stopped, %d tried again, the slowest took %d ms", calls, most, again, slowest.Milliseconds())
	nodes[leader].Start()
	nodes[leader].WaitReady()
	well(t, other)
}

// replaceFirst loses the node that the cluster began with, and lets another one join through those that are left.
func replaceFirst(t *testing.T, nodes []*cloud.Node) (fourth *cloud.Node) {
	t.Helper()
	nodes[0].Kill()
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		r := nodes[1].Spinifex("cluster", "token")
		if r.Status != 0 {
			return false, r.Stderr
		}
		fourth = cloud.New(t, cloud.Options{Binary: binary, Name: "n4"})
		r = fourth.JoinWith(strings.TrimSpace(r.Stdout), nodes[1])
		if r.Status != 0 {
			return false, r.Stderr
		}
		fourth.Start()
		fourth.WaitReady()
		answers(t, fourth, "www.before.test", "192.0.2.1")
		createZone(t, fourth, "fourth.test", "192.0.2.4")
		answers(t, nodes[2], "www.fourth.test", "192.0.2.4")
		return true, ""
	})
	r := nodes[2].Spinifex("doctor")
	assert.Equal(t, 1, r.Status)
	assert.Contains(t, r.Stdout, "node n1 does not respond")
	return fourth
}

// leaveAndReturn takes the dead n1 out, then n3, which runs, and lets n3 in again.
func leaveAndReturn(t *testing.T, nodes []*cloud.Node, fourth *cloud.Node) {
	t.Helper()
	second, third := nodes[1], nodes[2]
	// Killed before its n-th step, and run again below.
	killLeave := func(name string, n int) {
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			r := second.SpinifexWith([]string{fmt.Sprintf("SPINIFEX_FAULT=write=exit:after=%d", n), "SPINIFEX_LOCKS_TTL=3s"}, "cluster", "leave", name)
			return r.Status == killed, r.Stdout + r.Stderr
		})
	}
	leave := func(name string) {
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			r := second.Spinifex("cluster", "leave", name)
			return r.Status == 0, r.Stdout + r.Stderr // the first look may find copies that are still made
		})
	}
	killLeave("n1", 2) // its server is removed, and it is not forgotten
	leave("n1")
	testkit.Eventually(t, 20*time.Second, func() (bool, string) { // what counts when all start from cold
		text, err := os.ReadFile(filepath.Join(fourth.Dir, "cluster", "state.json"))
		return err == nil && !strings.Contains(string(text), `"name": "n1"`), string(text)
	})
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		r := fourth.Spinifex("doctor")
		return r.Status == 0, r.Stdout + r.Stderr
	})
	nodes[0].Start()
	ended(t, nodes[0], "this node was removed from its cluster")

	killLeave("n3", 2) // it is drained, and not told to leave

	// Each of the two could leave, and not both.
	other := make(chan cloud.Result, 1)
	go func() { other <- second.Spinifex("cluster", "leave", "n4") }()
	r, r4 := second.Spinifex("cluster", "leave", "n3"), <-other
	if r.Status != 0 {
		third, fourth, r, r4 = fourth, third, r4, r
	}
	assert.Equal(t, 0, r.Status, r.Stderr)
	assert.Equal(t, 1, r4.Status, "for a reason that depends on how far the first one is")
	ended(t, third, "this node has left its cluster; stopping")
	r = second.Spinifex("cluster", "leave", fourth.Name())
	assert.Contains(t, r.Stderr, "a cluster needs at least two nodes")
	createZone(t, fourth, "two.test", "192.0.2.5")
	r = second.Spinifex("doctor")
	assert.Equal(t, 1, r.Status)
	assert.Contains(t, r.Stdout, "the cluster has 2 of 3 declared nodes")

	copies := filepath.Join(third.Dir, "nats", "cluster")
	r = fourth.Spinifex("cluster", "token", "--valid", "1ms")
	require.Equal(t, 0, r.Status, r.Stderr)
	r = third.JoinWith(strings.TrimSpace(r.Stdout), second)
	assert.Contains(t, r.Stderr, "has expired")
	assert.DirExists(t, copies, "nothing is deleted for who is not let in")
	networks := filepath.Join(third.Dir, "network.json") // as a host with VPCs has it
	require.NoError(t, os.WriteFile(networks, []byte("{}"), 0o600))
	r = fourth.Spinifex("cluster", "token")
	require.Equal(t, 0, r.Status, r.Stderr)
	r = third.JoinWith(strings.TrimSpace(r.Stdout), second)
	require.Equal(t, 0, r.Status, r.Stderr)
	assert.Contains(t, r.Stderr, "deleting the records of the cluster that this node has left")
	assert.NoDirExists(t, copies)
	assert.NoFileExists(t, networks, "its VPCs are not this cluster's")
	third.Start()
	third.WaitReady()
	answers(t, third, "www.two.test", "192.0.2.5")
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		r := third.Spinifex("doctor")
		return r.Status == 0, r.Stdout + r.Stderr
	})
}

// stopAlone stops a node that has no majority any more: it must not wait for what cannot come.
func stopAlone(t *testing.T, last *cloud.Node, others ...*cloud.Node) {
	t.Helper()
	for _, n := range others {
		n.Kill()
	}
	testkit.Eventually(t, time.Minute, func() (bool, string) { // its server takes a while to notice
		r := last.Spinifex("bucket", "audit")
		return strings.Contains(r.Stderr, "cannot inspect the buckets"), r.Stderr
	})
	begin := time.Now()
	last.Stop()
	t.Logf("without a majority a stop takes %.1f s", time.Since(begin).Seconds())
	assert.Contains(t, last.Output(), "leases cannot be handed over")
}

// ended waits until a node has stopped by itself, and wants its log to say why.
func ended(t *testing.T, n *cloud.Node, why string) {
	t.Helper()
	testkit.Eventually(t, 2*cloud.StartTimeout, func() (bool, string) {
		return !n.Process().Running(), n.Name() + " still runs"
	})
	assert.Contains(t, n.Output(), why)
}

// createZone makes a hosted zone with one address for www and waits until it is served.
func createZone(t *testing.T, n *cloud.Node, name, addr string) {
	t.Helper()
	r := n.Shell(`set -e
aws="aws --endpoint-url $AWS_ENDPOINT_URL"
zone=$($aws route53 create-hosted-zone --name ` + name + ` --caller-reference ` + name + ` --query HostedZone.Id --output text)
change=$($aws route53 change-resource-record-sets --hosted-zone-id "$zone" --query ChangeInfo.Id --output text --change-batch '{"Changes": [
  {"Action": "CREATE", "ResourceRecordSet": {"Name": "www.` + name + `", "Type": "A", "TTL": 60, "ResourceRecords": [{"Value": "` + addr + `"}]}}]}')
$aws route53 wait resource-record-sets-changed --id "$change"`)
	require.Equal(t, 0, r.Status, r.Stderr)
}

func answers(t *testing.T, n *cloud.Node, name, want string) {
	t.Helper()
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		got := n.Dig(name)
		return len(got) == 1 && got[0] == want, n.Name() + ": " + name
	})
}
