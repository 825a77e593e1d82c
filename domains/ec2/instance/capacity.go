package instance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// reservationUsage counts the instances that are starting or still on a node, by the ID of their capacity reservation.
type reservationUsage map[string]int32

// usedInstances reads all instances of an account, so call it only once for many reservations.
func usedInstances(b *records.Snapshot) reservationUsage {
	used := reservationUsage{}
	for i := range records.Each[ec2api.Instance](b) {
		if id := i.Options.CapacityReservation; id != "" && (active(i.State) || i.Host != "") {
			used[id]++
		}
	}
	return used
}

// lazyUsage defers usedInstances until it is needed, because most accounts have no reservation.
func lazyUsage(b *records.Snapshot) func() reservationUsage {
	return sync.OnceValue(func() reservationUsage { return usedInstances(b) })
}

// available returns how many more instances an active reservation can take.
func (u reservationUsage) available(r *ec2api.CapacityReservation) int32 {
	return max(0, min(r.Count, r.Held)-u[r.ID])
}

// reservationInUse returns the ID of the capacity reservation that an instance runs in, or "".
func reservationInUse(b *records.Snapshot, i *ec2api.Instance) string {
	r := records.Find[ec2api.CapacityReservation](b, i.Options.CapacityReservation)
	if r == nil || r.State != api.CapacityReservationStateActive || !active(i.State) {
		return ""
	}
	return r.ID
}

func capacityPreference(o ec2api.InstanceOptions) *api.CapacityReservationSpecificationResponse {
	out := &api.CapacityReservationSpecificationResponse{
		CapacityReservationPreference: core.OptionalString(o.CapacityPreference),
	}
	if o.CapacityTarget != "" {
		out.CapacityReservationTarget = &api.CapacityReservationTargetResponse{
			CapacityReservationId: new(o.CapacityTarget),
		}
	} else if o.CapacityPreference == "" {
		out.CapacityReservationPreference = new(api.CapacityReservationPreferenceOpen)
	}
	return out
}

// setCapacityPreference validates and stores which reservations an instance may use.
func setCapacityPreference(b *records.Snapshot, i *ec2api.Instance, in api.CapacityReservationSpecification) error {
	target := resource.Value(in.CapacityReservationTarget)
	id := resource.Value(target.CapacityReservationId)
	preference := resource.Value(in.CapacityReservationPreference)
	required := preference == api.CapacityReservationPreferenceCapacityReservationsOnly
	switch {
	case resource.Value(target.CapacityReservationResourceGroupArn) != "":
		return core.Unsupported("CapacityReservationResourceGroupArn", "this cloud has no resource groups")
	case id != "" && preference != "" && !required:
		return core.InvalidCombination("A capacity reservation target cannot be combined with the preference " +
			"open or none.")
	case (id != "" || required) && i.Options.SpotRequest != "":
		return core.InvalidCombination("Spot Instances cannot run in a capacity reservation.")
	case id != "" && records.Find[ec2api.CapacityReservation](b, id) == nil:
		return core.NotFound(ec2api.KindCapacityReservation, id)
	case preference == api.CapacityReservationPreferenceOpen:
		preference = ""
	}
	i.Options.CapacityPreference = preference
	i.Options.CapacityTarget = id
	return nil
}

// useReservation chooses the capacity reservation of an instance that is about to start: its target, or else the
// oldest open one that matches and has room.
func useReservation(b *records.Snapshot, i *ec2api.Instance) error {
	o := &i.Options
	o.CapacityReservation = ""
	if o.CapacityTarget != "" {
		o.CapacityReservation = o.CapacityTarget
		return checkTarget(b, i)
	}
	if o.SpotRequest != "" || o.CapacityPreference == api.CapacityReservationPreferenceNone {
		return nil
	}
	var oldest *ec2api.CapacityReservation
	used := lazyUsage(b)
	for r := range records.Each[ec2api.CapacityReservation](b) {
		matches := r.State == api.CapacityReservationStateActive && !r.Targeted && r.Type == i.Type && r.Zone == i.Zone
		if !matches || used().available(r) == 0 {
			continue
		}
		if oldest == nil || cmp.Or(r.Created.Compare(oldest.Created), cmp.Compare(r.ID, oldest.ID)) < 0 {
			oldest = r
		}
	}
	if oldest != nil {
		o.CapacityReservation = oldest.ID
	} else if o.CapacityPreference == api.CapacityReservationPreferenceCapacityReservationsOnly {
		return aws.Errorf("ReservationCapacityExceeded",
			"No open capacity reservation has room for a %s instance in %s.", i.Type, i.Zone)
	}
	return nil
}

// checkTarget returns an error unless an instance can start in the reservation that it names.
func checkTarget(b *records.Snapshot, i *ec2api.Instance) error {
	r, err := core.Find[ec2api.CapacityReservation](b, &i.Options.CapacityTarget)
	switch {
	case err != nil:
		return err
	case r.State != api.CapacityReservationStateActive:
		return incorrectReservationState(r)
	case r.Type != i.Type || r.Zone != i.Zone:
		return core.InvalidValue("capacityReservationId", r.ID,
			fmt.Sprintf("The reservation is for %s in %s, but the instance is %s in %s.",
				r.Type, r.Zone, i.Type, i.Zone))
	case usedInstances(b).available(r) == 0:
		return aws.Errorf("ReservationCapacityExceeded",
			"The capacity reservation '%s' has no room for another instance.", r.ID)
	}
	return nil
}

// roomInOtherReservations returns how many of a launch's instances have room in reservations other than the first
// instance's. spec is the first instance's machine, for which Fits counts those reservations as occupied.
func (s *Service) roomInOtherReservations(ctx context.Context, spec machinesapi.Spec,
	instances []*ec2api.Instance) (int, error) {
	wanted := map[string]int{}
	for _, i := range instances {
		if id := i.Options.CapacityReservation; id != "" && id != spec.Placement.Hold {
			wanted[id]++
		}
	}
	if len(wanted) == 0 {
		return 0, nil
	}
	roomWith := func(hold string) (int, error) {
		spec.Placement.Hold = hold
		room, err := s.deps.Machines.Fits(ctx, spec, len(instances))
		if err != nil && !errors.Is(err, machinesapi.ErrNoCapacity) {
			return 0, machineError(err)
		}
		return room, nil
	}
	unreserved, err := roomWith("")
	if err != nil {
		return 0, err
	}
	total := 0
	for id, count := range wanted {
		room, err := roomWith(id)
		if err != nil {
			return 0, err
		}
		total += min(count, max(0, room-unreserved))
	}
	return total, nil
}

// listHolds returns the holds by name. None can exist before the format ExtendedSettings is enabled.
func (s *Service) listHolds(ctx context.Context) (map[string]*machinesapi.Hold, error) {
	byName := map[string]*machinesapi.Hold{}
	if !s.store.ExtendedSettings() {
		return byName, nil
	}
	all, err := s.deps.Machines.ListHolds(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the holds of capacity reservations: %w", err)
	}
	for _, hold := range all {
		byName[hold.Name] = hold
	}
	return byName, nil
}

// reconcileReservations gives every open reservation a hold of its size, and releases all other holds. holds must have
// been listed before accounts, so that a hold without a reservation is really an orphan.
func (s *Service) reconcileReservations(ctx context.Context, fence *kvstore.Fence, accounts []*records.Snapshot,
	holds map[string]*machinesapi.Hold) error {
	var errs []error
	byAccount := map[string]*records.Snapshot{}
	for _, b := range accounts {
		byAccount[b.Account] = b
	}
	for name, hold := range holds { // first, because this makes room
		if b := byAccount[hold.Account]; b != nil {
			r := records.Find[ec2api.CapacityReservation](b, name)
			if b.Fault() != nil || r != nil && r.Ended.IsZero() {
				continue
			}
		}
		errs = append(errs, s.deps.Machines.SetHold(ctx, hold.Account, name, hold.Size, 0))
	}
	for _, b := range accounts {
		for r := range records.Each[ec2api.CapacityReservation](b) {
			if b.Fault() == nil && r.Ended.IsZero() {
				errs = append(errs, s.reconcileReservation(ctx, fence, r, len(resource.Value(holds[r.ID]).Nodes)))
			}
		}
	}
	return errors.Join(errs...)
}

func (s *Service) reconcileReservation(ctx context.Context, fence *kvstore.Fence, seen *ec2api.CapacityReservation,
	slots int) error {
	next := *seen
	now := time.Now().UTC().Truncate(time.Second)
	overdue := !seen.EndDate.IsZero() && !time.Now().Before(seen.EndDate)
	var err error
	if !overdue && slots != int(seen.Count) {
		err = s.resizeHold(ctx, seen)
	}
	full := errors.Is(err, machinesapi.ErrNoCapacity)
	switch {
	case overdue:
		next.State = api.CapacityReservationStateExpired
		next.Ended = now
	case full && slots == 0:
		next.State = api.CapacityReservationStateFailed
		next.Ended = now
	case full:
		next.Count = int32(slots)
		next.Held = next.Count
	case err != nil:
		return fmt.Errorf("reserve capacity for %s: %w", seen.ID, err)
	case seen.Held == seen.Count:
		return nil
	default:
		next.State = api.CapacityReservationStateActive
		next.Held = seen.Count
	}
	_, err = records.Change(ctx, s.store.Records, func(tx *records.Tx) (*core.None, error) {
		tx.Guard(fence)
		if records.Find[ec2api.CapacityReservation](tx.Snapshot(seen.Account), seen.ID) == seen {
			tx.Put(new(next))
		}
		return nil, nil
	}, seen.Account)
	return err
}

func (s *Service) resizeHold(ctx context.Context, r *ec2api.CapacityReservation) error {
	t, err := findInstanceType(r.Type)
	if err != nil {
		return err
	}
	return s.deps.Machines.SetHold(ctx, r.Account, r.ID, t.resources(), int(r.Count))
}

// untilNextEndDate returns when the instance loop must run to end a reservation, or 0 if none has an end date.
func (s *Service) untilNextEndDate() (wait time.Duration) {
	for _, b := range s.store.Snapshots() {
		for r := range records.Each[ec2api.CapacityReservation](b) {
			if r.Ended.IsZero() && !r.EndDate.IsZero() {
				wait = min(cmp.Or(wait, time.Minute), max(time.Until(r.EndDate), time.Second))
			}
		}
	}
	return wait
}

// ReservedVCPUs returns how many vCPUs a stored capacity reservation counts against the quota.
func ReservedVCPUs(value []byte) (int64, error) {
	r, err := kvstore.NewStore[ec2api.CapacityReservation](nil, ec2api.Version).Decode(value)
	if err != nil || !r.Ended.IsZero() {
		return 0, err
	}
	return int64(r.VCPUs) * int64(r.Count), nil
}
