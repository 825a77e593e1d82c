package autoscaling

import (
	"context"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/autoscaling"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// maxActivities is how many finished activities a group keeps.
	maxActivities = 200

	codeValidation = "ValidationError"
)

// Service runs the operations. It is safe for concurrent use, and works while its loops run.
type Service struct {
	host    domainapi.Host
	lease   *kvsync.Lease
	deps    Deps
	records *records.Records
	future  futureStarts
}

// none is the input or output of an operation that has none.
type none struct{}

// read returns all records of an account.
func (s *Service) read(ctx context.Context, account string) (*records.Snapshot, error) {
	snap, err := s.records.Read(ctx, account)
	if err == nil {
		err = snap.Fault()
	}
	return snap, resource.StoreError(signingName, err)
}

// readGroup returns the group with a name. It must not be modified.
func (s *Service) readGroup(ctx context.Context, account string, name *string) (*group, error) {
	snap, err := s.read(ctx, account)
	if err != nil {
		return nil, err
	}
	return findGroup(snap, resource.Value(name))
}

func findGroup(snap *records.Snapshot, name string) (*group, error) {
	if g := records.Find[group](snap, resource.NameID(name)); g != nil {
		return g, nil
	}
	return nil, groupNotFound(name)
}

func findGroupOf(snap *records.Snapshot, instanceID string) (*group, error) {
	if g := records.FindBy[group](snap, byInstance.Is(instanceID)); g != nil {
		return g, nil
	}
	return nil, invalid("Instance Id not found - No managed instance found for instance ID: %s",
		resource.Clip(instanceID))
}

// transact runs a change of an account's records for an API call.
func (s *Service) transact(ctx context.Context, account string, run func(*records.Tx, *records.Snapshot) error) error {
	if !s.host.FormatEnabled(formats.ScalingGroups) {
		return invalid(formats.NotEnabled, "Auto Scaling groups")
	}
	_, err := records.Change(ctx, s.records, func(tx *records.Tx) (any, error) {
		snap := tx.Snapshot(account)
		if err := snap.Fault(); err != nil {
			return nil, err
		}
		return nil, run(tx, snap)
	}, account)
	return resource.StoreError(signingName, err)
}

// edit modifies the group with a name. modify may run more than once.
func (s *Service) edit(ctx context.Context, account string, name *string, modify func(*change) error) error {
	return s.transact(ctx, account, func(tx *records.Tx, snap *records.Snapshot) error {
		g, err := findGroup(snap, resource.Value(name))
		if err != nil {
			return err
		}
		return s.apply(tx, records.Edit[group](tx, account, g.ID), modify)
	})
}

// editLive is edit for a change that a group does not accept while it is being deleted.
func (s *Service) editLive(ctx context.Context, account string, name *string, modify func(*change) error) error {
	return s.edit(ctx, account, name, func(c *change) error {
		if c.group.Deleting {
			return invalid("AutoScalingGroup %s is pending delete.", c.group.Name)
		}
		return modify(c)
	})
}

// apply runs modify on a group that may be changed, and writes the result with its activities, events and notices. It
// writes nothing if nothing has changed.
func (s *Service) apply(tx *records.Tx, g *group, modify func(*change) error) error {
	snap := tx.Snapshot(g.Account)
	c := &change{
		group:   g,
		arn:     s.arn(g),
		now:     time.Now().UTC(),
		stored:  func(id string) *activity { return records.Find[activity](snap, id) },
		elapsed: func(start time.Time) time.Duration { return s.future.elapsed(start, time.Now()) },
	}
	before := controller.Version(g)
	if err := modify(c); err != nil {
		return err
	}
	if controller.Version(g) == before {
		return nil
	}
	tx.Put(g)
	for _, a := range c.activities {
		tx.Put(a)
	}
	for _, e := range c.events {
		tx.Emit(e)
	}
	if len(c.notices) > 0 {
		head := resource.Head{Account: g.Account, ID: resource.NewUUID(), Created: c.now}
		tx.Put(&outbox{Head: head, Group: g.ID, Notices: c.notices})
	}
	if len(c.activities) > 0 {
		pruneActivities(tx, g, len(c.activities))
	}
	return nil
}

// pruneActivities deletes up to limit of the finished activities that exceed maxActivities, oldest first.
func pruneActivities(tx *records.Tx, g *group, limit int) {
	const reservedForEvents = 10
	all := slices.Collect(records.Where[activity](tx.Snapshot(g.Account), byGroup.Is(g.ID)))
	ended := filter(all, func(a *activity) bool { return !a.Ended.IsZero() })
	slices.SortFunc(ended, func(a, b *activity) int { return a.Ended.Compare(b.Ended) })
	surplus := min(len(ended)-maxActivities, limit, tx.Room()-reservedForEvents)
	for _, a := range ended[:max(0, surplus)] {
		tx.Delete(a)
	}
}

// page returns one page of a listing, in the order of key. size is the caller's MaxRecords.
func page[T any](
	s *Service, request resource.PageRequest, size *int32, items []T, key func(T) string,
) ([]T, *string, error) {
	const defaultSize, maxSize = 50, 100
	request.Size = defaultSize
	if size != nil {
		request.Size = int(*size)
	}
	if request.Size < 1 || request.Size > maxSize {
		return nil, nil, invalid("MaxRecords must be between 1 and %d.", maxSize)
	}
	request.Operation = signingName + " " + request.Operation
	request.Code = api.CodeInvalidNextToken
	return resource.Page(s.host.Sealer, request, items, key)
}

func invalid(format string, args ...any) error { return aws.Errorf(codeValidation, format, args...) }

func limitExceeded(format string, args ...any) error {
	return aws.Errorf(api.CodeLimitExceededFault, format, args...)
}

func unsupported(what, instead string) error {
	return invalid("%s is not supported by this cloud. %s", what, instead)
}

func groupNotFound(name string) error {
	return invalid("AutoScalingGroup name not found - AutoScalingGroup '%s' not found", resource.Clip(name))
}
