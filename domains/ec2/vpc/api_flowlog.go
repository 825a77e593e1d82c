package vpc

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

// mostFlowLogs is how many flow logs a VPC, subnet or interface may have.
const mostFlowLogs = 2

func (v *View) flowLog(r *ec2api.FlowLog) api.FlowLog {
	out := api.FlowLog{
		CreationTime: new(r.Created), DeliverLogsPermissionArn: core.OptionalString(r.Role), DeliverLogsStatus: new("SUCCESS"),
		FlowLogId: new(r.ID), FlowLogStatus: new("ACTIVE"), LogDestination: new(r.Destination),
		LogDestinationType: new(r.DestinationType), LogFormat: new(r.Format), LogGroupName: new(r.Group()),
		MaxAggregationInterval: new(r.Interval),
		ResourceId:             new(r.Resource), Tags: core.APITags(r.Tags), TrafficType: new(r.Traffic),
	}
	if r.DestinationType == ec2api.FlowLogToS3 {
		out.LogGroupName, out.DestinationOptions = nil, &api.DestinationOptionsResponse{
			FileFormat: new(api.DestinationFileFormatPlainText), HiveCompatiblePartitions: new(r.Hive),
			PerHourPartition: new(r.Hourly),
		}
	}
	if r.Refused {
		out.DeliverLogsStatus, out.DeliverLogsErrorMessage = new("FAILED"), new("Access error")
	} else if why := v.s.idle(); why != nil {
		out.DeliverLogsStatus, out.DeliverLogsErrorMessage = new("FAILED"), why
	}
	return out
}

// DescribeFlowLogs answers the account's flow logs.
func (s *Service) DescribeFlowLogs(ctx context.Context, call *aws.Call,
	in *api.DescribeFlowLogsRequest) (*api.DescribeFlowLogsResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	type flows = api.FlowLog
	l := resource.Listing[flows]{
		Operation: api.OpDescribeFlowLogs, Param: "flowLogIds",
		ID:      func(f *flows) string { return *f.FlowLogId },
		Missing: core.Kinds().OfRecord(ec2api.KindFlowLog).Missing,
		Tags:    func(f *flows) []resource.Tag { return core.TagsOf(f.Tags) },
		Members: "deliver-log-status=DeliverLogsStatus log-destination-type=LogDestinationType flow-log-id=FlowLogId " +
			"log-group-name=LogGroupName resource-id=ResourceId traffic-type=TrafficType",
	}
	query := core.Query{IDs: in.FlowLogIds, Filters: in.Filter, MaxResults: in.MaxResults, NextToken: in.NextToken}
	page, next, err := core.List(s.deps.Sealer, call, l, query, core.Collect(v.Snapshot, v.flowLog))
	return &api.DescribeFlowLogsResult{FlowLogs: page, NextToken: next}, err
}

// isRole reports whether a text is the ARN of a role of an account.
func isRole(arn, account string) bool {
	a, err := aws.ParseARN(arn)
	return err == nil && a.Service == "iam" && a.Account == account && strings.HasPrefix(a.Resource, "role/")
}

// CreateFlowLogs has the flows of VPCs, subnets or interfaces written down, each by a log of its own.
func (s *Service) CreateFlowLogs(ctx context.Context, call *aws.Call,
	in *api.CreateFlowLogsRequest) (*api.CreateFlowLogsResult, error) {
	if err := s.RequireCapability(netdriver.CapFlowLogs); err != nil {
		return nil, err
	}
	tags, err := core.TagsFor(api.ResourceTypeVpcFlowLog, in.TagSpecifications)
	if err != nil {
		return nil, err
	}
	kinds := map[string]string{
		api.FlowLogsResourceTypeVPC: ec2api.KindVPC, api.FlowLogsResourceTypeSubnet: ec2api.KindSubnet,
		api.FlowLogsResourceTypeNetworkInterface: ec2api.KindInterface,
	}
	log := ec2api.FlowLog{Traffic: resource.Value(in.TrafficType), Role: resource.Value(in.DeliverLogsPermissionArn),
		DestinationType: api.LogDestinationTypeCloudWatchLogs, Format: resource.Value(in.LogFormat), Interval: 600}
	kind := kinds[resource.Value(in.ResourceType)]
	if in.MaxAggregationInterval != nil {
		log.Interval = *in.MaxAggregationInterval
	}
	if log.Format == "" {
		log.Format = ec2api.DefaultFlowFormat
	}
	switch _, _, faulty := ec2api.FlowFields(log.Format); {
	case kind == "":
		return nil, core.Unsupported("resourceType", "it must be VPC, Subnet or NetworkInterface")
	case !slices.Contains(api.TrafficTypeValues(), log.Traffic):
		return nil, aws.Errorf("InvalidParameter",
			"Value (%s) for parameter trafficType is invalid. Valid values: ACCEPT, REJECT, ALL.",
			resource.Clip(log.Traffic))
	case log.Interval != 60 && log.Interval != 600:
		return nil, aws.Errorf("InvalidParameter",
			"Value (%d) for parameter maxAggregationInterval is invalid. Valid values: 60, 600.", log.Interval)
	case faulty != nil:
		return nil, aws.Errorf("InvalidParameter", "Value (%s) for parameter logFormat is invalid: %s.",
			resource.Clip(log.Format), faulty)
	case log.Role != "" && !isRole(log.Role, call.Account):
		return nil, aws.Errorf("InvalidParameter",
			"Value (%s) for parameter deliverLogsPermissionArn is invalid: it is not a role in this account.",
			resource.Clip(log.Role))
	case len(in.ResourceIds) == 0 || len(in.ResourceIds) > 25:
		return nil, aws.Errorf("InvalidParameter", "A request must specify 1 to 25 resources.")
	}
	refusal, err := s.checkFlowDestination(ctx, call, in, &log)
	if err != nil {
		return nil, err
	}
	return update(ctx, s, call, func(c *Change) (*api.CreateFlowLogsResult, error) {
		out := &api.CreateFlowLogsResult{
			ClientToken: cmp.Or(in.ClientToken, new(resource.NewUUID())),
			FlowLogIds:  []string{}, Unsuccessful: []api.UnsuccessfulItem{},
		}
		for _, id := range in.ResourceIds {
			one := log
			one.Head, one.Resource = c.NewHead(ec2api.KindFlowLog, tags), id
			token := in.ClientToken
			if token != nil {
				token = new(*token + " " + id)
			}
			made, err := resource.Once(c.Tx, c.Call, "ec2 "+api.OpCreateFlowLogs, token, in, &one)
			if err != nil {
				return nil, err
			}
			if made == nil {
				if fault := cmp.Or(c.checkFlowLog(kind, &one), refusal); fault != nil {
					out.Unsuccessful = append(out.Unsuccessful, unsuccessful(id, fault))
					continue
				}
				c.Put(&one)
			}
			out.FlowLogIds = append(out.FlowLogIds, one.ID)
		}
		return out, nil
	})
}

// checkFlowLog wants a resource that there is and has no such log yet.
func (c *Change) checkFlowLog(kind string, log *ec2api.FlowLog) *aws.Error {
	if of, _ := core.Kinds().OfID(log.Resource); of.Record != kind || c.Records.Get(kind, log.Resource) == nil {
		return core.NotFound(kind, log.Resource)
	}
	n := 0
	for o := range records.Each[ec2api.FlowLog](c.Records) {
		if o.Resource != log.Resource {
			continue
		}
		if n++; o.Traffic == log.Traffic && o.Format == log.Format && o.Destination == log.Destination {
			return aws.Errorf("FlowLogAlreadyExists",
				"Error. There is an existing Flow Log with the same configuration and log destination.")
		}
	}
	if n >= mostFlowLogs {
		return aws.Errorf("FlowLogsLimitExceeded",
			"The maximum number of flow logs has been reached: the limit for '%s' is %d.", log.Resource, mostFlowLogs)
	}
	return nil
}

// unsuccessful says why one resource of several was not dealt with.
func unsuccessful(id string, fault *aws.Error) api.UnsuccessfulItem {
	return api.UnsuccessfulItem{ResourceId: new(id),
		Error: &api.UnsuccessfulItemError{Code: new(fault.Code), Message: new(fault.Message)}}
}

// deleteEach deletes resources, of which each has some records at most. What is wrong with one keeps no other.
func (s *Service) deleteEach(ctx context.Context, call *aws.Call, ids []string, size int,
	remove func(*Change, string) *aws.Error) ([]api.UnsuccessfulItem, error) {
	if len(ids) > core.MaxIDsPerCall {
		return nil, aws.Errorf("InvalidParameterValue", "A request can delete at most %d resources.", core.MaxIDsPerCall)
	}
	failed := []api.UnsuccessfulItem{}
	for some := range slices.Chunk(ids, core.BatchSize/size) {
		step, err := update(ctx, s, call, func(c *Change) (*[]api.UnsuccessfulItem, error) {
			var out []api.UnsuccessfulItem
			for _, id := range some {
				if fault := remove(c, id); fault != nil {
					out = append(out, unsuccessful(id, fault))
				}
			}
			return &out, nil
		})
		if err != nil {
			return nil, err
		}
		failed = append(failed, *step...)
	}
	return failed, nil
}

// DeleteFlowLogs ends flow logs. What the hosts have of them goes too; what was delivered stays.
func (s *Service) DeleteFlowLogs(ctx context.Context, call *aws.Call,
	in *api.DeleteFlowLogsRequest) (*api.DeleteFlowLogsResult, error) {
	failed, err := s.deleteEach(ctx, call, in.FlowLogIds, 1, func(c *Change, id string) *aws.Error {
		log := records.Find[ec2api.FlowLog](c.Records, id)
		if log == nil {
			return core.NotFound(ec2api.KindFlowLog, id)
		}
		c.Delete(log)
		return nil
	})
	return &api.DeleteFlowLogsResult{Unsuccessful: failed}, err
}
