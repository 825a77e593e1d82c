package network

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

const eventually = 30 * time.Second

// The model of the records of vpcRecords, in testdata/model.json. SPINIFEX_WRITE_GOLDEN=1 writes it anew.
func TestGoldenModel(t *testing.T) {
	c := newCloud(t)
	c.change(vpcRecords())
	accounts, err := c.records.ReadAll(t.Context())
	require.NoError(t, err)
	at := places{
		underlay: map[string]netip.Addr{"n1": netip.MustParseAddr("10.0.0.1"), "n2": netip.MustParseAddr("10.0.0.2")},
		gateways: map[string]string{"nat-1": "n2"}, ports: map[string]string{},
	}
	var m modeler
	vpcs := m.build(accounts, at)
	have, err := json.MarshalIndent(vpcs, "", " ")
	require.NoError(t, err)
	if os.Getenv("SPINIFEX_WRITE_GOLDEN") != "" {
		require.NoError(t, os.WriteFile("testdata/model.json", append(have, '\n'), 0o644))
	}
	want, err := os.ReadFile("testdata/model.json")
	require.NoError(t, err)
	require.Equal(t, string(want), string(have)+"\n")

	require.Same(t, vpcs[0], m.build(accounts, at)[0], "nothing changed, and so the VPC is the same")
	at.ports["eni-3"] = "n1"
	next := m.build(accounts, at)[0]
	require.Len(t, next.Ports, 3, "an interface that was plugged in by hand is on a host")
	require.Same(t, vpcs[0].Ports[0], next.Ports[0])
	require.Same(t, vpcs[0].Groups[0], next.Groups[0])
	at.ports["eni-1"] = "n2"
	require.Same(t, vpcs[0].Ports[0], m.build(accounts, at)[0].Ports[0], "its attachment says where it is now")
}

func TestPlan(t *testing.T) {
	internet := []string{string(netdriver.CapForwarding), string(netdriver.CapInternet)}
	hosts := func(names ...string) (out []networkapi.Host) {
		for _, n := range names {
			out = append(out, networkapi.Host{Node: n, Capabilities: internet})
		}
		return out
	}
	gateways := func(ids ...string) (out []gateway) {
		for _, id := range ids {
			out = append(out, gateway{account, id, true})
		}
		return out
	}
	forwards := []string{string(netdriver.CapForwarding)}
	able := &ec2api.Status{State: ec2api.StateAvailable, Capabilities: internet}
	there := map[string]status{"nat-1": {account, ec2api.Status{State: ec2api.StateAvailable}}}
	for _, c := range []struct {
		name  string
		o     observed
		keep  bool
		steps string
	}{
		{name: "spread over the hosts", o: observed{gateways: gateways("nat-2", "nat-1"), hosts: hosts("a", "b")},
			steps: "place nat-1 on a; status of nat-1: available ; place nat-2 on b; status of nat-2: available "},
		{name: "left where it is", o: observed{gateways: gateways("nat-1"), hosts: hosts("a", "b"), placed: map[string]string{"nat-1": "b"}, statuses: there}},
		{name: "moved from a dead host", o: observed{gateways: gateways("nat-1"), hosts: hosts("a"), placed: map[string]string{"nat-1": "b"}, statuses: there},
			steps: "place nat-1 on a"},
		{name: "no host at all", o: observed{gateways: gateways("nat-1"), statuses: there},
			steps: "status of nat-1: pending no node is available to run the NAT gateway"},
		{name: "no host with networks", o: observed{gateways: gateways("nat-1"), hosts: []networkapi.Host{{Node: "a"}}, network: able},
			steps: "status of network: failed no node in this cloud provides networking (network.driver); status of nat-1: available "},
		{name: "no host with internet gateways", o: observed{gateways: gateways("nat-1"), hosts: []networkapi.Host{{Node: "a", Capabilities: forwards}}, network: able},
			steps: "status of network: available ; status of nat-1: failed the networks of this cloud have no internet gateways (network.ovn_gateway)"},
		{name: "what all hosts can do whose packets flow", o: observed{hosts: []networkapi.Host{{Node: "a"}, {Node: "b", Capabilities: append(forwards, "ipv6")}, {Node: "c", Capabilities: append(internet, "ipv6")}},
			network: &ec2api.Status{State: ec2api.StateAvailable, Capabilities: []string{"forwarding", "ipv6"}}}},
		{name: "without an elastic IP", o: observed{gateways: []gateway{{account, "nat-1", false}}, hosts: hosts("a")},
			steps: "place nat-1 on a; status of nat-1: pending it has no elastic IP yet"},
		{name: "not made yet", o: observed{gateways: gateways("nat-1", "nat-2"), placed: map[string]string{"nat-1": "a", "nat-2": "a"},
			hosts: []networkapi.Host{{Node: "a", Capabilities: internet, Gateways: []string{"nat-2"}}}},
			steps: "status of nat-1: pending the assigned node has not created the NAT gateway yet; status of nat-2: available "},
		{name: "gone", o: observed{hosts: hosts("a"), placed: map[string]string{"nat-1": "a"}, statuses: there},
			steps: "remove placement of nat-1; remove status of nat-1"},
		{name: "gone, in a pass that removes nothing", keep: true, o: observed{hosts: hosts("a"), placed: map[string]string{"nat-1": "a"}, statuses: there}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var lines []string
			if c.o.network == nil {
				c.o.network = able
			}
			for _, s := range plan(c.o, !c.keep, time.Time{}) {
				lines = append(lines, s.String())
			}
			require.Equal(t, c.steps, strings.Join(lines, "; "))
		})
	}
}

func TestLadder(t *testing.T) {
	var l ladder
	var waits []time.Duration
	for range 6 {
		waits = append(waits, l.next(false))
	}
	require.Equal(t, []time.Duration{5 * time.Second, 15 * time.Second, 45 * time.Second, 135 * time.Second, driftResync, driftResync}, waits)
	require.Zero(t, l.next(true))
	require.Equal(t, firstRevisit, l.next(false))
}

// Every host converges by itself; one of them places NAT gateways, and another one when it dies.
func TestHostsAndTheirLeader(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCloud(t)
		can := []netdriver.Capability{netdriver.CapForwarding, netdriver.CapInternet}
		one, _, stop := c.host("n1", 1, can...)
		two, service, _ := c.host("n2", 2, can...)
		time.Sleep(time.Second) // the leader knows both hosts
		c.change(vpcRecords())
		want := "eni-1@10.0.0.1 eni-2@10.0.0.2 "
		time.Sleep(time.Second)
		require.Equal(t, "[10.0.0.1 10.0.0.2 2001:db8::1 2001:db8::2]", one.nodes(), "which guests stay off")
		require.Equal(t, want+want, one.ports()+two.ports())
		// The passes at start may have made each host the leader for a moment, one after the other.
		by, last := c.shared.changes()
		require.Equal(t, "1 VPCs", last)
		require.True(t, slices.IsSortedFunc(by, func(a, b kvsync.Token) int { return cmp.Compare(a.Generation, b.Generation) }),
			"what all hosts share is the leader's: %v", by)

		place := func() string {
			now, err := service.view.Read(t.Context())
			require.NoError(t, err)
			return now.places().gateways["nat-1"]
		}
		require.Equal(t, "n1", place())
		stop() // of the whole node: its record grows old
		time.Sleep(2*deadAfter + 10*time.Second)
		require.Equal(t, "n2", place())
	})
}

// An API change is with every driver within a second, also when a pass is under way.
func TestUnreadIntentChangesNothing(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCloud(t)
		d, s, _ := c.host("n1", 1, netdriver.CapForwarding)
		time.Sleep(time.Minute)
		require.False(t, d.last().Prune, "a store without an account is one that was lost")
		c.change(vpcRecords())
		time.Sleep(time.Second)
		require.Equal(t, "eni-1@10.0.0.1 ", d.ports(), "the host n2 has not been seen")
		require.False(t, d.last().Prune, "it may be about to say where it is")
		require.False(t, c.shared.pruned.Load())
		time.Sleep(2 * deadAfter)
		require.True(t, d.last().Prune, "it is no more")
		time.Sleep(driftResync)
		require.True(t, c.shared.pruned.Load(), "the leader, too")

		require.NoError(t, c.bucket(networkapi.Bucket).Delete(t.Context(), networkapi.Key(networkapi.KindHost, "n1")))
		time.Sleep(time.Second)
		require.Empty(t, d.ports())
		require.False(t, d.last().Prune, "a host without a record has lost its place, not its ports")
		time.Sleep(beatEvery)
		require.Equal(t, "eni-1@10.0.0.1 ", d.ports())
		require.True(t, d.last().Prune)

		_, err := c.bucket(ec2api.Bucket).Put(t.Context(), records.Key(account, ec2api.KindInterface, "eni-1"), []byte(`{"version":99}`))
		require.NoError(t, err)
		c.change([]records.Record{&ec2api.InternetGateway{Head: head("igw-2")}}) // the mark that shows it
		time.Sleep(time.Second)
		require.Equal(t, "eni-1@10.0.0.1 ", d.ports(), "a record that cannot be read leaves the account's network as it is")

		fresh, _, _ := c.host("n3", 3, netdriver.CapForwarding)
		time.Sleep(time.Second)
		require.False(t, fresh.last().Prune, "who has never read the account removes nothing")

		ctx, cancel := context.WithCancelCause(t.Context())
		cancel(errors.New("away"))
		before := len(d.asked())
		require.Error(t, s.Converge(ctx, false))
		require.Len(t, d.asked(), before, "without an answer of the store the driver is not even asked")
	})
}

// What a new copy of the places lacks is lost unless somebody has deleted it, and what cannot be read is not gone.
func TestPlacesAreKept(t *testing.T) {
	place := func(node string) []byte {
		value, err := encodePlace(networkapi.Port{Node: node})
		require.NoError(t, err)
		return value
	}
	c := newCloud(t)
	v := NewView(c.bucket(ec2api.Bucket), c.bucket(networkapi.Bucket), nil, slog.New(slog.DiscardHandler))
	copied := func(entries ...kvstore.Entry) {
		v.begin()
		for _, e := range entries {
			v.step(kvstore.Change{Entry: e})
		}
		v.step(kvstore.Change{Ready: true})
	}
	copied(kvstore.Entry{Key: "port.eni-1", Value: place("n1")}, kvstore.Entry{Key: "port.eni-2", Value: place("n2")}, kvstore.Entry{Key: "port.eni-3", Value: place("n3")})
	newer := []byte(`{"version":99}`)
	copied(kvstore.Entry{Key: "port.eni-2", Deleted: true}, kvstore.Entry{Key: "port.eni-3", Value: newer}, kvstore.Entry{Key: "port.eni-4", Value: newer})
	s := &Snapshot{entries: v.entries}
	require.Equal(t, map[string]string{"eni-1": "n1", "eni-3": "n3"}, s.places().ports)
	require.True(t, v.entries["port.eni-1"].lost)
	require.False(t, v.entries["port.eni-3"].lost)
	require.False(t, v.located(v.entries, places{underlay: map[string]netip.Addr{"n1": netip.IPv4Unspecified(), "n3": netip.IPv4Unspecified()}}, time.Time{}), "eni-4 is somewhere")
}

// A host writes anew where its interfaces are when that is lost.
func TestLostPlacesAreRestored(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCloud(t)
		d, s, _ := c.host("n1", 1, netdriver.CapForwarding)
		c.change(vpcRecords())
		time.Sleep(time.Second)
		key := networkapi.Key(networkapi.KindPort, "eni-3")
		s.view.mu.Lock()
		s.view.entries[key] = located{record: networkapi.Port{Node: "n1"}, lost: true}
		s.view.mu.Unlock()
		require.NoError(t, s.Converge(t.Context(), false))
		require.Contains(t, d.ports(), "eni-3@10.0.0.1")
		_, err := c.bucket(networkapi.Bucket).Get(t.Context(), key)
		require.NoError(t, err)
	})
}

// Without the store the host's network stays as it is, however long that takes. Then the loops go on.
func TestStoreIsLostForAWhile(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCloud(t)
		d, s, _ := c.host("n1", 1, netdriver.CapForwarding, netdriver.CapInternet)
		c.change(vpcRecords())
		time.Sleep(time.Minute)
		asked, led := len(d.asked()), func() int { by, _ := c.shared.changes(); return len(by) }
		before := led()
		c.wire.setCut(t, true)
		time.Sleep(2 * lookEvery) // looks are due, too
		require.Error(t, s.Converge(t.Context(), true))
		require.Len(t, d.asked(), asked, "who does not know what is wanted changes nothing")
		require.Equal(t, before, led())

		c.wire.setCut(t, false)
		time.Sleep(time.Minute)
		require.Equal(t, netdriver.PlanOptions{Observe: true, Prune: true}, d.asked()[asked], "the look that was due")
		require.Greater(t, led(), before, "the leader goes on")
		c.change(nil, &ec2api.Interface{Head: head("eni-1")})
		time.Sleep(time.Second)
		require.Empty(t, d.ports())
		require.True(t, d.last().Prune)
	})
}

func TestKeepHost_RepairsDamageSoonAfterTheStoreReturns(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCloud(t)
		d, _, _ := c.host("n1", 1, netdriver.CapForwarding, netdriver.CapInternet)
		c.change(vpcRecords())
		<-time.After(time.Minute)
		d.damaged.Store(true)
		<-time.After(keepEvery + time.Second)
		require.False(t, d.damaged.Load(), "with the store")

		c.wire.setCut(t, true)
		d.damaged.Store(true)
		<-time.After(100 * time.Second)
		require.True(t, d.damaged.Load(), "an address may have moved")
		// A store that regains its quorum wakes nobody, so the passes must not back off.
		passes := d.passes.Load()
		<-time.After(30 * time.Second)
		require.GreaterOrEqual(t, d.passes.Load()-passes, int32(3))
		c.wire.setCut(t, false)
		<-time.After(keepEvery + 3*time.Second) // with the time to reconnect
		require.False(t, d.damaged.Load(), "after an outage")
	})
}

func TestPlugAndTrace(t *testing.T) {
	c := newCloud(t)
	_, s, _ := c.host("n1", 1, netdriver.CapForwarding)
	c.change(vpcRecords())
	require.ErrorContains(t, s.Plug(t.Context(), "eni-9", "/run/netns/x", "eth0"), "no such network interface")
	require.ErrorContains(t, s.Plug(t.Context(), "eni-2", "/run/netns/x", "eth0"), "on node n2")
	require.NoError(t, s.Plug(t.Context(), "eni-1", "/run/netns/x", "eth0"))
	testkit.Eventually(t, eventually, func() (bool, string) {
		err := s.Plug(t.Context(), "eni-3", "/run/netns/x", "eth0")
		return err == nil, "plug"
	})
	now, err := ReadOnce(t.Context(), NewView(c.bucket(ec2api.Bucket), c.bucket(networkapi.Bucket), nil, s.deps.Log))
	require.NoError(t, err)
	require.Equal(t, 2, now.Hosts()[0].Interfaces)
	trace, err := now.Trace("eni-3", netdriver.Packet{Protocol: netdriver.ProtocolTCP, To: netip.MustParseAddr("10.1.1.10"), Port: 80, SourcePort: 50000})
	require.NoError(t, err)
	require.Equal(t, "eni-3", trace.Hops[0].At, "an interface without a group may send nothing: %+v", trace)
	_, err = now.Trace("eni-9", netdriver.Packet{})
	require.Error(t, err)
	require.NoError(t, s.Unplug(t.Context(), "eni-3"))
}

// A plug that fails leaves nothing behind that says that the interface is on the host.
func TestPlugThatFails(t *testing.T) {
	c := newCloud(t)
	d, s, _ := c.host("n1", 1, netdriver.CapForwarding)
	c.change(vpcRecords())
	d.setFault(errors.New("no"))
	require.ErrorContains(t, s.Plug(t.Context(), "eni-3", "/run/netns/x", "eth0"), "no")
	now, err := s.view.Read(t.Context())
	require.NoError(t, err)
	require.Empty(t, now.places().ports)

	d.setFault(nil)
	require.NoError(t, s.Plug(t.Context(), "eni-3", "/run/netns/x", "eth0"))
	d.setFault(errors.New("no"))
	require.Error(t, s.Plug(t.Context(), "eni-3", "/run/netns/y", "eth0"))
	now, err = s.view.Read(t.Context())
	require.NoError(t, err)
	require.Equal(t, "n1", now.places().ports["eni-3"], "it is still where it was")
}

// Without a driver that makes networks nothing can be plugged in, and a trace says that no packet flows.
func TestNoNetworks(t *testing.T) {
	c := newCloud(t)
	_, s, _ := c.host("n1", 1)
	c.change(vpcRecords())
	require.ErrorContains(t, s.Plug(t.Context(), "eni-3", "/run/netns/x", "eth0"), "does not provide networking")
	packet := netdriver.Packet{Protocol: netdriver.ProtocolTCP, To: netip.MustParseAddr("10.1.2.10"), Port: 80, SourcePort: 50000}
	trace := func(why string) {
		t.Helper()
		testkit.Eventually(t, eventually, func() (bool, string) {
			now, err := s.view.Read(t.Context())
			require.NoError(t, err)
			trace, err := now.Trace("eni-1", packet)
			require.NoError(t, err)
			return !trace.Reaches && strings.Contains(trace.Hops[len(trace.Hops)-1].Why, why), fmt.Sprintf("%+v", trace)
		})
	}
	trace("no node in this cloud provides networking")
	c.host("n2", 2, netdriver.CapForwarding)
	trace("no traffic flows on node n1")
	testkit.Eventually(t, eventually, func() (bool, string) {
		snapshot, err := c.records.Read(t.Context(), ec2api.SystemAccount)
		require.NoError(t, err)
		status := records.Find[ec2api.Status](snapshot, ec2api.NetworkStatus)
		return status != nil && slices.Equal(status.Capabilities, []string{"forwarding"}), fmt.Sprintf("%+v", status)
	})
}

// A NAT gateway is available when the host that translates has made it.
func TestGatewayIsAvailableWhenItIsMade(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCloud(t)
		d, _, _ := c.host("n1", 1, netdriver.CapForwarding, netdriver.CapInternet)
		time.Sleep(time.Second)
		d.setFault(errors.New("no"))
		c.change(vpcRecords())
		state := func() string {
			snapshot, err := c.records.Read(t.Context(), account)
			require.NoError(t, err)
			status := records.Find[ec2api.Status](snapshot, "nat-1")
			require.NotNil(t, status)
			return status.State
		}
		time.Sleep(time.Second)
		require.Equal(t, ec2api.StatePending, state())
		d.setFault(nil)
		c.change([]records.Record{&ec2api.InternetGateway{Head: head("igw-2")}})
		time.Sleep(time.Second)
		require.Equal(t, ec2api.StateAvailable, state())
	})
}
