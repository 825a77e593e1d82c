package instance

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// A Spot Instance is an ordinary instance that is never interrupted. Its request is fulfilled immediately or rejected.

// minSpotPrice is the lowest maximum price that AWS accepts.
const minSpotPrice = 0.001

var spotPrice = regexp.MustCompile(`^[0-9]{0,9}(\.[0-9]{1,9})?$`)

func isSpot(in *api.RunInstancesRequest) bool {
	return resource.Value(resource.Value(in.InstanceMarketOptions).MarketType) == api.MarketTypeSpot
}

func spotOptions(in *api.RunInstancesRequest) api.SpotMarketOptions {
	return resource.Value(resource.Value(in.InstanceMarketOptions).SpotOptions)
}

func checkMarketOptions(in *api.RunInstancesRequest) error {
	options := spotOptions(in)
	if !isSpot(in) {
		if resource.Value(resource.Value(in.InstanceMarketOptions).MarketType) != "" {
			return core.Unsupported("InstanceMarketOptions.MarketType", "the only market type is spot")
		}
		if core.OnlyMembers("", &options, "") != nil {
			return core.MissingParameter("InstanceMarketOptions.MarketType")
		}
		return nil
	}
	price := resource.Value(options.MaxPrice)
	amount, _ := strconv.ParseFloat(price, 64)
	persistent := resource.Value(options.SpotInstanceType) == api.SpotInstanceTypePersistent
	interruption := resource.Value(options.InstanceInterruptionBehavior)
	switch {
	case resource.Value(options.BlockDurationMinutes) != 0:
		return core.Unsupported("BlockDurationMinutes", "AWS has withdrawn Spot blocks")
	case price != "" && (!spotPrice.MatchString(price) || amount < minSpotPrice):
		return core.InvalidValue("maxPrice", price, "It must be a decimal number of at least 0.001.")
	case !persistent && interruption != "" && interruption != api.InstanceInterruptionBehaviorTerminate:
		return core.InvalidCombination("The interruption behaviors stop and hibernate require a persistent request.")
	case options.ValidUntil != nil && !options.ValidUntil.After(time.Now()):
		return core.InvalidValue("validUntil", options.ValidUntil.Format(time.RFC3339), "It must be in the future.")
	}
	return nil
}

// putSpotRequest stores the request of a new Spot Instance.
func (c *change) putSpotRequest(l *launch, i *ec2api.Instance) {
	options := spotOptions(l.in)
	r := &ec2api.SpotRequest{
		Head:     c.NewHead(ec2api.KindSpotRequest, l.tags[api.ResourceTypeSpotInstancesRequest]),
		Instance: i.ID,
		Type:     cmp.Or(resource.Value(options.SpotInstanceType), api.SpotInstanceTypeOneTime),
		Interruption: cmp.Or(resource.Value(options.InstanceInterruptionBehavior),
			api.InstanceInterruptionBehaviorTerminate),
		MaxPrice:    resource.Value(options.MaxPrice),
		LaunchGroup: l.spotLaunchGroup,
		ValidUntil:  resource.Value(options.ValidUntil),
	}
	i.Options.SpotRequest = r.ID
	c.Put(r)
}

// checkStoppable rejects stopping the instance of a one-time request, as AWS does.
func checkStoppable(b *records.Snapshot, i *ec2api.Instance) error {
	r := records.Find[ec2api.SpotRequest](b, i.Options.SpotRequest)
	if r != nil && r.Type == api.SpotInstanceTypeOneTime {
		return aws.Errorf("UnsupportedOperation", "You can't stop the Spot Instance '%s' because it is associated "+
			"with a one-time Spot Instance request. Only the instances of persistent requests can be stopped.", i.ID)
	}
	return nil
}

// spotLaunch converts a Spot request to the equivalent RunInstances request.
func spotLaunch(in *api.RequestSpotInstancesRequest) (*api.RunInstancesRequest, error) {
	switch {
	case in.LaunchSpecification == nil:
		return nil, core.MissingParameter("LaunchSpecification")
	case resource.Value(in.LaunchSpecification.AddressingType) != "":
		return nil, core.Unsupported("LaunchSpecification.AddressingType", "AWS has deprecated it")
	case len(resource.Value(in.LaunchGroup)) > maxGroupName:
		return nil, core.InvalidValue("launchGroup", *in.LaunchGroup, "It cannot exceed 255 characters.")
	}
	if _, err := core.TagsFor(api.ResourceTypeSpotInstancesRequest, in.TagSpecifications); err != nil {
		return nil, err
	}
	count := cmp.Or(in.InstanceCount, new(int32(1)))
	run := &api.RunInstancesRequest{
		MinCount:          count,
		MaxCount:          count,
		ClientToken:       in.ClientToken,
		TagSpecifications: in.TagSpecifications,
		InstanceMarketOptions: &api.InstanceMarketOptionsRequest{
			MarketType: new(api.MarketTypeSpot),
			SpotOptions: &api.SpotMarketOptions{
				BlockDurationMinutes:         in.BlockDurationMinutes,
				InstanceInterruptionBehavior: in.InstanceInterruptionBehavior,
				MaxPrice:                     in.SpotPrice,
				SpotInstanceType:             in.Type,
				ValidUntil:                   in.ValidUntil,
			},
		},
	}
	return run, copyMembers(run, in.LaunchSpecification)
}

// RequestSpotInstances launches all the instances or none, with one request for each.
func (s *Service) RequestSpotInstances(ctx context.Context, call *aws.Call,
	in *api.RequestSpotInstancesRequest) (*api.RequestSpotInstancesResult, error) {
	run, err := spotLaunch(in)
	if err != nil {
		return nil, err
	}
	l, err := s.newLaunch(ctx, call, *run)
	if err != nil {
		return nil, err
	}
	l.fromSpotRequest = true
	l.spotLaunchGroup = resource.Value(in.LaunchGroup)
	launched, err := s.runLaunch(ctx, call, l)
	if err != nil {
		return nil, err
	}
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	out := &api.RequestSpotInstancesResult{}
	for _, i := range launched.Instances {
		r, err := core.Find[ec2api.SpotRequest](v.Snapshot, i.SpotInstanceRequestId)
		if err != nil {
			return nil, err
		}
		out.SpotInstanceRequests = append(out.SpotInstanceRequests, v.spotRequest(r))
	}
	return out, nil
}

// spotStatus returns the state and the status of a request. i is nil once the instance has expired.
func spotStatus(r *ec2api.SpotRequest, i *ec2api.Instance, now time.Time) (string, *api.SpotInstanceStatus) {
	status := func(code, message string, since time.Time) *api.SpotInstanceStatus {
		return &api.SpotInstanceStatus{Code: &code, Message: &message, UpdateTime: &since}
	}
	ended := i == nil || i.Ended()
	since := cmp.Or(resource.Value(i).Since, r.Created)
	terminated := status("instance-terminated-by-user", "The instance is terminated.", since)
	switch {
	case !r.Cancelled.IsZero() && ended:
		return api.SpotInstanceStateCancelled, terminated
	case !r.Cancelled.IsZero():
		return api.SpotInstanceStateCancelled, status("request-canceled-and-instance-running",
			"The request is canceled. Its instance is not terminated.", r.Cancelled)
	case ended && resource.Value(i).Reason.Code == reasonNoCapacity:
		return api.SpotInstanceStateClosed, status("instance-terminated-no-capacity", i.Reason.Message, since)
	case ended:
		return api.SpotInstanceStateClosed, terminated
	case r.Type == api.SpotInstanceTypePersistent && !r.ValidUntil.IsZero() && now.After(r.ValidUntil):
		return api.SpotInstanceStateCancelled, status("schedule-expired",
			"The request has expired. Its instance is not terminated.", r.ValidUntil)
	case !active(i.State):
		return api.SpotInstanceStateDisabled, status("instance-stopped-by-user", "The instance is stopped.", since)
	}
	return api.SpotInstanceStateActive, status("fulfilled", "The request is fulfilled.", i.Launched)
}

func (v *view) spotRequest(r *ec2api.SpotRequest) api.SpotInstanceRequest {
	i := records.Find[ec2api.Instance](v.Snapshot, r.Instance)
	state, status := spotStatus(r, i, time.Now())
	out := api.SpotInstanceRequest{
		CreateTime:                   new(r.Created),
		InstanceId:                   new(r.Instance),
		InstanceInterruptionBehavior: new(r.Interruption),
		LaunchGroup:                  core.OptionalString(r.LaunchGroup),
		ProductDescription:           new(linuxPlatform),
		SpotInstanceRequestId:        new(r.ID),
		SpotPrice:                    core.OptionalString(r.MaxPrice),
		State:                        &state,
		Status:                       status,
		Tags:                         core.APITags(r.Tags),
		Type:                         new(r.Type),
		ValidUntil:                   core.NonZero(r.ValidUntil),
	}
	if i == nil {
		return out
	}
	described := v.instance(i)
	out.LaunchedAvailabilityZone = new(i.Zone)
	out.LaunchedAvailabilityZoneId = new(i.ZoneID)
	out.LaunchSpecification = &api.LaunchSpecification{
		EbsOptimized:   described.EbsOptimized,
		ImageId:        described.ImageId,
		InstanceType:   described.InstanceType,
		KeyName:        described.KeyName,
		Monitoring:     &api.RunInstancesMonitoringEnabled{Enabled: new(i.Options.Monitoring)},
		SecurityGroups: described.SecurityGroups,
		SubnetId:       described.SubnetId,
		Placement: &api.SpotPlacement{
			AvailabilityZone: new(i.Zone),
			GroupName:        core.OptionalString(i.Options.Group.Name),
			Tenancy:          described.Placement.Tenancy,
		},
	}
	if i.Profile != nil {
		out.LaunchSpecification.IamInstanceProfile = &api.IamInstanceProfileSpecification{Arn: new(i.Profile.ARN)}
	}
	return out
}

// DescribeSpotInstanceRequests lists requests for as long as their instances are listed.
func (s *Service) DescribeSpotInstanceRequests(ctx context.Context, call *aws.Call,
	in *api.DescribeSpotInstanceRequestsRequest) (*api.DescribeSpotInstanceRequestsResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	l := resource.Listing[api.SpotInstanceRequest]{
		Operation: api.OpDescribeSpotInstanceRequests,
		ID:        func(r *api.SpotInstanceRequest) string { return *r.SpotInstanceRequestId },
		Missing:   core.Kinds().OfRecord(ec2api.KindSpotRequest).Missing,
		Tags:      func(r *api.SpotInstanceRequest) []resource.Tag { return core.TagsOf(r.Tags) },
		Members: `create-time=CreateTime instance-id=InstanceId launch-group=LaunchGroup
			launch.group-id=LaunchSpecification.SecurityGroups.GroupId launch.image-id=LaunchSpecification.ImageId
			launch.instance-type=LaunchSpecification.InstanceType launch.key-name=LaunchSpecification.KeyName
			launched-availability-zone=LaunchedAvailabilityZone product-description=ProductDescription
			spot-instance-request-id=SpotInstanceRequestId spot-price=SpotPrice state=State status-code=Status.Code
			status-message=Status.Message type=Type valid-until=ValidUntil`,
	}
	query := core.Query{
		IDs:        in.SpotInstanceRequestIds,
		Filters:    in.Filters,
		MaxResults: in.MaxResults,
		NextToken:  in.NextToken,
	}
	page, next, err := core.ListRecords(s.deps.Sealer, call, l, query, v.Snapshot, v.spotRequest)
	return &api.DescribeSpotInstanceRequestsResult{SpotInstanceRequests: page, NextToken: next}, err
}

// CancelSpotInstanceRequests cancels requests and leaves their instances as they are. If the store fails between two
// batches, a retry completes the call.
func (s *Service) CancelSpotInstanceRequests(ctx context.Context, call *aws.Call,
	in *api.CancelSpotInstanceRequestsRequest) (*api.CancelSpotInstanceRequestsResult, error) {
	ids := in.SpotInstanceRequestIds
	if len(ids) == 0 || len(ids) > core.MaxIDsPerCall {
		return nil, aws.Errorf("InvalidParameterValue", "A request must specify 1 to %d Spot Instance requests.",
			core.MaxIDsPerCall)
	}
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	out := &api.CancelSpotInstanceRequestsResult{}
	for _, id := range ids {
		if _, err := core.Find[ec2api.SpotRequest](v.Snapshot, &id); err != nil {
			return nil, err
		}
		out.CancelledSpotInstanceRequests = append(out.CancelledSpotInstanceRequests,
			api.CancelledSpotInstanceRequest{SpotInstanceRequestId: &id, State: new(api.SpotInstanceStateCancelled)})
	}
	for batch := range slices.Chunk(ids, core.BatchSize) {
		_, err := update(ctx, s, call, func(c *change) (*core.None, error) {
			open := func(r *ec2api.SpotRequest) bool { return r.Cancelled.IsZero() && slices.Contains(batch, r.ID) }
			core.EditEach(c.Change, open, func(r *ec2api.SpotRequest) { r.Cancelled = c.Now })
			return &core.None{}, nil
		})
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}
