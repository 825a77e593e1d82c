package scheduler

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/scheduler"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// maxAccountBytes bounds the records of one account, which every daemon keeps in memory.
const maxAccountBytes = 128 << 20

// CreateSchedule creates a schedule.
func (s *Service) CreateSchedule(
	ctx context.Context, call *aws.Call, in *api.CreateScheduleInput,
) (*api.CreateScheduleOutput, error) {
	defined, err := s.define(ctx, call, in)
	if err != nil {
		return nil, err
	}
	if err := defined.SetRequest(in.ClientToken, in); err != nil {
		return nil, err
	}
	err = s.change(ctx, call, func(tx *records.Tx, snap *records.Snapshot) error {
		existing := records.Find[schedule](snap, defined.ID)
		if existing == nil {
			return save(tx, snap, *defined, nil)
		}
		if !defined.Repeats(&existing.Head) {
			return conflict("Schedule %s already exists.", defined.Name)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &api.CreateScheduleOutput{ScheduleArn: new(s.arnOf(defined))}, nil
}

// UpdateSchedule replaces a schedule. Members that the request omits return to their defaults.
func (s *Service) UpdateSchedule(
	ctx context.Context, call *aws.Call, in *api.UpdateScheduleInput,
) (*api.UpdateScheduleOutput, error) {
	defined, err := s.define(ctx, call, (*api.CreateScheduleInput)(in))
	if err != nil {
		return nil, err
	}
	err = s.change(ctx, call, func(tx *records.Tx, snap *records.Snapshot) error {
		old, err := findSchedule(snap, defined.Group, defined.Name)
		if err != nil {
			return err
		}
		return save(tx, snap, *defined, old)
	})
	if err != nil {
		return nil, err
	}
	return &api.UpdateScheduleOutput{ScheduleArn: new(s.arnOf(defined))}, nil
}

// define validates a request and converts it to a record.
func (s *Service) define(ctx context.Context, call *aws.Call, in *api.CreateScheduleInput) (*schedule, error) {
	sc := &schedule{
		Head:        resource.NewHead(call, "", nil),
		Group:       cmp.Or(resource.Value(in.GroupName), defaultGroup),
		Name:        *in.Name,
		Description: in.Description,
		Modified:    time.Now().UTC(),
		Timing: timing{
			Expression: *in.ScheduleExpression,
			Zone:       cmp.Or(resource.Value(in.ScheduleExpressionTimezone), "UTC"),
			Start:      resource.Value(in.StartDate).UTC(),
			End:        resource.Value(in.EndDate).UTC(),
		},
		Disabled:           resource.Value(in.State) == "DISABLED",
		WindowMinutes:      resource.Value(in.FlexibleTimeWindow.MaximumWindowInMinutes),
		DeleteWhenComplete: resource.Value(in.ActionAfterCompletion) == "DELETE",
		Target:             storedTarget(in.Target),
		KMSKey:             resource.Value(in.KmsKeyArn),
	}
	sc.ID = resource.NameID(sc.path())
	sc.Created = sc.Modified // not rounded, because it is part of the IDs of firings
	if err := sc.Timing.check(); err != nil {
		return nil, err
	}
	if flexible := *in.FlexibleTimeWindow.Mode == "FLEXIBLE"; flexible != (sc.WindowMinutes > 0) {
		return nil, invalid("MaximumWindowInMinutes is required if the Mode of FlexibleTimeWindow is FLEXIBLE, " +
			"and not allowed if it is OFF.")
	}
	if err := s.checkTarget(in.Target); err != nil {
		return nil, err
	}
	if err := s.checkRole(ctx, sc); err != nil {
		return nil, err
	}
	return sc, s.sealInput(ctx, call, sc, resource.Value(in.Target.Input))
}

// save stores a schedule and its cursor. old is the schedule that it replaces, or nil.
func save(tx *records.Tx, snap *records.Snapshot, sc schedule, old *schedule) error {
	g, err := findGroup(snap, sc.Group)
	if err != nil {
		return err
	}
	if g.Deleting {
		return conflict("Schedule group %s is being deleted.", g.Name)
	}
	grows := old == nil || len(sc.Input) > len(old.Input)
	if grows && snap.Size() > maxAccountBytes {
		return aws.Errorf(api.CodeServiceQuotaExceededException,
			"The schedules of an account can take at most %d MiB. Delete schedules or shorten their inputs.",
			maxAccountBytes>>20)
	}
	if old != nil {
		sc.Head = old.Head
	}
	next, err := sc.start(old, records.Find[cursor](snap, sc.ID))
	if err != nil {
		return err
	}
	if old != nil && next.IsZero() && sc.DeleteWhenComplete && !sc.Disabled {
		deleteSchedule(tx, old) // the update has completed it
		return nil
	}
	if sc.Group == defaultGroup {
		storeDefaultGroup(tx, snap)
	}
	tx.Put(&sc)
	setCursor(tx, &sc, next)
	return nil
}

func (s *Service) arnOf(sc *schedule) string {
	return scheduleARN(s.host.Region, sc.Account, sc.path())
}

func (sc *schedule) state() string {
	if sc.Disabled {
		return "DISABLED"
	}
	return "ENABLED"
}

// GetSchedule describes a schedule. With a KMS key, the caller needs kms:Decrypt.
func (s *Service) GetSchedule(
	ctx context.Context, call *aws.Call, in *api.GetScheduleInput,
) (*api.GetScheduleOutput, error) {
	snap, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	sc, err := findSchedule(snap, resource.Value(in.GroupName), *in.Name)
	if err != nil {
		return nil, err
	}
	input, err := s.openInput(ctx, call, sc)
	if err != nil {
		return nil, err
	}
	out := &api.GetScheduleOutput{
		Arn:                        new(s.arnOf(sc)),
		Name:                       new(sc.Name),
		GroupName:                  new(sc.Group),
		Description:                sc.Description,
		State:                      new(sc.state()),
		CreationDate:               new(sc.Created),
		LastModificationDate:       new(sc.Modified),
		ScheduleExpression:         new(sc.Timing.Expression),
		ScheduleExpressionTimezone: new(sc.Timing.Zone),
		FlexibleTimeWindow:         &api.FlexibleTimeWindow{Mode: new("OFF")},
		ActionAfterCompletion:      new("NONE"),
		KmsKeyArn:                  resource.Optional(sc.KMSKey),
		Target:                     new(sc.Target),
	}
	out.Target.Input = resource.Optional(input)
	if !sc.Timing.Start.IsZero() {
		out.StartDate = new(sc.Timing.Start)
	}
	if !sc.Timing.End.IsZero() {
		out.EndDate = new(sc.Timing.End)
	}
	if sc.WindowMinutes > 0 {
		out.FlexibleTimeWindow.Mode = new("FLEXIBLE")
		out.FlexibleTimeWindow.MaximumWindowInMinutes = new(sc.WindowMinutes)
	}
	if sc.DeleteWhenComplete {
		out.ActionAfterCompletion = new("DELETE")
	}
	return out, nil
}

// DeleteSchedule deletes a schedule. Firings that are already in the queue are still delivered.
func (s *Service) DeleteSchedule(
	ctx context.Context, call *aws.Call, in *api.DeleteScheduleInput,
) (*api.DeleteScheduleOutput, error) {
	return &api.DeleteScheduleOutput{}, s.change(ctx, call, func(tx *records.Tx, snap *records.Snapshot) error {
		sc, err := findSchedule(snap, resource.Value(in.GroupName), *in.Name)
		if err == nil {
			deleteSchedule(tx, sc)
		}
		return err
	})
}

// ListSchedules lists the schedules of one group or of all groups.
func (s *Service) ListSchedules(
	ctx context.Context, call *aws.Call, in *api.ListSchedulesInput,
) (*api.ListSchedulesOutput, error) {
	snap, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	candidates := records.Each[schedule](snap)
	if in.GroupName != nil {
		if _, err := findGroup(snap, *in.GroupName); err != nil {
			return nil, err
		}
		candidates = records.Where[schedule](snap, byGroup.Is(*in.GroupName))
	}
	var matching []*schedule
	for sc := range candidates {
		if strings.HasPrefix(sc.Name, resource.Value(in.NamePrefix)) && (in.State == nil || *in.State == sc.state()) {
			matching = append(matching, sc)
		}
	}
	filters := []*string{in.GroupName, in.NamePrefix, in.State}
	request := pageRequest(call, api.OpListSchedules, filters, in.NextToken, in.MaxResults)
	page, next, err := resource.Page(s.host.Sealer, request, matching, func(sc *schedule) string { return sc.ID })
	out := &api.ListSchedulesOutput{Schedules: []api.ScheduleSummary{}, NextToken: next}
	for _, sc := range page {
		out.Schedules = append(out.Schedules, api.ScheduleSummary{
			Arn:                  new(s.arnOf(sc)),
			Name:                 new(sc.Name),
			GroupName:            new(sc.Group),
			State:                new(sc.state()),
			CreationDate:         new(sc.Created),
			LastModificationDate: new(sc.Modified),
			Target:               &api.TargetSummary{Arn: sc.Target.Arn},
		})
	}
	return out, err
}
