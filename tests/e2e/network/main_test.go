package network

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/netlab"
	"github.com/mulgadc/spinifex/internal/testnet"
)

// binary is spinifex with fault points.
var binary string

var outage = flag.Duration("outage", 0, "the shortest time for which the store is unavailable")

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

const (
	account = "111122223333"
	// patience bounds what must happen, on a machine that is busy with other tests.
	patience = 60 * time.Second
)

// hosts have a vpcd each, and a store that all reach.
type hosts struct {
	t       *testing.T
	store   *server.Server
	opts    server.Options
	nodes   []*testnet.Host
	vpcds   []*process.Process
	records *records.Records
	places  *kvstore.Bucket
	guests  map[string]*netlab.Space
	dir     string // of the nodes' data
}

func start(t *testing.T, n int) *hosts {
	t.Helper()
	h := &hosts{t: t, nodes: testnet.New(t, n), guests: map[string]*netlab.Space{}, dir: t.TempDir()}
	h.opts = server.Options{Host: "10.77.0.1", Port: testkit.FreePorts(t, 1)[0], JetStream: true, StoreDir: t.TempDir(), NoSigs: true, NoLog: true}
	h.startStore()
	conn, err := nats.Connect(h.url(), nats.MaxReconnects(-1), nats.ReconnectWait(100*time.Millisecond))
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	js := testkit.NewJetStream(t, conn)
	h.records, h.places = records.New(records.Options{Bucket: kvstore.Open(js, ec2api.Bucket), Kinds: ec2api.Kinds(), Log: slog.New(slog.DiscardHandler)}), kvstore.Open(js, networkapi.Bucket)
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	done := make(chan error, 1)
	go func() { done <- h.records.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-done })
	for i := range h.nodes {
		h.vpcds = append(h.vpcds, nil)
		h.startVPCD(i)
	}
	return h
}

func (h *hosts) startStore() {
	h.t.Helper()
	opts := h.opts
	h.store = testkit.StartTestServer(h.t, &opts)
}

func (h *hosts) url() string { return fmt.Sprintf("nats://%s:%d", h.opts.Host, h.opts.Port) }

// command runs the binary on a host. Its mounts are the test's, so that networks outlive a process as they do outside.
func (h *hosts) command(i int, args ...string) process.Options {
	n := h.nodes[i]
	return process.Options{
		Path: "nsenter", Args: append([]string{"--net=/run/netns/" + n.Name, binary}, args...),
		Env: []string{
			"SPINIFEX_NODE_NAME=" + n.Name, "SPINIFEX_NODE_DATA_DIR=" + filepath.Join(h.dir, n.Name), "SPINIFEX_NATS_URL=" + h.url(),
			"SPINIFEX_NETWORK_DRIVER=linux", "SPINIFEX_NETWORK_UNDERLAY=" + n.Addr, "SPINIFEX_TELEMETRY_LISTEN=127.0.0.1:0", "SPINIFEX_LOCKS_TTL=3s",
		},
	}
}

func (h *hosts) startVPCD(i int) {
	h.t.Helper()
	p, err := process.Start(h.command(i, "vpcd"))
	require.NoError(h.t, err)
	h.vpcds[i] = p
	h.t.Cleanup(func() {
		if h.t.Failed() {
			h.t.Logf("vpcd of %s:\n%s", h.nodes[i].Name, p.Output())
		}
		_ = p.Kill()
	})
	testkit.Eventually(h.t, patience, func() (bool, string) { return strings.Contains(p.Output(), "msg=ready"), p.Output() })
}

// run runs a command of spinifex on a host and returns its output.
func (h *hosts) run(i int, args ...string) string {
	h.t.Helper()
	p, err := process.Start(h.command(i, args...))
	require.NoError(h.t, err)
	ctx, cancel := context.WithTimeout(h.t.Context(), patience)
	defer cancel()
	status, err := p.Wait(ctx)
	require.NoError(h.t, err)
	require.Zero(h.t, status, "%v: %s", args, p.Output())
	return p.Output()
}

// change writes records as the API's handlers do.
func (h *hosts) change(all ...records.Record) {
	h.t.Helper()
	h.replace(nil, all)
}

// replace writes records and deletes those that are gone, in one change.
func (h *hosts) replace(gone, all []records.Record) {
	h.t.Helper()
	_, err := records.Change(h.t.Context(), h.records, func(tx *records.Tx) (bool, error) {
		for _, r := range gone {
			tx.Delete(r)
		}
		for _, r := range all {
			tx.Put(r)
		}
		return true, nil
	}, account)
	require.NoError(h.t, err)
}

func head(id string) resource.Head { return resource.Head{Account: account, ID: id} }

// group is a security group that lets out everything and in the TCP ports.
func group(vpc string, ports ...int32) *ec2api.SecurityGroup {
	everywhere := netip.MustParsePrefix("0.0.0.0/0")
	g := &ec2api.SecurityGroup{Head: head("sg-" + vpc), VPC: "vpc-" + vpc, Rules: []ec2api.Rule{{Egress: true, Protocol: "-1", CIDR: everywhere}}}
	for _, p := range ports {
		g.Rules = append(g.Rules, ec2api.Rule{Protocol: "tcp", FromPort: &p, ToPort: &p, CIDR: everywhere})
	}
	return g
}

// vpc has the addresses 10.1.0.0/16, whatever its name, and an interface on each host.
func vpc(name string, segment uint32, ports ...int32) []records.Record {
	id := "vpc-" + name
	all := []records.Record{
		&ec2api.VPC{Head: head(id), Segment: segment, Blocks: []ec2api.Block{{CIDR: netip.MustParsePrefix("10.1.0.0/16")}}, MainRouteTable: "rtb-" + name},
		&ec2api.RouteTable{Head: head("rtb-" + name), VPC: id},
		&ec2api.Subnet{Head: head("subnet-" + name), VPC: id, CIDR: netip.MustParsePrefix("10.1.1.0/24")},
		group(name, ports...),
	}
	for i := range 3 {
		all = append(all, networkInterface(name, i))
	}
	return all
}

func networkInterface(name string, i int) *ec2api.Interface {
	return &ec2api.Interface{
		Head: head(fmt.Sprintf("eni-%s%d", name, i)), VPC: "vpc-" + name, Subnet: "subnet-" + name, Groups: []string{"sg-" + name}, SourceDestCheck: true,
		MAC: fmt.Sprintf("02:00:00:00:00:%02x", i+1), Addresses: []ec2api.Address{{Private: netip.AddrFrom4([4]byte{10, 1, 1, byte(10 + i)})}},
		Attachment: &ec2api.Attachment{Host: fmt.Sprintf("h%d", i+1)},
	}
}

// plug gives an interface a guest on its host, through the command line.
func (h *hosts) plug(name string, i int) *netlab.Space {
	h.t.Helper()
	return h.plugOn(i, fmt.Sprintf("eni-%s%d", name, i))
}

func (h *hosts) plugOn(i int, id string) *netlab.Space {
	h.t.Helper()
	guest := netlab.NewSpace(h.t, id)
	h.run(i, "network", "plug", id, "--netns", guest.Path)
	guest.Serve(80)
	guest.Serve(443)
	h.guests[id] = guest
	return guest
}
