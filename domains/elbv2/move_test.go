package elbv2

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// zonedFleet has the nodes "a", "b" and so on, each in the zone of its name.
type zonedFleet struct {
	*fakeFleet
	mu    sync.Mutex
	nodes []machinesapi.Node
}

func (f *zonedFleet) Nodes(context.Context) ([]machinesapi.Node, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.nodes), nil
}

func (f *zonedFleet) Ensure(ctx context.Context, account string, spec machinesapi.Spec) (*machinesapi.Machine, error) {
	if spec.Placement.Node == "" {
		spec.Placement.Node = strings.TrimPrefix(spec.Placement.Zone, "r-1")
	}
	if _, err := f.fakeFleet.Ensure(ctx, account, spec); err != nil {
		return nil, err
	}
	f.Update(spec.Name, func(m *machinesapi.Machine) { m.Zone = "r-1" + m.Node })
	return f.Get(ctx, account, spec.Name)
}

// moveRig runs a leader on a zonedFleet. "alb" has a healthy target.
type moveRig struct {
	*rig
	fleet *zonedFleet
}

func withNodes(t *testing.T, names string, test func(*moveRig)) {
	withRig(t, func(r *rig) {
		fleet := &zonedFleet{fakeFleet: r.cloud}
		for _, name := range strings.Fields(names) {
			fleet.nodes = append(fleet.nodes, machinesapi.Node{Name: name, Zone: "r-1" + name})
		}
		r.deps.Machines = fleet
		r.runLeader()
		r.serveTarget()
		test(&moveRig{r, fleet})
	})
}

func (r *moveRig) setDraining(node string, draining bool) {
	r.fleet.mu.Lock()
	for i, n := range r.fleet.nodes {
		if n.Name == node {
			r.fleet.nodes[i].Draining = draining
		}
	}
	r.fleet.mu.Unlock()
	for _, m := range r.machines() {
		r.cloud.Update(m.Spec.Name, func(m *machinesapi.Machine) {
			if m.Node == node {
				m.Draining = draining
			}
		})
	}
	elapse(time.Second)
}

// layout has, for each zone of a balancer, its node, then ">" and its standby's node, and "!" if it is diverted.
func (r *rig) layout(name string) string {
	b, err := find[*balancer](r.view(), new(r.vars[name]))
	require.NoError(r.t, err)
	vpcs, err := r.vpcs(r.t.Context(), account)
	require.NoError(r.t, err)
	return strings.Join(mapped(b.Zones, func(z zone) string {
		eni := records.Find[ec2api.Interface](vpcs, z.Interface)
		text := eni.Attachment.Host
		if standby := records.Find[ec2api.Interface](vpcs, eni.Failover.Standby); standby != nil {
			text += ">" + standby.Attachment.Host
		}
		if eni.Failover.Diverted {
			text += "!"
		}
		return text
	}), " ")
}

// remaining returns what a drain of a node is told about a balancer.
func (r *rig) remaining(node, name string) string {
	all, err := r.remainingOn(r.t.Context(), node)
	require.NoError(r.t, err)
	var lines []string
	for _, item := range all {
		if item.ID == name {
			lines = append(lines, fmt.Sprint(item.State, " ", item.Detail))
		}
	}
	return strings.Join(lines, "\n")
}

func (r *rig) reportIdle(zone int) {
	r.supervisor(zone).update(func(s *fakeSupervisor) { s.report.Idle = s.config.Leaving })
}

func (r *rig) published() int {
	b, err := find[*balancer](r.view(), new(r.vars["alb"]))
	require.NoError(r.t, err)
	return len(r.view().endpoint(b).Addresses)
}

func TestMove_DrainAndReturn(t *testing.T) {
	withNodes(t, "a b c", func(r *moveRig) {
		require.Equal(r.t, "a>b b>a", r.layout("alb"))
		r.setDraining("a", true)
		assert.Equal(r.t, "a>b! b>a", r.layout("alb"))
		assert.Equal(r.t, 1, r.published())
		assert.Equal(r.t, 1, r.supervisor(0).snapshot().config.ClientKeepAlive)
		elapse(time.Minute)
		assert.Equal(r.t, "moving r-1a: waiting for its connections to end", r.remaining("a", "alb"))

		r.reportIdle(0)
		elapse(time.Second)
		assert.Equal(r.t, "c>b! b", r.layout("alb"), "it has not checked its target yet")
		assert.Equal(r.t, "moving r-1a: waiting for the new appliance to serve", r.remaining("a", "alb"))
		r.step(describeALB + "Code:active}")
		r.verdicts(elbv2api.Healthy)
		assert.Equal(r.t, "c>b b>c", r.layout("alb"))
		assert.Empty(r.t, r.remaining("a", "alb"))
		assert.Equal(r.t, 2, r.published())

		elapse(2 * interval)
		r.setDraining("a", false)
		assert.Equal(r.t, "c>b! b>c", r.layout("alb"))
		r.setDraining("b", true)
		assert.Equal(r.t, "c>b! b>c", r.layout("alb"), "one at a time")
		assert.Contains(r.t, r.remaining("b", "alb"), "moving")
		elapse(maxLeaving) // its connections never end
		r.verdicts(elbv2api.Healthy)
		assert.Equal(r.t, "a>b b>a!", r.layout("alb"))
		assert.Empty(r.t, r.repairs())
	})
}

func TestMove_UncordonCancels(t *testing.T) {
	withNodes(t, "a b c", func(r *moveRig) {
		machine := r.appliancesOf("alb")[0].Machine
		r.setDraining("a", true)
		r.setDraining("a", false)
		assert.Equal(r.t, "a>b b>a", r.layout("alb"))
		assert.Equal(r.t, machine, r.appliancesOf("alb")[0].Machine)
		assert.False(r.t, r.supervisor(0).snapshot().config.Leaving)
	})
}

func TestMove_NoRoom(t *testing.T) {
	withNodes(t, "a", func(r *moveRig) { // the appliance on b runs, but b takes no other
		r.setDraining("a", true)
		r.reportIdle(0)
		assert.Contains(r.t, r.remaining("a", "alb"), "moving")
		elapse(minLeaving)
		assert.Equal(r.t, "a>b! b>a", r.layout("alb"))
		assert.Contains(r.t, r.remaining("a", "alb"), "redundant")
		assert.Equal(r.t, "stays r-1a: no other node has room for an appliance", r.remaining("a", "nlb"))

		r.setDraining("b", true)
		assert.Contains(r.t, r.remaining("b", "alb"), "stays")
		assert.Contains(r.t, r.remaining("a", "alb"), "stays")
	})
}

func TestMove_OneSubnet(t *testing.T) {
	withNodes(t, "a b", func(r *moveRig) {
		r.setDraining("a", true)
		assert.Equal(r.t, "b", r.layout("nlb"))
		assert.Empty(r.t, r.remaining("a", "nlb"))
		r.setDraining("a", false)
		elapse(2 * interval)
		assert.Equal(r.t, "b", r.layout("nlb"), "a return to its zone is not worth an outage")

		r.cloud.Update(r.appliancesOf("nlb")[0].Machine, func(m *machinesapi.Machine) { m.Unreachable = true })
		elapse(interval/2 + time.Second)
		assert.Equal(r.t, "a", r.layout("nlb"))
	})
}

func TestMove_PublicAddressNeedsUplink(t *testing.T) {
	withRig(t, func(r *rig) {
		r.step("CreateInternetGateway  => igw=InternetGatewayId")
		r.step("AttachInternetGateway InternetGatewayId: $igw, VpcId: $vpc")
		r.step("CreateLoadBalancer Name: public, Subnets: [$a, $b] => public=LoadBalancerArn")
		fleet := &zonedFleet{fakeFleet: r.cloud, nodes: []machinesapi.Node{{Name: "a"}, {Name: "b"}, {Name: "c"}}}
		r.deps.Machines = fleet
		r.deps.RoutedByHand = true
		r.runLeader()
		(&moveRig{r, fleet}).setDraining("a", true)
		assert.Equal(r.t, "a>b b>a", r.layout("public"))
		assert.Contains(r.t, r.remaining("a", "public"), "stays r-1a: its public address cannot move")
		assert.Equal(r.t, "a>b! b>a", r.layout("alb"))
	})
}

func TestFailover_FailedApplianceIsDiverted(t *testing.T) {
	withNodes(t, "a b c", func(r *moveRig) {
		r.step("SetSubnets LoadBalancerArn: $alb, Subnets: [$a, $b, $c]")
		elapse(time.Second)
		require.Equal(r.t, "a>b b>a c>a", r.layout("alb"))
		r.supervisor(0).update(func(s *fakeSupervisor) { s.broken = true })
		elapse(time.Second)
		assert.Equal(r.t, "a>b! b>c c>b", r.layout("alb"))
	})
}

func TestFailover_StandbyNeedsTargets(t *testing.T) {
	withNodes(t, "a b c", func(r *moveRig) {
		r.verdicts(elbv2api.Healthy, elbv2api.Unhealthy)
		require.Equal(r.t, "a>b b>a", r.layout("alb"), "both zones have the same targets")

		const setCrossZone = `ModifyTargetGroupAttributes TargetGroupArn: $http, Attributes: [{Key: %s, Value: "%t"}]`
		r.step(setCrossZone, crossZone, false)
		elapse(time.Second)
		require.Equal(r.t, "a b>a", r.layout("alb"), "the only target is in zone a")
		r.setDraining("a", true)
		assert.Equal(r.t, "a b>a", r.layout("alb"))
		assert.Contains(r.t, r.remaining("a", "alb"), "stays r-1a: no other zone serves healthy targets")

		r.step(setCrossZone, crossZone, true)
		r.verdicts(elbv2api.Healthy, elbv2api.Healthy)
		assert.Equal(r.t, "a>b! b>a", r.layout("alb"))
	})
}

func TestFailover_NeedsFormat(t *testing.T) {
	withRig(t, func(r *rig) {
		r.deps.FormatEnabled = func(f formats.Feature) bool { return f != formats.AddressFailover }
		r.runLeader()
		assert.Equal(r.t, "node-1 node-1", r.layout("alb"))
		assert.Contains(r.t, r.remaining("node-1", "nlb"), "stays")
	})
}

func TestMove_DualStack(t *testing.T) {
	for name, enabled := range map[string]bool{"format enabled": true, "format not enabled": false} {
		t.Run(name, func(t *testing.T) {
			withRig(t, func(r *rig) {
				r.step("AssociateVpcCidrBlock VpcId: $vpc, AmazonProvidedIpv6CidrBlock: true")
				r.step(`AssociateSubnetCidrBlock SubnetId: $a, Ipv6CidrBlock: "2001:db8:0:1::/64"`)
				r.step(`AssociateSubnetCidrBlock SubnetId: $b, Ipv6CidrBlock: "2001:db8:0:2::/64"`)
				r.step("SetIpAddressType LoadBalancerArn: $alb, IpAddressType: dualstack")
				r.deps.FormatEnabled = func(f formats.Feature) bool {
					return f != formats.IPv6Failover || enabled
				}
				nodes := []machinesapi.Node{{Name: "a"}, {Name: "b"}, {Name: "c"}}
				mover := &moveRig{r, &zonedFleet{fakeFleet: r.cloud, nodes: nodes}}
				r.deps.Machines = mover.fleet
				r.runLeader()

				moveAt := time.Now().Add(dnsLeaving)
				mover.setDraining("a", true)
				r.reportIdle(0)
				b, err := find[*balancer](r.view(), new(r.vars["alb"]))
				require.NoError(r.t, err)
				vpcs, err := r.vpcs(r.t.Context(), account)
				require.NoError(r.t, err)
				assert.Equal(r.t, enabled, records.Find[ec2api.Interface](vpcs, b.Zones[0].Interface).Failover.IPv6)
				elapse(time.Until(moveAt) - time.Second)
				assert.Equal(r.t, "a>b! b>a", r.layout("alb"))
				elapse(4 * time.Second)
				assert.Regexp(r.t, "^c>b", r.layout("alb"))
			})
		})
	}
}

func TestMove_UpgradeMovesNothing(t *testing.T) {
	withRig(t, func(r *rig) {
		var upgraded atomic.Bool
		r.deps.FormatEnabled = func(f formats.Feature) bool { return f != formats.AddressFailover || upgraded.Load() }
		r.runLeader()
		upgraded.Store(true)
		for _, m := range r.machines() {
			r.cloud.Update(m.Spec.Name, func(m *machinesapi.Machine) { m.Zone = "r-1c" })
		}
		elapse(2 * interval)
		assert.Equal(r.t, "node-1>node-1 node-1>node-1", r.layout("alb"))
	})
}

func TestWorker_RestoredApplianceGetsTimeToStart(t *testing.T) {
	withRig(t, func(r *rig) {
		r.runLeader()
		elapse(minAge * interval)
		r.cloud.Update(r.appliancesOf("nlb")[0].Machine, func(m *machinesapi.Machine) {
			m.State = machinesapi.Pending
			m.Restored = time.Now()
		})
		elapse(provisionTime - time.Second)
		assert.Equal(r.t, provisioning, r.appliancesOf("nlb")[0].State)
	})
}
