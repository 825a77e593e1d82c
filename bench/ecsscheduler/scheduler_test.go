//go:build linux

package ecsscheduler

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	ecsdomain "github.com/mulgadc/spinifex/domains/ecs"
	"github.com/mulgadc/spinifex/domains/ecs/ecsapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	"github.com/mulgadc/spinifex/foundation/aws/awstest"
	"github.com/mulgadc/spinifex/foundation/lifecycle/election"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var out = flag.String("out", "", "directory to keep the result in; empty keeps nothing")

// BenchmarkScheduler times whole passes of the elected scheduler on a real store, over services of ten tasks that it
// has started itself. The machines are simulated.
func BenchmarkScheduler(b *testing.B) {
	r := report.Report{Name: "ecs scheduler", Columns: report.TimesColumns(), Setup: []string{
		"one account, one embedded NATS server, 100 simulated nodes; the three rows are measured in turns",
	}}
	small := startScheduler(b, 100)
	begun := time.Now()
	large := startScheduler(b, 1000)
	r.Setup = append(r.Setup, fmt.Sprintf("from the first CreateService to 1,000 completed deployments: %.0f s", time.Since(begun).Seconds()))
	var smalls, larges, listings []time.Duration
	for range 9 {
		smalls, larges = append(smalls, small.timePass()), append(larges, large.timePass())
		begun := time.Now()
		for _, err := range large.bucket.List(b.Context(), "") {
			require.NoError(b, err)
		}
		listings = append(listings, time.Since(begun))
	}
	r.Rows = [][]string{
		report.TimesRow("pass over 100 services, 1,000 tasks", smalls, "itself", smalls),
		report.TimesRow("pass over 1,000 services, 10,000 tasks", larges, "a tenth of them", smalls),
		report.TimesRow("listing their records from the store", listings, "the pass", larges),
	}
	r.Time("pass over 1,000 tasks", report.Median(smalls))
	r.Time("pass over 10,000 tasks", report.Median(larges))
	r.Goals = []report.Goal{{
		What: "a pass over 10,000 tasks to one listing of them", Value: report.Ratio(report.Median(larges), report.Median(listings)), Limit: 1,
	}}
	require.NoError(b, r.Publish(*out))
}

// simulation is a fleet on which every task runs at once, and needs no interface.
type simulation struct {
	machinesapi.Machines
	ec2api.Networks
	bucket   *kvstore.Bucket
	machines sync.Map
	wake     func()
	woken    <-chan struct{}
	passes   chan time.Duration
}

func startScheduler(b *testing.B, services int) *simulation {
	_, _, js := testkit.StartTestJetStream(b)
	s := &simulation{bucket: kvstore.Open(js, ecsdomain.Bucket), passes: make(chan time.Duration)}
	s.wake, s.woken = reconciler.NewWake()
	lease := election.NewLeaderLease(kvstore.OpenSyncBucket(js), ecsdomain.SchedulerLeaseKey, "n1/daemon")
	service := ecsdomain.New(ecsdomain.Deps{Lease: lease, Machines: s, Networks: s, Host: domainapi.Host{
		Bucket: func(string) *kvstore.Bucket { return s.bucket }, Log: slog.New(slog.DiscardHandler),
		Calls: &awstest.Invoker{}, FormatEnabled: func(formats.Feature) bool { return true },
		Observe: func(_ string, err error, took time.Duration) {
			assert.NoError(b, err)
			select {
			case s.passes <- took:
			default:
			}
		},
	}})
	var loops sync.WaitGroup
	b.Cleanup(loops.Wait)
	ctx, call := b.Context(), &aws.Call{Account: "000000000001", Region: "us-east-1"}
	for _, loop := range service.Domain().Loops {
		loops.Go(func() { _ = loop.Run(ctx) })
	}
	ok := func(_ any, err error) { require.NoError(b, err) }
	ok(service.CreateCluster(ctx, call, &api.CreateClusterRequest{}))
	ok(service.RegisterTaskDefinition(ctx, call, &api.RegisterTaskDefinitionRequest{
		Family: new("app"), Memory: new("64"), ContainerDefinitions: []api.ContainerDefinition{{Name: new("app"), Image: new("app")}},
	}))
	for i := range services {
		ok(service.CreateService(ctx, call, &api.CreateServiceRequest{
			ServiceName: new(fmt.Sprint("s", i)), TaskDefinition: new("app"), DesiredCount: new(int32(10)),
		}))
	}
	testkit.Eventually(b, 10*time.Minute, func() (bool, string) {
		<-s.passes
		all, err := service.ActiveServices(ctx, "")
		done := slices.DeleteFunc(all, func(s ecsapi.Service) bool { return s.Deploying || len(s.Tasks) != 10 })
		return len(done) == services, fmt.Sprint(len(done), err)
	})
	return s
}

func (s *simulation) timePass() time.Duration {
	s.wake()
	return <-s.passes
}

func (s *simulation) Watch(ctx context.Context, changed func()) error {
	for {
		select {
		case <-s.woken:
			changed()
		case <-ctx.Done():
			return nil
		}
	}
}

func (s *simulation) Ensure(_ context.Context, account string, spec machinesapi.Spec) (*machinesapi.Machine, error) {
	m := &machinesapi.Machine{Account: account, Spec: spec, Node: spec.Placement.Node}
	m.State, m.Task = machinesapi.Running, &machinesapi.TaskStatus{
		Health: machinesapi.Healthy, Started: time.Now().UTC(),
		Containers: []machinesapi.ContainerStatus{{Name: "app", State: machinesapi.Running, RuntimeID: spec.Name}},
	}
	s.machines.Store(spec.Name, m)
	s.wake()
	return m, nil
}

func (s *simulation) List(context.Context, string) (all []*machinesapi.Machine, err error) {
	for _, m := range s.machines.Range {
		all = append(all, new(*m.(*machinesapi.Machine)))
	}
	return all, nil
}

func (s *simulation) Nodes(context.Context) (all []machinesapi.Node, err error) {
	room := machinesapi.Resources{MilliCPU: 64_000, Memory: 256 << 30}
	for i := range 100 {
		all = append(all, machinesapi.Node{
			Name: fmt.Sprint("n", i), Offer: machinesapi.Offer{Capacity: room, Largest: room, Tasks: &machinesapi.TaskOffer{}},
		})
	}
	return all, nil
}

func (*simulation) Provided(context.Context, string) ([]*ec2api.Interface, error) { return nil, nil }

func (*simulation) Resources(context.Context, string) (*records.Snapshot, error) {
	return &records.Snapshot{}, nil
}
