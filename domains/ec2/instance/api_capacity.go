package instance

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// linuxPlatform is the platform of every image.
	linuxPlatform = "Linux/UNIX"
	// maxReservedInstances is AWS's limit on the size of one capacity reservation.
	maxReservedInstances = 1000
	// reservationWait is how long a call waits for the instance loop to reserve capacity.
	reservationWait = 3 * time.Second
)

func (v *view) capacityReservation(r *ec2api.CapacityReservation) api.CapacityReservation {
	total := r.Count
	var available int32
	if r.State == api.CapacityReservationStateActive {
		total = min(r.Count, r.Held)
		available = v.usage().available(r)
	}
	return api.CapacityReservation{
		AvailabilityZone:       new(r.Zone),
		AvailabilityZoneId:     new(v.s.region.ZoneID(r.Zone)),
		AvailableInstanceCount: &available,
		CapacityReservationArn: new(v.s.region.ARN(r.Account, api.ResourceTypeCapacityReservation, r.ID)),
		CapacityReservationId:  new(r.ID),
		CreateDate:             new(r.Created),
		EbsOptimized:           new(r.EBSOptimized),
		EndDate:                core.NonZero(r.EndDate),
		EndDateType:            choose(r.EndDate.IsZero(), api.EndDateTypeUnlimited, api.EndDateTypeLimited),
		EphemeralStorage:       new(false),
		InstanceMatchCriteria:  choose(r.Targeted, api.InstanceMatchCriteriaTargeted, api.InstanceMatchCriteriaOpen),
		InstancePlatform:       new(r.Platform),
		InstanceType:           new(r.Type),
		OwnerId:                new(r.Account),
		StartDate:              new(r.Created),
		State:                  new(r.State),
		Tags:                   core.APITags(r.Tags),
		Tenancy:                new(api.TenancyDefault),
		TotalInstanceCount:     &total,
	}
}

func checkReservedCount(count int32) error {
	if count < 1 || count > maxReservedInstances {
		return core.InvalidValue("instanceCount", fmt.Sprint(count), "It must be between 1 and 1000.")
	}
	return nil
}

// setEndDate applies the parameters EndDateType and EndDate, of which either may be nil.
func setEndDate(r *ec2api.CapacityReservation, typ *string, date *time.Time, now time.Time) error {
	unlimited := resource.Value(typ) == api.EndDateTypeUnlimited
	switch {
	case unlimited && date != nil:
		return core.InvalidCombination("endDate cannot be specified if endDateType is unlimited.")
	case unlimited:
		r.EndDate = time.Time{}
	case date != nil && !date.After(now):
		return core.InvalidValue("endDate", date.Format(time.RFC3339), "It must be in the future.")
	case date != nil:
		r.EndDate = date.UTC()
	case typ != nil && r.EndDate.IsZero():
		return core.MissingParameter("endDate")
	}
	return nil
}

// checkRoom returns InsufficientInstanceCapacity unless the nodes have room for count more instances of a type.
func (s *Service) checkRoom(ctx context.Context, t instanceType, count int32) error {
	room, err := s.capacityFor(ctx, t, machinesapi.Spec{Resources: t.resources()}, int(count))
	if err == nil && room < int(count) {
		return noCapacity("The nodes have capacity for only %d of %d %s instances.", room, count, t.name)
	}
	return err
}

// CreateCapacityReservation stores a pending reservation, which the instance loop activates.
func (s *Service) CreateCapacityReservation(ctx context.Context, call *aws.Call,
	in *api.CreateCapacityReservationRequest) (*api.CreateCapacityReservationResult, error) {
	t, err := findInstanceType(resource.Value(in.InstanceType))
	if err != nil {
		return nil, err
	}
	wanted, err := s.newCapacityReservation(in, t)
	if err != nil {
		return nil, err
	}
	tags, err := core.TagsFor(api.ResourceTypeCapacityReservation, in.TagSpecifications)
	if err != nil {
		return nil, err
	}
	roomErr := s.checkRoom(ctx, t, wanted.Count) // a retry succeeds although the first call took the room
	return update(ctx, s, call, func(c *change) (*api.CreateCapacityReservationResult, error) {
		if err := c.RequireExtendedSettings("Capacity reservations"); err != nil {
			return nil, err
		}
		r := new(*wanted)
		r.Head = c.NewHead(ec2api.KindCapacityReservation, tags)
		earlier, err := resource.Once(c.Tx, call, "ec2 "+api.OpCreateCapacityReservation, in.ClientToken, in, r)
		switch {
		case err != nil:
			return nil, err
		case earlier != nil:
			r = earlier
		case roomErr != nil:
			return nil, roomErr
		default:
			c.Put(r)
		}
		return &api.CreateCapacityReservationResult{CapacityReservation: new(c.view().capacityReservation(r))}, nil
	})
}

// newCapacityReservation validates a request and returns the reservation without its header.
func (s *Service) newCapacityReservation(in *api.CreateCapacityReservationRequest,
	t instanceType) (*ec2api.CapacityReservation, error) {
	zone, err := s.region.ZoneOf(in.AvailabilityZone, in.AvailabilityZoneId)
	switch {
	case err != nil:
		return nil, err
	case zone == "":
		return nil, core.MissingParameter("availabilityZone")
	case resource.Value(in.InstancePlatform) != linuxPlatform:
		return nil, core.Unsupported("InstancePlatform", "all images have the platform "+linuxPlatform)
	}
	r := &ec2api.CapacityReservation{
		Type:         t.name,
		VCPUs:        t.vcpus,
		Zone:         zone,
		Platform:     linuxPlatform,
		Count:        resource.Value(in.InstanceCount),
		Targeted:     resource.Value(in.InstanceMatchCriteria) == api.InstanceMatchCriteriaTargeted,
		EBSOptimized: resource.Value(in.EbsOptimized),
		State:        api.CapacityReservationStatePending,
	}
	if err := checkTenancy("Tenancy", in.Tenancy); err != nil {
		return nil, err
	}
	if err := checkReservedCount(r.Count); err != nil {
		return nil, err
	}
	return r, setEndDate(r, in.EndDateType, in.EndDate, time.Now())
}

// DescribeCapacityReservations lists reservations. Those that have ended stay for about an hour.
func (s *Service) DescribeCapacityReservations(ctx context.Context, call *aws.Call,
	in *api.DescribeCapacityReservationsRequest) (*api.DescribeCapacityReservationsResult, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	l := resource.Listing[api.CapacityReservation]{
		Operation: api.OpDescribeCapacityReservations,
		ID:        func(r *api.CapacityReservation) string { return *r.CapacityReservationId },
		Missing:   core.Kinds().OfRecord(ec2api.KindCapacityReservation).Missing,
		Tags:      func(r *api.CapacityReservation) []resource.Tag { return core.TagsOf(r.Tags) },
		Members: `availability-zone=AvailabilityZone end-date=EndDate end-date-type=EndDateType
			instance-match-criteria=InstanceMatchCriteria instance-platform=InstancePlatform instance-type=InstanceType
			outpost-arn=OutpostArn owner-id=OwnerId placement-group-arn=PlacementGroupArn start-date=StartDate
			state=State tenancy=Tenancy`,
	}
	query := core.Query{
		IDs:        in.CapacityReservationIds,
		Filters:    in.Filters,
		MaxResults: in.MaxResults,
		NextToken:  in.NextToken,
	}
	page, next, err := core.ListRecords(s.deps.Sealer, call, l, query, v.Snapshot, v.capacityReservation)
	return &api.DescribeCapacityReservationsResult{CapacityReservations: page, NextToken: next}, err
}

func incorrectReservationState(r *ec2api.CapacityReservation) error {
	return aws.Errorf("IncorrectCapacityReservationState", "The capacity reservation '%s' is %s; it must be active.",
		r.ID, r.State)
}

// ModifyCapacityReservation changes the size, the end or the match criteria of an active reservation.
func (s *Service) ModifyCapacityReservation(ctx context.Context, call *aws.Call,
	in *api.ModifyCapacityReservationRequest) (*api.ModifyCapacityReservationResult, error) {
	if err := s.checkGrowth(ctx, call, in); err != nil {
		return nil, err
	}
	modified, err := update(ctx, s, call, func(c *change) (*ec2api.CapacityReservation, error) {
		r, err := core.Edit[ec2api.CapacityReservation](c.Change, in.CapacityReservationId)
		if err != nil {
			return nil, err
		}
		if err := c.modifyReservation(r, in); err != nil {
			return nil, err
		}
		c.Put(r)
		return r, nil
	})
	if err == nil && modified.Count > modified.Held {
		err = s.awaitGrowth(ctx, call, modified)
	}
	return &api.ModifyCapacityReservationResult{Return: new(true)}, err
}

func (s *Service) checkGrowth(ctx context.Context, call *aws.Call, in *api.ModifyCapacityReservationRequest) error {
	if in.InstanceCount == nil {
		return nil
	}
	if err := checkReservedCount(*in.InstanceCount); err != nil {
		return err
	}
	v, err := s.read(ctx, call)
	if err != nil {
		return err
	}
	r, err := core.Find[ec2api.CapacityReservation](v.Snapshot, in.CapacityReservationId)
	if err != nil || r.State != api.CapacityReservationStateActive || *in.InstanceCount <= r.Held {
		return err
	}
	t, err := findInstanceType(r.Type)
	if err != nil {
		return err
	}
	return s.checkRoom(ctx, t, *in.InstanceCount-r.Held)
}

func (c *change) modifyReservation(r *ec2api.CapacityReservation, in *api.ModifyCapacityReservationRequest) error {
	if r.State != api.CapacityReservationStateActive {
		return incorrectReservationState(r)
	}
	used := usedInstances(c.Records)[r.ID]
	override(&r.Count, in.InstanceCount)
	if r.Count < used {
		return core.InvalidValue("instanceCount", fmt.Sprint(r.Count),
			fmt.Sprintf("%d instances are running in the reservation.", used))
	}
	if in.InstanceMatchCriteria != nil {
		targeted := *in.InstanceMatchCriteria == api.InstanceMatchCriteriaTargeted
		if targeted != r.Targeted && used > 0 {
			return core.InvalidCombination("instanceMatchCriteria can change only while the reservation is unused.")
		}
		r.Targeted = targeted
	}
	return setEndDate(r, in.EndDateType, in.EndDate, c.Now)
}

// awaitGrowth waits briefly for the instance loop, and returns an error if another call took the room first.
func (s *Service) awaitGrowth(ctx context.Context, call *aws.Call, grown *ec2api.CapacityReservation) error {
	if _, err := s.read(ctx, call); err != nil { // catch up with this call's write
		return err
	}
	current := grown
	s.store.Await(ctx, call.Account, reservationWait, func(b *records.Snapshot) bool {
		current = cmp.Or(records.Find[ec2api.CapacityReservation](b, grown.ID), grown)
		return current.Count == current.Held
	})
	if current.Count < grown.Count {
		return noCapacity("The nodes lack capacity for %d %s instances. The reservation keeps %d.",
			grown.Count, grown.Type, current.Count)
	}
	return nil
}

// CancelCapacityReservation releases the capacity. The reservation's instances keep running.
func (s *Service) CancelCapacityReservation(ctx context.Context, call *aws.Call,
	in *api.CancelCapacityReservationRequest) (*api.CancelCapacityReservationResult, error) {
	return update(ctx, s, call, func(c *change) (*api.CancelCapacityReservationResult, error) {
		r, err := core.Edit[ec2api.CapacityReservation](c.Change, in.CapacityReservationId)
		if err != nil {
			return nil, err
		}
		if r.Ended.IsZero() {
			r.State = api.CapacityReservationStateCancelled
			r.Ended = c.Now
			c.Put(r)
		}
		return &api.CancelCapacityReservationResult{Return: new(true)}, nil
	})
}

// ModifyInstanceCapacityReservationAttributes changes which reservations a stopped instance uses when it starts.
func (s *Service) ModifyInstanceCapacityReservationAttributes(ctx context.Context, call *aws.Call,
	in *api.ModifyInstanceCapacityReservationAttributesRequest,
) (*api.ModifyInstanceCapacityReservationAttributesResult, error) {
	_, err := s.modifyInstance(ctx, call, in.InstanceId, func(c *change, i *ec2api.Instance) error {
		if i.State != ec2api.InstanceStopped {
			return core.IncorrectInstanceState(i, "stopped")
		}
		return setCapacityPreference(c.Records, i, resource.Value(in.CapacityReservationSpecification))
	})
	return &api.ModifyInstanceCapacityReservationAttributesResult{Return: new(true)}, err
}
