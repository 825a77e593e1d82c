package network

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

func (d *fakeDriver) Announce() error {
	d.announcements.Add(1)
	return nil
}

// divertedPorts returns the diverted ports of the last plan.
func (d *fakeDriver) divertedPorts() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	var ids []string
	for _, p := range d.host.VPCs[0].Ports {
		if p.Diverted {
			ids = append(ids, p.ID)
		}
	}
	return strings.Join(ids, " ")
}

func TestDivert(t *testing.T) {
	a, b := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	for _, c := range []struct {
		name                 string
		hosts                hostFitness
		divertedA, divertedB bool
		want                 []string
	}{
		{name: "all is healthy"},
		{name: "silent host", hosts: hostFitness{a: silent}, want: []string{"a"}},
		{name: "both silent", hosts: hostFitness{a: silent, b: silent}},
		{name: "starting host", hosts: hostFitness{a: starting}, want: []string{"a"}},
		{name: "starting beats silent", hosts: hostFitness{a: starting, b: silent}, want: []string{"b"}},
		{name: "diverted by its owner", divertedA: true, want: []string{"a"}},
		{name: "starting beats diverted", hosts: hostFitness{b: starting}, divertedA: true, want: []string{"a"}},
		{name: "diverted beats silent", hosts: hostFitness{b: silent}, divertedA: true, want: []string{"b"}},
		{name: "both diverted", divertedA: true, divertedB: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			ports := []*netdriver.Port{
				{ID: "a", Host: a, Standby: "b", Diverted: c.divertedA},
				{ID: "b", Host: b, Standby: "a", Diverted: c.divertedB},
			}
			host, moved := divert(&netdriver.Host{VPCs: []*netdriver.VPC{{Ports: ports}}}, c.hosts)
			assert.Equal(t, c.want, moved)
			assert.Equal(t, strings.Join(c.want, " "), (&fakeDriver{host: host}).divertedPorts())
			assert.Equal(t, c.divertedA, ports[0].Diverted, "the model is shared")
		})
	}
}

func TestFailover_FollowsHeartbeats(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCloud(t)
		can := []netdriver.Capability{netdriver.CapForwarding, netdriver.CapInternet, netdriver.CapAddressFailover}
		_, _, stop := c.host("n1", 1, can...)
		time.Sleep(time.Second) // n1 holds the lease
		two, _, _ := c.host("n2", 2, can...)
		c.host("n3", 3, netdriver.CapForwarding, netdriver.CapAddressFailover)
		all := vpcRecords()
		for _, r := range all {
			if i, ok := r.(*ec2api.Interface); ok {
				i.Failover.Standby = map[string]string{"eni-1": "eni-2", "eni-2": "eni-1"}[i.ID]
			}
		}
		c.change(all)
		time.Sleep(startingFor + announceFor + 5*time.Second)
		require.Empty(t, two.divertedPorts())

		_, err := c.bucket(networkapi.Bucket).Get(t.Context(), networkapi.Key(networkapi.KindLive, "n3"))
		require.ErrorIs(t, err, kvstore.ErrNotFound, "a host without the VPC writes no heartbeats")

		two.announcements.Store(0)
		plans := len(two.asked())
		time.Sleep(3 * time.Second)
		require.Zero(t, two.announcements.Load())
		require.Len(t, two.asked(), plans, "heartbeats cause no passes")

		c.wire.setCut(t, true)
		time.Sleep(10 * time.Second)
		require.Empty(t, two.divertedPorts(), "nothing moves without the store")
		c.wire.setCut(t, false)
		for range 20 {
			time.Sleep(roundEvery)
			require.Empty(t, two.divertedPorts(), "nor when it returns")
		}

		stop()
		time.Sleep(3500 * time.Millisecond)
		require.Equal(t, "eni-1", two.divertedPorts())
		time.Sleep(announceFor + announceEvery)
		two.announcements.Store(0)
		time.Sleep(2 * announceEvery)
		require.Positive(t, two.announcements.Load(), "the silent host may still answer for the address")

		one, _, _ := c.host("n1", 1, can...)
		time.Sleep(time.Second)
		require.Equal(t, "eni-1", one.divertedPorts(), "its guest may still be booting")
		require.Equal(t, "eni-1", two.divertedPorts())
		time.Sleep(startingFor - 2*time.Second)
		one.announcements.Store(0)
		time.Sleep(3 * time.Second)
		require.Empty(t, one.divertedPorts())
		require.Empty(t, two.divertedPorts())
		require.Positive(t, one.announcements.Load())
	})
}

func TestAnnounce_RepeatsWhileHostIsMissing(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCloud(t)
		_, _, stop := c.host("n1", 1, netdriver.CapForwarding, netdriver.CapInternet)
		two, _, _ := c.host("n2", 2, netdriver.CapForwarding, netdriver.CapInternet)
		time.Sleep(time.Second)
		c.change(vpcRecords()) // the NAT gateway goes to n1
		announcements := func() int32 {
			two.announcements.Store(0)
			time.Sleep(2 * remindEvery)
			return two.announcements.Load()
		}
		require.Zero(t, announcements())

		stop()
		time.Sleep(2 * deadAfter)
		require.Positive(t, announcements(), "n1 may still answer for the gateway's address")

		c.host("n1", 1, netdriver.CapForwarding, netdriver.CapInternet)
		time.Sleep(time.Second)
		require.Zero(t, announcements())
	})
}

func TestDrain_NATGateway(t *testing.T) {
	internet := []string{string(netdriver.CapForwarding), string(netdriver.CapInternet)}
	drained := networkapi.Host{Node: "a", Capabilities: internet, Draining: true, Gateways: []string{"nat-1"}}
	o := observed{
		gateways: []gateway{{account, "nat-1", true}},
		hosts:    []networkapi.Host{drained},
		placed:   map[string]string{"nat-1": "a"},
	}
	assert.NotContains(t, fmt.Sprint(plan(o, true, time.Now())), "place nat-1")
	assert.Equal(t, domainapi.DrainStays, o.remainingOn("a", true)[0].State)

	o.hosts = append(o.hosts, networkapi.Host{Node: "b", Capabilities: internet})
	assert.Contains(t, fmt.Sprint(plan(o, true, time.Now())), "place nat-1 on b")
	assert.Equal(t, domainapi.DrainStays, o.remainingOn("a", false)[0].State)
	o.placed["nat-1"] = "b"
	assert.Equal(t, domainapi.DrainMoving, o.remainingOn("a", true)[0].State, "the old node has not let go")
	o.hosts[0].Gateways = nil
	assert.Empty(t, o.remainingOn("a", true))
}

func TestDaemonDomain_ReadsPlacement(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCloud(t)
		c.host("n1", 1, netdriver.CapForwarding, netdriver.CapInternet)
		c.change(vpcRecords())
		time.Sleep(time.Second)
		enabled := func(formats.Feature) bool { return true }
		domain := DaemonDomain(domainapi.Host{Bucket: c.bucket, FormatEnabled: enabled})
		remaining, err := domain.Drain(t.Context(), "n1")
		require.NoError(t, err)
		assert.Equal(t, []domainapi.Remaining{
			{Kind: "NAT gateway", ID: "nat-1", State: domainapi.DrainStays, Detail: "no other node can run it"},
		}, remaining)
	})
}
