package network

import (
	"context"
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/netlab"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

// A process is killed at every step of a plan, and the next one goes on with what there is: in the end the host is as if nothing
// had happened, and another VPC's connection has not noticed.
func TestKilledAtEveryStep(t *testing.T) {
	h := start(t, 1)
	h.change(append(small("a", 1), small("b", 2)...)...)
	for _, id := range []string{"eni-a0", "eni-a1", "eni-b0", "eni-b1"} {
		h.plugOn(0, id)
	}
	h.await("gateway." + natGateway)
	unrelated := h.keepAsking("eni-b0", tcp("10.1.1.11", 80))
	few := h.settled()
	large, more := much()
	neighbour := networkapi.Key(networkapi.KindHost, "h9")
	put := func() {
		value, err := kvstore.NewStore[networkapi.Host](nil, networkapi.Version).Encode(&networkapi.Host{Node: "h9", Underlay: netip.MustParseAddr("10.77.0.19")})
		require.NoError(t, err)
		_, err = h.places.Put(t.Context(), neighbour, value)
		require.NoError(t, err)
		h.change(append(slices.Clone(large), more...)...)
	}
	remove := func() {
		require.NoError(t, h.places.Delete(t.Context(), neighbour))
		h.replace(more, small("a", 1))
	}
	put()
	many := h.settled()
	remove()
	require.Equal(t, few, h.settled(), "all is gone that came")

	require.NoError(t, h.vpcds[0].Kill())
	put()
	for _, step := range netdriver.Steps() {
		h.dies("network.apply." + step + "=exit")
	}
	h.diesUntil(many)
	require.NoError(t, h.vpcds[0].Kill())
	remove()
	h.dies("network.apply=exit:after=9")
	h.diesUntil(few)

	h.change(group("a", 80, 443))
	flow, err := h.guests["eni-a0"].Dial(tcp("10.1.1.11", 443))
	require.NoError(t, err)
	defer flow.Close()
	require.NoError(t, h.vpcds[0].Kill())
	h.change(group("a", 80))
	h.dies("network.apply.flows=exit")
	_, err = flow.Ask(patience)
	require.NoError(t, err, "the rule is gone, the flow is not yet")
	h.startVPCD(0)
	testkit.Eventually(t, patience, func() (bool, string) {
		_, err := flow.Ask(300 * time.Millisecond)
		return err != nil, "the flow of a removed rule lives on"
	})
	require.NoError(t, unrelated())
}

const natGateway = "nat-1"

// small is a VPC with two guests on the first host, and a NAT gateway that has no address yet.
func small(name string, segment uint32) []records.Record {
	records := vpc(name, segment, 80)[:4]
	for i := range 2 {
		eni := networkInterface(name, i)
		eni.Attachment.Host = "h1"
		records = append(records, eni)
	}
	if name != "a" {
		return records
	}
	return append(records, &ec2api.NATGateway{Head: head(natGateway), VPC: "vpc-a", Subnet: "subnet-a", Public: true, Interface: "eni-nat"})
}

// much is what changes in the VPC a, and what is new, so that each step of a plan has something to do.
func much() (changed, added []records.Record) {
	prefix, everywhere := netip.MustParsePrefix, netip.MustParsePrefix("0.0.0.0/0")
	large := small("a", 1)
	v := *large[0].(*ec2api.VPC)
	v.Blocks = append(slices.Clone(v.Blocks), ec2api.Block{CIDR: prefix("10.2.0.0/16")})
	v.IPv6Blocks = []ec2api.Block{{CIDR: prefix("fd00:a::/56")}} // the host then lets IPv6 out, too
	third := networkInterface("a", 2)
	third.Subnet, third.Groups, third.Attachment.Host, third.Addresses[0].Private = "subnet-a2", []string{"sg-a2"}, "h1", netip.MustParseAddr("10.2.1.12")
	second := group("a", 22)
	second.ID = "sg-a2"
	return []records.Record{
		&v, group("a", 80, 443),
		&ec2api.RouteTable{Head: head("rtb-a"), VPC: "vpc-a", Routes: []ec2api.Route{{CIDR: everywhere, Target: "igw-a"}}},
	}, []records.Record{
		&ec2api.RouteTable{Head: head("rtb-a2"), VPC: "vpc-a", Routes: []ec2api.Route{{CIDR: everywhere, Target: natGateway}}},
		&ec2api.NetworkACL{Head: head("acl-a"), VPC: "vpc-a", Entries: []ec2api.ACLEntry{{Number: 100, Allow: true, Protocol: "-1", CIDR: everywhere}}},
		&ec2api.Subnet{Head: head("subnet-a2"), VPC: "vpc-a", CIDR: prefix("10.2.1.0/24"), RouteTable: "rtb-a2", ACL: "acl-a"},
		second, third, &ec2api.InternetGateway{Head: head("igw-a"), VPC: "vpc-a"},
		&ec2api.Interface{Head: head("eni-nat"), VPC: "vpc-a", Subnet: "subnet-a", Type: "nat_gateway", Addresses: []ec2api.Address{{Private: netip.MustParseAddr("10.1.1.5")}}},
		&ec2api.ElasticIP{Head: head("eipalloc-1"), Address: netip.MustParseAddr("198.18.0.1"), Interface: "eni-a0", Private: netip.MustParseAddr("10.1.1.10")},
		&ec2api.ElasticIP{Head: head("eipalloc-2"), Address: netip.MustParseAddr("198.18.0.2"), Interface: "eni-nat", Private: netip.MustParseAddr("10.1.1.5")},
	}
}

// await waits for a record of where things are.
func (h *hosts) await(key string) {
	h.t.Helper()
	testkit.Eventually(h.t, patience, func() (bool, string) {
		_, err := h.places.Get(h.t.Context(), key)
		return err == nil, fmt.Sprint(key, ": ", err)
	})
}

// keepAsking asks a question on one connection until it is told to stop, and then says whether each was answered.
func (h *hosts) keepAsking(guest string, p netlab.Probe) (stop func() error) {
	h.t.Helper()
	conn, err := h.guests[guest].Dial(p)
	require.NoError(h.t, err)
	ctx, cancel := context.WithCancel(h.t.Context())
	done := make(chan error, 1)
	go func() {
		defer conn.Close()
		pace := time.Tick(5 * time.Millisecond)
		for ; ctx.Err() == nil; <-pace {
			if _, err := conn.Ask(patience); err != nil {
				done <- err
				return
			}
		}
		done <- nil
	}()
	return sync.OnceValue(func() error { cancel(); return <-done })
}

// dies starts the vpcd with a fault that ends it.
func (h *hosts) dies(fault string) {
	h.t.Helper()
	p := h.startWith(fault)
	ctx, cancel := context.WithTimeout(h.t.Context(), patience)
	defer cancel()
	status, err := p.Wait(ctx)
	require.NoError(h.t, err, "%s is not reached: %s", fault, p.Output())
	require.Equal(h.t, 86, status, "%s: %s", fault, p.Output())
}

func (h *hosts) startWith(fault string) *process.Process {
	h.t.Helper()
	opts := h.command(0, "vpcd")
	opts.Env = append(opts.Env, "SPINIFEX_FAULT="+fault)
	p, err := process.Start(opts)
	require.NoError(h.t, err)
	h.t.Cleanup(func() { _ = p.Kill() })
	return p
}

// maxKills is well above the number of changes in any of the test's plans.
const maxKills = 120

// diesUntil starts the vpcd until the host's network is as it is to be. With -full each process but the last makes one change.
func (h *hosts) diesUntil(want string) {
	h.t.Helper()
	for kills := 0; testkit.Full(); kills++ {
		if kills == maxKills {
			h.t.Fatalf("no progress after %d kills:\n%s", kills, difference(h.network(), want))
		}
		p := h.startWith("network.apply=exit:after=2")
		testkit.Eventually(h.t, patience, func() (bool, string) { return !p.Running() || h.network() == want, p.Output() })
		if p.Running() {
			h.t.Logf("killed %d times on the way", kills)
			require.NoError(h.t, p.Kill())
			break
		}
	}
	h.startVPCD(0)
	testkit.Eventually(h.t, patience, func() (bool, string) {
		have := h.network()
		return have == want, difference(have, want)
	})
}

// difference has the lines that only one of two texts has.
func difference(have, want string) string {
	var lines []string
	for _, each := range [][3]string{{"too much: ", have, want}, {"missing: ", want, have}} {
		there := strings.Split(each[2], "\n")
		for line := range strings.SplitSeq(each[1], "\n") {
			if !slices.Contains(there, line) {
				lines = append(lines, each[0]+line)
			}
		}
	}
	return strings.Join(lines, "\n")
}

// settled returns the networks once every change has been applied: taking out what is nowhere waits for that.
func (h *hosts) settled() string {
	h.t.Helper()
	for i := range h.nodes {
		h.run(i, "network", "unplug", "eni-none")
	}
	return h.network()
}

// listing shows all that VPCs and hosts have in the kernel, one thing a line, but for what it numbers or makes by itself: it limits
// the rate of a guest from the first packet on that asks for a router.
const listing = `for ns in $(ls /run/netns); do
	echo "== $ns"
	{
		ip -n $ns -br link; ip -n $ns -br -4 address; ip -n $ns route show table all; ip -n $ns rule
		ip -n $ns neighbour show nud permanent; ip -n $ns neighbour show proxy; bridge -n $ns fdb show dev vx 2>&1
		ip netns exec $ns nft -s list ruleset | tr , '\n'
	} | grep -vE 'fe80|" limit rate' | sed -E 's/@if[0-9]+|link-netnsid [0-9]+//; s/[[:space:]]+/ /g; s/^ | $//g; /^$/d' | sort
done`

// network is what the kernel has of the networks of all hosts.
func (h *hosts) network() string {
	h.t.Helper()
	out, err := exec.Command("sh", "-c", listing).CombinedOutput()
	require.NoError(h.t, err, string(out))
	return string(out)
}
