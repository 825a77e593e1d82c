package addons

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/acm/acmapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/elbv2"
	"github.com/mulgadc/spinifex/foundation/aws"
	ec2types "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	api "github.com/mulgadc/spinifex/foundation/aws/api/elbv2"
	"github.com/mulgadc/spinifex/foundation/aws/awstest"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// rig is a running Controller with the real EC2 and ELB, in virtual time. Its cluster has a node at 172.31.0.4, whose
// pods have the next two addresses.
type rig struct {
	*Controller
	t      *testing.T
	server *apiServer
	call   *aws.Call
	ec2    *ec2.Service
	elb    *elbv2.Service
	want   Wanted
	stop   func()
	// writes counts the calls to EC2 and ELB, and full refuses those that take of a quota.
	writes atomic.Int32
	full   atomic.Bool
}

type anyCertificate struct{ acmapi.Certificates }

func (anyCertificate) KeyPair(context.Context, string, string) (acmapi.KeyPair, error) {
	return acmapi.KeyPair{}, nil
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func withRig(t *testing.T, test func(*testing.T, *rig)) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		ctx, log, sealer := t.Context(), slog.New(slog.DiscardHandler), must(seal.New(bytes.Repeat([]byte{1}, seal.KeySize), "key"))
		r := &rig{t: t, call: &aws.Call{Account: "000000000001", Region: "r-1"}, want: Wanted{Addons: []string{Balancers}}}
		r.ec2 = ec2.New(ec2.Deps{Bucket: kvstore.Open(js, ec2api.Bucket), Sealer: sealer, Region: "r-1", BaseDomain: "test",
			Zones: []string{"a", "b"}, PublicPool: []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24")}})
		calls := &awstest.Invoker{Region: "r-1", Admit: r.admit}
		r.elb = elbv2.New(elbv2.Deps{
			Host: domainapi.Host{Bucket: func(name string) *kvstore.Bucket { return kvstore.Open(js, name) }, Sealer: sealer,
				Region: "r-1", BaseDomain: "test", Log: log, Calls: calls},
			Networks: r.ec2, NetworksCan: func(netdriver.Capability) bool { return true },
			Certificates: anyCertificate{},
		})
		calls.Operations = slices.Concat(r.ec2.Domain().Operations, r.elb.Domain().Operations)
		var running sync.WaitGroup
		running.Go(func() { _ = r.ec2.Run(ctx) })
		running.Go(func() { _ = r.elb.Domain().Loops[0].Run(ctx) })
		t.Cleanup(running.Wait)
		must(r.ec2.CreateDefaultVpc(ctx, r.call, &ec2types.CreateDefaultVpcRequest{}))
		subnet := records.First(r.vpcs(), func(s *ec2api.Subnet) bool { return s.Zone == "r-1a" })
		for _, address := range []string{"172.31.0.4", "172.31.0.5", "172.31.0.6"} {
			r.want.Interfaces = append(r.want.Interfaces, must(r.ec2.Provide(ctx, r.call.Account,
				ec2api.InterfaceSpec{Subnet: subnet.ID, Requester: "eks", Instance: address, Address: address})).ID)
		}

		var client *kube.Client
		r.server, client = startAPIServer(t)
		cluster := Cluster{r.call.Account, "r-1", "c1", "shop", subnet.VPC, "ca", "172.20.0.10"}
		r.Controller = New(Deps{Stacks: r.elb, Networks: r.ec2, Calls: calls, Log: log}, cluster, client)
		require.NoError(t, r.Set(ctx, r.want))
		leading, stop := context.WithCancel(ctx)
		r.stop = stop
		running.Go(func() { _ = r.Run(leading) })
		r.put("nodes/one", `{"status":{"addresses":[{"type":"InternalIP","address":"172.31.0.4"}]}}`)
		test(t, r)
	})
}

func (r *rig) admit(uses []aws.Use) error {
	r.writes.Add(1)
	ofBalancers := func(use aws.Use) bool { return !strings.HasPrefix(use.Dimension, "ec2.") }
	if r.full.Load() && slices.ContainsFunc(uses, ofBalancers) {
		return aws.Errorf("TooManyLoadBalancers", "quota")
	}
	return nil
}

func (r *rig) vpcs() *records.Snapshot { return must(r.ec2.Resources(r.t.Context(), r.call.Account)) }

const inShop = "/api/v1/namespaces/shop/"

// wait lets virtual time pass.
func (r *rig) wait(d time.Duration) { <-time.After(d) }

// put merges JSON into an object such as "services/web", and lets the controller act.
func (r *rig) put(object, patch string) {
	require.True(r.t, json.Valid([]byte(patch)), patch)
	require.NoError(r.t, r.client.Apply(r.t.Context(), inShop+object, []byte(patch), nil))
	r.wait(time.Second)
}

// annotate takes "name=value" to set one and "name" to remove it.
func (r *rig) annotate(object string, pairs ...string) {
	prefix, all := ingressPrefix, kube.Map{}
	if strings.HasPrefix(object, "services/") {
		prefix = servicePrefix
	}
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		all[prefix+name] = resource.Optional(value)
	}
	r.put(object, string(must(json.Marshal(kube.Map{"metadata": kube.Map{"annotations": all}}))))
}

func (r *rig) delete(object string) {
	require.NoError(r.t, r.client.Delete(r.t.Context(), inShop+object))
	r.wait(time.Second)
}

func (r *rig) exists(object string) bool {
	return r.client.Get(r.t.Context(), inShop+object, nil) == nil
}

func (r *rig) hostname(object string) string {
	var o struct{ Status kube.BalancerStatus }
	require.NoError(r.t, r.client.Get(r.t.Context(), inShop+object, &o))
	return o.Status.Hostname()
}

func (r *rig) lastEvent() string {
	type event struct {
		Metadata kube.Meta
		Message  string
	}
	all := append(must(kube.List[event](r.t.Context(), r.client, inShop+"events")), event{})
	return slices.MaxFunc(all, func(a, b event) int { return cmp.Compare(a.Metadata.Name, b.Metadata.Name) }).Message
}

func (r *rig) balancers() []api.LoadBalancer {
	return must(r.elb.DescribeLoadBalancers(r.t.Context(), r.call, &api.DescribeLoadBalancersInput{})).LoadBalancers
}

func (r *rig) targetGroups() []api.TargetGroup {
	return must(r.elb.DescribeTargetGroups(r.t.Context(), r.call, &api.DescribeTargetGroupsInput{})).TargetGroups
}

// routes describes all rules as ELB's API shows them: listener, conditions, and targets or status.
func (r *rig) routes() (all []string) {
	ctx := r.t.Context()
	for _, b := range r.balancers() {
		for _, l := range must(r.elb.DescribeListeners(ctx, r.call, &api.DescribeListenersInput{LoadBalancerArn: b.LoadBalancerArn})).Listeners {
			for _, rule := range must(r.elb.DescribeRules(ctx, r.call, &api.DescribeRulesInput{ListenerArn: l.ListenerArn})).Rules {
				words := []string{fmt.Sprint(*l.Protocol, ":", *l.Port)}
				for _, c := range rule.Conditions {
					words = append(words, c.Values...)
				}
				all = append(all, strings.Join(append(words, r.destinations(rule.Actions[0])...), " "))
			}
		}
	}
	return all
}

func (r *rig) destinations(a api.Action) (all []string) {
	if a.ForwardConfig == nil {
		return []string{*cmp.Or(resource.Value(a.RedirectConfig).StatusCode, resource.Value(a.FixedResponseConfig).StatusCode)}
	}
	for _, g := range a.ForwardConfig.TargetGroups {
		for target, health := range must(r.elb.TargetGroup(r.t.Context(), r.call.Account, *g.TargetGroupArn)).Targets {
			if health.State != "draining" {
				all = append(all, fmt.Sprint(target.ID, ":", target.Port))
			}
		}
	}
	slices.Sort(all)
	return all
}

// admitted lists the inbound rules that the controller has made.
func (r *rig) admitted() (all []string) {
	for g := range records.Each[ec2api.SecurityGroup](r.vpcs()) {
		for _, rule := range g.Rules {
			if rule.FromPort != nil {
				all = append(all, fmt.Sprint(rule.Protocol, ":", *rule.FromPort, " ", rule.CIDR))
			} else if rule.Group != "" && rule.Group != g.ID {
				all = append(all, "nodes")
			}
		}
	}
	return all
}

func (r *rig) requireNothingLeft() {
	require.Empty(r.t, r.balancers())
	require.Empty(r.t, r.targetGroups())
	require.Empty(r.t, r.admitted())
	require.Equal(r.t, 1, r.vpcs().Len(ec2api.KindSecurityGroup))
}
