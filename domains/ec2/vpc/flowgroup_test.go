package vpc

import (
	"bytes"
	"compress/gzip"
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/awstest"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// flowRole is a role and the log group that it writes to.
type flowRole struct {
	untrusted, denied error
	streams           map[string][]logsapi.Event
}

func (r *flowRole) permit(aws.Identity) (aws.Permit, error) {
	return func(context.Context, aws.Permission, aws.ResourcePolicy) error { return r.denied }, r.untrusted
}

func (r *flowRole) Write(_ context.Context, b logsapi.Batch) error {
	r.streams[b.Group+" "+b.Stream] = append(r.streams[b.Group+" "+b.Stream], b.Events...)
	return nil
}

func TestFlowLogsToLogGroup_RequireRole(t *testing.T) {
	_, _, js := testkit.StartTestJetStream(t)
	s := node(t, js)
	ctx := t.Context()
	me := call(alice)
	in := &api.CreateFlowLogsRequest{
		ResourceType:   new("VPC"),
		ResourceIds:    []string{*createVPC(t, s, alice, "10.0.0.0/16").VpcId},
		TrafficType:    new("REJECT"),
		LogDestination: new(logsapi.GroupARN(me.Region, alice, "flows:*")),
	}
	_, err := s.CreateFlowLogs(ctx, me, in)
	requireCode(t, "InvalidParameter", err)
	in.DeliverLogsPermissionArn = new("arn:aws:iam::" + alice + ":role/flows")
	assert.Equal(t, *in.DeliverLogsPermissionArn, flowLogPasses(me, in)[0].ARN)
	id := must[api.CreateFlowLogsResult](t)(s.CreateFlowLogs(ctx, me, in)).FlowLogIds[0]

	var file bytes.Buffer
	zipper := gzip.NewWriter(&file)
	_, err = zipper.Write([]byte("header\neni-1 a b\neni-2 c d\n"))
	require.NoError(t, err)
	require.NoError(t, zipper.Close())
	streams := map[string][]logsapi.Event{}
	for _, role := range []*flowRole{{untrusted: stsapi.ErrNotTrusted}, {denied: aws.Errorf("AccessDenied", "no")},
		{}} {
		role.streams = streams
		s.deps.Calls = &awstest.Invoker{Permits: role.permit}
		s.deps.Logs = role
		err := s.DeliverFlows(ctx, ec2api.FlowFile{Account: alice, Log: id, End: 61, Gzip: file.Bytes()})
		log := must[api.DescribeFlowLogsResult](t)(s.DescribeFlowLogs(ctx, me,
			&api.DescribeFlowLogsRequest{})).FlowLogs[0]
		assert.Equal(t, err != nil, assert.ObjectsAreEqual(new("Access error"), log.DeliverLogsErrorMessage))
	}
	assert.Equal(t, map[string][]logsapi.Event{
		"flows eni-1-reject": {{Time: 1000, Message: "a b"}},
		"flows eni-2-reject": {{Time: 1000, Message: "c d"}},
	}, streams)
}
