package vpc

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	flowLogsPrincipal = "vpc-flow-logs.amazonaws.com"
	// maxFlowText is well above the uncompressed size of a host's file.
	maxFlowText = 4 << 20
)

// flowGroup returns the ARN of the log group that a request names.
func flowGroup(call *aws.Call, in *api.CreateFlowLogsRequest) (string, error) {
	prefix := logsapi.GroupARN(call.Region, call.Account, "")
	name, own := strings.CutPrefix(strings.TrimSuffix(resource.Value(in.LogDestination), ":*"), prefix)
	if in.LogGroupName != nil {
		name, own = *in.LogGroupName, true
	}
	switch typ := resource.Value(in.LogDestinationType); {
	case typ != "" && typ != api.LogDestinationTypeCloudWatchLogs:
		return "", core.Unsupported("logDestinationType", "this cloud does not support "+resource.Clip(typ)+
			"; use s3 or cloud-watch-logs")
	case in.DestinationOptions != nil:
		return "", aws.Errorf("InvalidParameter", "DestinationOptions are only supported for the destination type s3.")
	case in.LogGroupName != nil && in.LogDestination != nil:
		return "", aws.Errorf("InvalidParameter", "Please only provide LogGroupName or only provide LogDestination.")
	case !own || logsapi.CheckGroup(name) != nil:
		return "", aws.Errorf("InvalidParameter",
			"Provide a valid LogGroupName, or a LogDestination of the form %sNAME.", prefix)
	case name != ec2api.FlowLogGroup && resource.Value(in.DeliverLogsPermissionArn) == "":
		return "", aws.Errorf("InvalidParameter",
			"DeliverLogsPermissionArn can't be empty if LogDestinationType is cloud-watch-logs.")
	}
	return prefix + name, nil
}

func flowLogPasses(call *aws.Call, in *api.CreateFlowLogsRequest) []aws.PassedRole {
	arn, err := flowGroup(call, in)
	if err != nil || arn == logsapi.GroupARN(call.Region, call.Account, ec2api.FlowLogGroup) {
		return nil // no role will be used
	}
	return []aws.PassedRole{{
		ARN:      *in.DeliverLogsPermissionArn,
		Service:  flowLogsPrincipal,
		Resource: core.ARN(call, api.ResourceTypeVpcFlowLog, "*"),
	}}
}

// writeFlows writes a file to its log group, one stream for each interface, with the permissions of the flow log's
// role.
func (s *Service) writeFlows(ctx context.Context, call *aws.Call, log *ec2api.FlowLog, file ec2api.FlowFile) error {
	byInterface, err := flowEvents(file)
	if err != nil {
		return err
	}
	permit, err := aws.NewClient(s.deps.Calls, aws.Identity{
		Service:     flowLogsPrincipal,
		SourceARN:   core.ARN(call, api.ResourceTypeVpcFlowLog, log.ID),
		Role:        log.Role,
		SessionName: "vpc-flow-logging+" + log.Account,
	}).Permit(ctx)
	if errors.Is(err, stsapi.ErrNotTrusted) {
		return aws.Errorf("AccessDenied", "The role %s does not trust %s.", log.Role, flowLogsPrincipal)
	}
	if err != nil {
		return err
	}
	may := func(action, stream string) error {
		arn := logsapi.StreamARN(call.Region, log.Account, log.Group(), stream)
		return permit(ctx, aws.Permission{Action: action, Resource: arn}, aws.ResourcePolicy{})
	}
	batch := logsapi.Batch{
		ID: fmt.Sprintf("%x", sha256.Sum256(file.Gzip)),
		Target: logsapi.Target{
			Account:     log.Account,
			Group:       log.Group(),
			CreateGroup: may("logs:CreateLogGroup", "") == nil,
		},
		KeptAtQuota: true,
	}
	for id, events := range byInterface {
		batch.Stream, batch.Events = id+"-"+strings.ToLower(log.Traffic), events
		if err := may("logs:CreateLogStream", batch.Stream); err != nil {
			return err
		}
		if err := may("logs:PutLogEvents", batch.Stream); err != nil {
			return err
		}
		if err := s.deps.Logs.Write(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

// flowEvents returns the records of a file by interface. As in AWS, their time is the start of their interval.
func flowEvents(file ec2api.FlowFile) (map[string][]logsapi.Event, error) {
	text, err := gzip.NewReader(bytes.NewReader(file.Gzip))
	if err != nil {
		return nil, err
	}
	events := map[string][]logsapi.Event{}
	lines := bufio.NewScanner(io.LimitReader(text, maxFlowText))
	lines.Scan() // the header
	for lines.Scan() {
		id, record, _ := strings.Cut(lines.Text(), " ")
		events[id] = append(events[id], logsapi.Event{Time: (file.End - ec2api.FlowInterval) * 1000, Message: record})
	}
	return events, lines.Err()
}
