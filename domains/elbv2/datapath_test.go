package elbv2

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// deadFleet has two nodes on which every machine stops at once.
type deadFleet struct {
	machinesapi.Machines
	all   map[string]*machinesapi.Machine
	boots int
}

func (f *deadFleet) List(context.Context, string) ([]*machinesapi.Machine, error) {
	return slices.Collect(maps.Values(f.all)), nil
}

func (f *deadFleet) Ensure(_ context.Context, account string, spec machinesapi.Spec) (*machinesapi.Machine, error) {
	f.boots++
	f.all[spec.Name] = &machinesapi.Machine{Account: account, Spec: spec, Node: cmp.Or(spec.Placement.Node, "n1"),
		Status: machinesapi.Status{State: machinesapi.Failed}}
	return f.all[spec.Name], nil
}

func (f *deadFleet) Retire(_ context.Context, _, name string) error {
	delete(f.all, name)
	return nil
}

func (*deadFleet) Nodes(context.Context) ([]machinesapi.Node, error) {
	return []machinesapi.Node{{Name: "n1"}, {Name: "n2"}}, nil
}

func (*deadFleet) Fits(context.Context, machinesapi.Spec, int) (int, error) { return 1, nil }

// lead begins a term whose passes the test makes.
func (r *rig) lead(generation uint64) *leader {
	token := kvsync.Token{Generation: generation}
	fence, err := r.deps.Bucket(Bucket).Fence(r.t.Context(), LeaseKey, token)
	require.NoError(r.t, err)
	return &leader{s: r.Service, term: &controller.Term{Token: token, Log: r.deps.Log}, fence: fence}
}

// settle makes as many passes as a replacement takes, at one moment.
func (r *rig) settle(l *leader) {
	for range 3 {
		_, err := l.reconcile(r.t.Context())
		require.NoError(r.t, err)
	}
}

func (r *rig) view() *view {
	v, err := r.read(r.t.Context(), account)
	require.NoError(r.t, err)
	return v
}

func (r *rig) repairs() (all []repair) {
	for st := range records.Each[status](r.view().Snapshot) {
		all = append(all, st.Repairs...)
	}
	return all
}

func TestADeposedLeaderRepairsNothing(t *testing.T) {
	withRig(t, func(r *rig) {
		deposed := r.lead(1)
		r.settle(deposed)
		<-time.After(minAge * interval)
		r.fleet.boots = 0
		next := r.lead(2)
		_, err := deposed.reconcile(r.t.Context())
		require.ErrorIs(r.t, err, kvstore.ErrFenced)
		assert.Empty(r.t, r.repairs())

		_, err = next.reconcile(r.t.Context()) // and it dies between recording a repair and carrying it out
		require.NoError(r.t, err)
		assert.Zero(r.t, r.fleet.boots)
		r.settle(r.lead(3))
		require.Len(r.t, r.repairs(), 1, "of three appliances that are due")
		assert.EqualValues(r.t, 2, r.repairs()[0].Generation)
		assert.Equal(r.t, 1, r.fleet.boots)
	})
}

func TestRepairsBackOffAndChangeNodes(t *testing.T) {
	withRig(t, func(r *rig) {
		r.step("DeleteLoadBalancer LoadBalancerArn: $alb")
		l, began := r.lead(1), time.Now()
		var story []string
		for ; len(story) < 5 && time.Since(began) < time.Hour; <-time.After(time.Minute) {
			r.settle(l)
			for _, e := range r.repairs()[len(story):] {
				story = append(story, fmt.Sprint(int(e.At.Sub(began).Minutes()), " ", e.Action, " ", r.interfaces()[0].Attachment.Host))
			}
		}
		assert.Equal(r.t, []string{"5 restart n1", "6 replace n2", "11 replace n1", "16 replace n2", "24 replace n1"}, story)
		assert.Len(r.t, r.fleet.all, 1)
		r.step("DescribeLoadBalancers => Code:failed,Reason:r-1a: the appliance is failed")
	})
}

func TestAnApplianceThatIsStartingOrUnseenIsLeftAlone(t *testing.T) {
	now, silent := time.Now(), finding{failure: "silent", node: "n1"}
	a := appliance{State: active}
	a.observe(silent, now, interval)
	now = now.Add(failedFor * interval)
	assert.False(t, a.repairDue(finding{node: "n1"}, now, interval), "a new leader has not heard from it yet")
	require.True(t, a.repairDue(silent, now, interval))
	a.repair(silent, now)
	a.observe(silent, now.Add(provisionTime-1), interval)
	assert.Equal(t, provisioning, a.State)
	a.observe(silent, now.Add(provisionTime), interval)
	assert.Equal(t, failed, a.State)
}

func TestAYoungApplianceIsRepairedOnlyIfItsNodeIsLost(t *testing.T) {
	for _, lost := range []bool{false, true} {
		now, silent := time.Now(), finding{failure: "silent", node: "n1", lost: lost}
		a := appliance{State: active, Created: now}
		a.observe(silent, now, interval)
		assert.False(t, a.repairDue(silent, now.Add(failedFor*interval-1), interval))
		assert.Equal(t, lost, a.repairDue(silent, now.Add(failedFor*interval), interval))
	}
}

func TestNothingIsLeftOfAnAccountOrOfACallThatDied(t *testing.T) {
	withRig(t, func(r *rig) {
		_, err := r.deps.Networks.Provide(r.t.Context(), account, ec2api.InterfaceSpec{Subnet: r.vars["c"], Requester: requester})
		require.NoError(r.t, err)
		l := r.lead(1)
		r.settle(l)
		assert.Len(r.t, r.interfaces(), 4, "the call may still be under way")
		<-time.After(orphanAge)
		r.settle(l)
		assert.Len(r.t, r.interfaces(), 3)

		r.step(`ModifyLoadBalancerAttributes LoadBalancerArn: $alb, Attributes: [{Key: %s, Value: "true"}]`, deletionProtection)
		_, err = r.removeAccount(r.t.Context(), account)
		require.NoError(r.t, err)
		r.settle(l)
		assert.Empty(r.t, r.interfaces())
		assert.Empty(r.t, r.fleet.all)
		assert.Zero(r.t, r.view().Size())
	})
}
