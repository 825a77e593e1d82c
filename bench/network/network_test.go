//go:build linux

package network

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/network"
	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/netlab"
	"github.com/mulgadc/spinifex/internal/testnet"
	"github.com/mulgadc/spinifex/providers/netdriver"
	"github.com/mulgadc/spinifex/providers/netdriver/linux"
)

var out = flag.String("out", "", "directory to keep the result in; empty keeps nothing")

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

// site is a cluster of three nodes on hosts of their own, with a guest of one VPC on each of two.
type site struct {
	b      *testing.B
	node   *cloud.Node
	ec2    *ec2.EC2
	group  *string
	guests [2]*netlab.Space
	addr   string // of the second guest
}

func start(b *testing.B) *site {
	b.Helper()
	var opts []cloud.Options
	for _, h := range testnet.New(b, 3) {
		opts = append(opts, cloud.Options{
			Binary: binary, Addr: h.Addr, Command: []string{"nsenter", "--net=/run/netns/" + h.Name},
			Env: []string{"SPINIFEX_NETWORK_DRIVER=linux", "SPINIFEX_NETWORK_UNDERLAY=" + h.Addr, "SPINIFEX_LOG_LEVEL=info"},
		})
	}
	nodes := cloud.FormOf(b, opts)
	s := &site{b: b, node: nodes[0], ec2: ec2.New(nodes[2].Session())}
	subnets, err := s.ec2.DescribeSubnets(nil)
	require.NoError(b, err)
	subnet := subnets.Subnets[0]
	group, err := s.ec2.CreateSecurityGroup(&ec2.CreateSecurityGroupInput{GroupName: aws.String("web"), Description: aws.String("web"), VpcId: subnet.VpcId})
	require.NoError(b, err)
	s.group = group.GroupId
	for i := range s.guests {
		made, err := s.ec2.CreateNetworkInterface(&ec2.CreateNetworkInterfaceInput{SubnetId: subnet.SubnetId, Groups: []*string{s.group}})
		require.NoError(b, err)
		s.addr = *made.NetworkInterface.PrivateIpAddress
		s.guests[i] = netlab.NewSpace(b, fmt.Sprint("guest", i))
		r := nodes[i].Spinifex("network", "plug", *made.NetworkInterface.NetworkInterfaceId, "--netns", s.guests[i].Path)
		require.Zero(b, r.Status, r.Stderr)
	}
	return s
}

// allow has the guests' group take everything or nothing.
func (s *site) allow(on bool) {
	s.b.Helper()
	everyone := []*ec2.IpPermission{{IpProtocol: aws.String("-1"), IpRanges: []*ec2.IpRange{{CidrIp: aws.String("0.0.0.0/0")}}}}
	var err error
	if on {
		_, err = s.ec2.AuthorizeSecurityGroupIngress(&ec2.AuthorizeSecurityGroupIngressInput{GroupId: s.group, IpPermissions: everyone})
	} else {
		_, err = s.ec2.RevokeSecurityGroupIngress(&ec2.RevokeSecurityGroupIngressInput{GroupId: s.group, IpPermissions: everyone})
	}
	require.NoError(s.b, err)
}

// BenchmarkNetworks measures how long a change takes.
func BenchmarkNetworks(b *testing.B) {
	page := report.Report{
		Name: "network",
		Setup: []string{
			"a cluster of three nodes; they, the guests and the switch between them are network namespaces of this machine",
		},
		Columns: []string{"one change", "count", "p50", "p99", "CPU time each"},
	}
	row := func(name string, times []time.Duration, busy time.Duration) {
		each := "" // not of one process
		if busy > 0 {
			each = (busy / time.Duration(len(times))).Round(10 * time.Microsecond).String()
		}
		page.Rows = append(page.Rows, []string{
			name, fmt.Sprint(len(times)), report.Median(times).Round(10 * time.Microsecond).String(), report.Quantile(times, 0.99).Round(10 * time.Microsecond).String(), each,
		})
	}
	fabric := netlab.NewFabric(b)
	s := start(b)
	opened, closed := s.changes()
	page.Time("adding a rule", report.Median(opened))
	page.Time("removing a rule", report.Median(closed))
	row("from the API call that adds a rule to the first packet, on two hosts", opened, 0)
	row("from the API call that removes it to the last packet", closed, 0)

	read, reads, readAll := reading(b)
	row("read it, an interface among 10,000 in 1,000 subnets", read, reads)
	planned, plans, applied, planAll := planning(b, fabric)
	row("plan it", planned, plans)
	row("apply it", applied, 0)
	ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	each := ms(reads/time.Duration(len(read)) + plans/time.Duration(len(planned)))
	page.Goals = []report.Goal{
		{What: "ms of CPU time to read and plan one change among 10,000 interfaces", Value: each, Limit: 10},
		{What: "ms of CPU time to read and plan all of them", Value: ms(readAll + planAll), Limit: 1000},
	}
	b.ReportMetric(each, "plan-ms")
	require.NoError(b, page.Publish(*out))
}

// changes are the times from an API call that adds a rule to the first packet that it lets through, and from one that removes the
// rule to the last packet. The call, the sender and the receiver are on a node each.
func (s *site) changes() (opened, closed []time.Duration) {
	s.guests[1].Serve(80)
	question := netlab.Probe{Protocol: "udp", To: s.addr, Port: 80}
	for range 100 {
		begin := time.Now()
		s.allow(true)
		_, err := s.guests[0].Asks(question)
		require.NoError(s.b, err)
		opened = append(opened, time.Since(begin))

		conn, err := s.guests[0].Dial(question)
		require.NoError(s.b, err)
		begin = time.Now()
		last := make(chan time.Time)
		go func() { // asks until there is no answer
			answered := begin
			for ; ; <-time.After(time.Millisecond) {
				if _, err := conn.Ask(250 * time.Millisecond); err != nil {
					last <- answered
					return
				}
				answered = time.Now()
			}
		}()
		s.allow(false)
		closed = append(closed, (<-last).Sub(begin))
		require.NoError(s.b, conn.Close())
	}
	return opened, closed
}

const subnets, interfaces = 1000, 10000

// busy is the CPU time of this process so far: on a busy machine it says more than the time that passes.
func busy() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// planning has a host plan and apply all of many interfaces of other hosts, and then changes of one.
func planning(b *testing.B, fabric *netlab.Fabric) (planned []time.Duration, plans time.Duration, applied []time.Duration, all time.Duration) {
	b.Helper()
	any := netdriver.Match{Protocol: netdriver.ProtocolAny, From: -1, To: -1}
	v := &netdriver.VPC{
		ID: "vpc-2", Number: 2, CIDRs: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}, RouteTables: []*netdriver.RouteTable{{ID: "rtb-1"}},
		Groups: []*netdriver.Group{{ID: "sg-1", Rules: []netdriver.GroupRule{{Match: any, Group: "sg-1"}}}},
	}
	for n := range subnets {
		cidr := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, byte(n >> 8), byte(n), 0}), 24)
		v.Subnets = append(v.Subnets, &netdriver.Subnet{ID: fmt.Sprintf("subnet-%04d", n), RouteTable: "rtb-1", CIDR: cidr})
	}
	for n := range interfaces {
		s := n / (interfaces / subnets)
		v.Ports = append(v.Ports, &netdriver.Port{
			ID: fmt.Sprintf("eni-%05d", n), Subnet: v.Subnets[s].ID, Host: netip.AddrFrom4([4]byte{172, 31, 9, byte(50 + n%9)}), MAC: "02:00:00:00:00:01",
			Addrs: []netip.Addr{netip.AddrFrom4([4]byte{10, byte(s >> 8), byte(s), byte(10 + n%10)})}, Groups: []string{"sg-1"},
		})
	}
	driver, err := linux.New(linux.Options{HostSpace: fabric.Connect("h9", "172.31.9.19/24").Path, Prefix: b.Name() + "h9"})
	require.NoError(b, err)
	defer func() { require.NoError(b, driver.Close()) }()
	pass := func(v *netdriver.VPC) (plan, apply time.Duration) {
		begin, before := time.Now(), busy()
		host := &netdriver.Host{Underlay: netip.MustParseAddr("172.31.9.19"), VPCs: []*netdriver.VPC{v}}
		actions, err := driver.Plan(b.Context(), host, netdriver.PlanOptions{Prune: true})
		require.NoError(b, err)
		plan, plans = time.Since(begin), plans+busy()-before
		require.NoError(b, driver.Apply(b.Context(), actions))
		return plan, time.Since(begin) - plan
	}
	pass(v)
	all, plans = plans, 0
	for n := range 100 {
		next, port := *v, *v.Ports[50*n]
		next.Ports, port.Groups = slices.Clone(v.Ports), nil
		next.Ports[50*n] = &port
		plan, apply := pass(&next)
		planned, applied = append(planned, plan), append(applied, apply)
		v = &next
	}
	return planned, plans, applied, all
}

// reading makes the networks' model from the store: all of it, and after one of many interfaces has changed.
func reading(b *testing.B) (took []time.Duration, reads, all time.Duration) {
	b.Helper()
	_, _, js := testkit.StartTestJetStream(b)
	log := slog.New(slog.DiscardHandler)
	background := func(run func(context.Context) error) {
		ctx, cancel := context.WithCancel(context.WithoutCancel(b.Context()))
		done := make(chan error, 1)
		go func() { done <- run(ctx) }()
		b.Cleanup(func() { cancel(); <-done })
	}
	accounts := records.New(records.Options{Bucket: kvstore.Open(js, ec2api.Bucket), Kinds: ec2api.Kinds(), Log: log})
	background(accounts.Run)
	const account = "111122223333"
	change := func(some ...records.Record) {
		_, err := records.Change(b.Context(), accounts, func(tx *records.Tx) (bool, error) {
			for _, r := range some {
				tx.Put(r)
			}
			return true, nil
		}, account)
		require.NoError(b, err)
	}
	head := func(id string) resource.Head { return resource.Head{Account: account, ID: id} }
	record := func(n int, mac string) records.Record {
		return &ec2api.Interface{
			Head: head(fmt.Sprintf("eni-%05d", n)), VPC: "vpc-1", Subnet: fmt.Sprintf("subnet-%04d", n/10), MAC: mac, SourceDestCheck: true,
			Addresses: []ec2api.Address{{Private: netip.AddrFrom4([4]byte{10, 0, byte(n >> 8), byte(n)})}}, Attachment: &ec2api.Attachment{Host: "h1"},
		}
	}
	wanted := []records.Record{&ec2api.VPC{Head: head("vpc-1"), Segment: 1, Blocks: []ec2api.Block{{CIDR: netip.MustParsePrefix("10.0.0.0/8")}}}}
	for n := range subnets {
		wanted = append(wanted, &ec2api.Subnet{Head: head(fmt.Sprintf("subnet-%04d", n)), VPC: "vpc-1"})
	}
	for n := range interfaces {
		wanted = append(wanted, record(n, "02:00:00:00:00:01"))
	}
	for part := range slices.Chunk(wanted, 90) {
		change(part...)
	}
	changed := make(chan struct{}, 1)
	view := network.NewView(kvstore.Open(js, ec2api.Bucket), kvstore.Open(js, networkapi.Bucket), func() {
		select {
		case changed <- struct{}{}:
		default:
		}
	}, log)
	background(view.Run)
	read := func() error {
		begin, before := time.Now(), busy()
		_, err := view.Read(b.Context())
		took, reads = append(took, time.Since(begin)), busy()-before
		return err
	}
	testkit.Eventually(b, time.Minute, func() (bool, string) {
		err := read()
		return err == nil, fmt.Sprint(err)
	})
	all, took = reads, nil
	var sum time.Duration
	for n := range 100 {
		change(record(50*n, "02:00:00:00:00:02"))
		<-changed
		require.NoError(b, read())
		sum += reads
	}
	return took, sum, all
}
