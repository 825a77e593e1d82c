package vpc

import (
	"context"
	"io"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/s3/s3api"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestGatewayEndpointOwnsItsRoutes(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	s := node(t, js)
	ctx := t.Context()
	me := call(alice)
	s.deps.Services = []string{"s3"}
	vpc := createVPC(t, s, alice, "10.0.0.0/16").VpcId
	table := func(vpc *string) string {
		out := must[api.CreateRouteTableResult](t)(s.CreateRouteTable(ctx, me,
			&api.CreateRouteTableRequest{VpcId: vpc}))
		return *out.RouteTable.RouteTableId
	}
	create := func(tables ...string) (*api.CreateVpcEndpointResult, error) {
		return s.CreateVpcEndpoint(ctx, me,
			&api.CreateVpcEndpointRequest{
				VpcId:         vpc,
				ServiceName:   new("com.amazonaws.eu-central-1.s3"),
				RouteTableIds: tables,
			})
	}
	routes := func(id string) []api.Route {
		in := &api.DescribeRouteTablesRequest{RouteTableIds: []string{id}}
		return must[api.DescribeRouteTablesResult](t)(s.DescribeRouteTables(ctx, me, in)).RouteTables[0].Routes[1:]
	}
	first, second := table(vpc), table(vpc)
	endpoint := must[api.CreateVpcEndpointResult](t)(create(first, first)).VpcEndpoint
	assert.Equal(t, []string{first}, endpoint.RouteTableIds)
	list := must[api.DescribePrefixListsResult](t)(s.DescribePrefixLists(ctx, me,
		&api.DescribePrefixListsRequest{})).PrefixLists[0]
	assert.Equal(t, endpoint.ServiceName, list.PrefixListName)
	want := []api.Route{{
		DestinationPrefixListId: list.PrefixListId,
		GatewayId:               endpoint.VpcEndpointId,
		Origin:                  new("CreateRoute"),
		State:                   new("active"),
	}}
	assert.Equal(t, want, routes(first))

	_, err := create(second, first)
	requireCode(t, "RouteAlreadyExists", err)
	_, err = create(table(createVPC(t, s, alice, "10.1.0.0/16").VpcId))
	requireCode(t, "InvalidRouteTableId.NotFound", err)
	_, err = s.DeleteRoute(ctx, me,
		&api.DeleteRouteRequest{RouteTableId: &first, DestinationPrefixListId: list.PrefixListId})
	requireCode(t, "InvalidParameterValue", err)
	_, err = s.ModifyVpcEndpoint(ctx, me,
		&api.ModifyVpcEndpointRequest{VpcEndpointId: endpoint.VpcEndpointId, PrivateDnsEnabled: new(true)})
	requireCode(t, "InvalidParameter", err)

	must[api.ModifyVpcEndpointResult](t)(s.ModifyVpcEndpoint(ctx, me, &api.ModifyVpcEndpointRequest{
		VpcEndpointId:       endpoint.VpcEndpointId,
		AddRouteTableIds:    []string{second},
		RemoveRouteTableIds: []string{first},
	}))
	assert.Empty(t, routes(first))
	assert.Equal(t, want, routes(second))
	must[api.DeleteVpcEndpointsResult](t)(s.DeleteVpcEndpoints(ctx, me,
		&api.DeleteVpcEndpointsRequest{VpcEndpointIds: []string{*endpoint.VpcEndpointId}}))
	assert.Empty(t, routes(second))
}

type logBuckets struct {
	refusal error
	last    s3api.Delivery
}

func (b *logBuckets) CheckDelivery(context.Context, s3api.Delivery) error { return b.refusal }

func (b *logBuckets) Deliver(_ context.Context, d s3api.Delivery, _ io.Reader, _ int64) error {
	b.last = d
	return b.refusal
}

func TestFlowLogsToS3(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	s := node(t,
		js)
	ctx := t.Context()
	me := call(alice)
	buckets := &logBuckets{refusal: aws.Errorf("NoSuchBucket", "none")}
	s.deps.Buckets = buckets
	in := &api.CreateFlowLogsRequest{
		ResourceType:       new("VPC"),
		ResourceIds:        []string{*createVPC(t, s, alice, "10.0.0.0/16").VpcId},
		TrafficType:        new("ALL"),
		LogDestinationType: new("s3"),
		LogDestination:     new("s3://logs"),
	}
	_, err := s.CreateFlowLogs(ctx, me, in)
	requireCode(t, "InvalidParameter", err)
	in.LogDestination = new("arn:aws:s3:::logs")
	create := func() *api.CreateFlowLogsResult {
		return must[api.CreateFlowLogsResult](t)(s.CreateFlowLogs(ctx, me, in))
	}
	assert.Equal(t, "LogDestination: logs does not exist", *create().Unsuccessful[0].Error.Message)
	assert.Equal(t, []aws.Permission{{Action: "s3:PutObject", Resource: "arn:aws:s3:::logs/AWSLogs/" + alice + "/*"}},
		FlowLogNeeds(me, in))

	buckets.refusal = nil
	file := ec2api.FlowFile{Account: alice, End: 1_800_000_000}
	deliversTo := func(folder string) {
		file.Log = create().FlowLogIds[0]
		require.NoError(t, s.DeliverFlows(ctx, file))
		assert.Equal(t, folder+alice+"_vpcflowlogs_eu-central-1_"+file.Log+"_20270115T0800Z_e3b0c442.log.gz",
			buckets.last.Key)
	}
	deliversTo("AWSLogs/" + alice + "/vpcflowlogs/eu-central-1/2027/01/15/")
	in.LogDestination = new("arn:aws:s3:::logs/vpc/")
	in.DestinationOptions = &api.DestinationOptionsRequest{
		HiveCompatiblePartitions: new(true),
		PerHourPartition:         new(true),
	}
	deliversTo("vpc/AWSLogs/aws-account-id=" + alice +
		"/aws-service=vpcflowlogs/aws-region=eu-central-1/year=2027/month=01/day=15/hour=08/")

	for _, buckets.refusal = range []error{aws.Errorf("AccessDenied", "no"), nil} {
		require.ErrorIs(t, s.DeliverFlows(ctx, file), buckets.refusal)
		out := must[api.DescribeFlowLogsResult](t)(s.DescribeFlowLogs(ctx, me,
			&api.DescribeFlowLogsRequest{FlowLogIds: []string{file.Log}}))
		assert.Equal(t, buckets.refusal != nil,
			resource.Value(out.FlowLogs[0].DeliverLogsErrorMessage) == "Access error")
	}
}
