package cloudmap

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ecs/ecsapi"
	"github.com/mulgadc/spinifex/domains/route53"
	"github.com/mulgadc/spinifex/foundation/aws"
	route53types "github.com/mulgadc/spinifex/foundation/aws/api/route53"
	api "github.com/mulgadc/spinifex/foundation/aws/api/servicediscovery"
	"github.com/mulgadc/spinifex/foundation/aws/awstest"
	"github.com/mulgadc/spinifex/foundation/lifecycle/election"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// noTasks is an ECS without services.
type noTasks struct{ ecsapi.Services }

func (noTasks) ActiveServices(context.Context, string) ([]ecsapi.Service, error) { return nil, nil }

func (noTasks) Watch(ctx context.Context, _ func()) error {
	<-ctx.Done()
	return ctx.Err()
}

// createRegistry creates the service web.shop.local, and returns its ID and its namespace's hosted zone.
func createRegistry(t *testing.T, s *Service, call *aws.Call) (service, zone *string) {
	_, err := s.CreatePrivateDnsNamespace(t.Context(), call,
		&api.CreatePrivateDnsNamespaceRequest{Name: new("shop.local"), Vpc: new("vpc-0123456789abcdef0")})
	require.NoError(t, err)
	<-time.After(15 * time.Second)
	n := records.First(s.records.Snapshot(call.Account), func(*namespace) bool { return true })
	require.NotNil(t, n)
	require.NotEmpty(t, n.Zone)
	created, err := s.CreateService(t.Context(), call, &api.CreateServiceRequest{
		Name: new("web"), NamespaceId: &n.ID,
		DnsConfig: &api.DnsConfig{DnsRecords: []api.DnsRecord{{Type: new("A"), TTL: new(int64(10))}}},
	})
	require.NoError(t, err)
	<-time.After(time.Second)
	return created.Service.Id, &n.Zone
}

// The successor finds the zone as it should be, so it never writes to Route 53.
func TestLateCall_PublishesNoOldRecord(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		ctx := t.Context()
		call := &aws.Call{Account: "111111111111", Region: "r-1"}
		calls := &awstest.Invoker{}
		open := func(name string) *kvstore.Bucket { return kvstore.Open(js, name) }
		zones := route53.New(route53.Deps{
			Bucket: open(route53.Bucket), Servers: open("servers"), NameServers: []string{"ns1.cloud.test."},
			Region: "r-1", HasVPC: func(context.Context, string, string) (bool, error) { return true, nil },
		})
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		startDaemon := func(name string) *Service {
			lease := election.NewLeaderLease(kvstore.OpenSyncBucket(js), LeaseKey, name)
			host := domainapi.Host{Bucket: open, Calls: calls, Region: "r-1", Log: slog.New(slog.DiscardHandler)}
			s := New(Deps{Host: host, Lease: lease, Services: noTasks{}, Zones: zones})
			running.Go(func() { _ = s.records.Run(ctx) })
			running.Go(func() { _ = s.publish(ctx) })
			return s
		}
		first := startDaemon("n1/daemon")
		service, zone := createRegistry(t, first, call)

		late := calls.PauseAt(t, "ChangeResourceRecordSets")
		_, err := first.RegisterInstance(ctx, call, &api.RegisterInstanceRequest{
			ServiceId: service, InstanceId: new("a"), Attributes: map[string]string{"AWS_INSTANCE_IPV4": "10.0.0.1"},
		})
		require.NoError(t, err)
		assert.Equal(t, "servicediscovery.amazonaws.com", late.Await().Service)

		_, err = first.DeregisterInstance(ctx, call,
			&api.DeregisterInstanceRequest{ServiceId: service, InstanceId: new("a")})
		require.NoError(t, err)
		require.NoError(t, kvstore.OpenSyncBucket(js).Delete(ctx, LeaseKey))
		startDaemon("n2/daemon")
		<-time.After(30 * time.Second)

		assert.ErrorIs(t, late.Resume(), kvstore.ErrFenced)
		sets, err := zones.ListResourceRecordSets(ctx, call,
			&route53types.ListResourceRecordSetsRequest{HostedZoneId: zone})
		require.NoError(t, err)
		assert.Len(t, sets.ResourceRecordSets, 2, "only SOA and NS")
	})
}
