package instance

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/domains/ec2/volume"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// resumeWindow is how long a retry can complete a launch that was interrupted between two changes. It is shorter than
// core.Retention, so that no terminated instance is launched again.
const resumeWindow = 10 * time.Minute

// launch is a validated RunInstances call.
type launch struct {
	in                  *api.RunInstancesRequest
	reservation, digest string
	typ                 instanceType
	zone                string // "" leaves it to the subnet
	interfaces          []interfaceSpec
	tags                map[string][]resource.Tag
	userData            []byte
	profile             *iam.InstanceProfile
	count               int32
	// plan is nil unless this call has sized a launch into a spread or partition group.
	plan *groupPlan
	// spotLaunchGroup is a parameter that only RequestSpotInstances has.
	spotLaunchGroup string
	fromSpotRequest bool
}

func reservationID(call *aws.Call, token *string) string {
	if resource.Value(token) == "" {
		return resource.NewID("r-")
	}
	return "r-" + resource.TokenID(call, "ec2 "+api.OpRunInstances, *token)
}

// RunInstances launches as many instances as there is room for, from MinCount to MaxCount. Each is written together
// with its interfaces and volumes; a large launch takes several changes.
func (s *Service) RunInstances(ctx context.Context, call *aws.Call,
	in *api.RunInstancesRequest) (*api.Reservation, error) {
	l, err := s.newLaunch(ctx, call, *in)
	if err != nil {
		return nil, err
	}
	return s.runLaunch(ctx, call, l)
}

func (s *Service) runLaunch(ctx context.Context, call *aws.Call, l *launch) (*api.Reservation, error) {
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	instances, err := l.progress(v.Snapshot)
	if err != nil {
		return nil, err
	}
	if l.complete(instances) {
		return v.launched(instances), nil
	}
	if hasProfile(l.in.IamInstanceProfile) {
		if l.profile, err = s.profile(ctx, call, l.in.IamInstanceProfile); err != nil {
			return nil, err
		}
	}
	wanted := l.count
	for sized := len(instances) > 0; ; {
		if !sized {
			l.count = wanted
			if err := s.sizeOrJoinLaunch(ctx, call, l); err != nil {
				return nil, err
			}
		}
		out, err := s.launchBatch(ctx, call, l)
		sized = !errors.Is(err, errGroupChanged)
		if sized && err != nil {
			return s.abortLaunch(ctx, call, l, err)
		}
		if out != nil {
			return out, nil
		}
	}
}

// launchBatch runs one step of a launch, with the keys of its encrypted volumes.
func (s *Service) launchBatch(ctx context.Context, call *aws.Call, l *launch) (*api.Reservation, error) {
	return volume.WithKeys(ctx, s.deps.Volumes, func(keys *volume.Keyring) (*api.Reservation, error) {
		return update(ctx, s, call, func(c *change) (*api.Reservation, error) {
			c.storage.UseKeys(keys)
			out, err := l.step(c)
			if err != nil {
				return nil, err
			}
			return out, keys.Complete()
		}, ec2api.SystemAccount)
	})
}

func (s *Service) newLaunch(ctx context.Context, call *aws.Call, in api.RunInstancesRequest) (*launch, error) {
	if in.LaunchTemplate != nil {
		query, err := versionRequest(in.LaunchTemplate)
		if err != nil {
			return nil, err
		}
		found, err := s.DescribeLaunchTemplateVersions(ctx, call, query)
		if err != nil {
			return nil, err
		}
		if err := applyTemplate(&in, found.LaunchTemplateVersions[0]); err != nil {
			return nil, err
		}
	}
	err := checkLaunch(&in)
	if err != nil {
		return nil, err
	}
	l := &launch{in: &in, reservation: reservationID(call, in.ClientToken), count: min(*in.MaxCount, maxLaunch)}
	if l.typ, err = findInstanceType(cmp.Or(resource.Value(in.InstanceType), defaultInstanceType)); err != nil {
		return nil, err
	}
	place := resource.Value(in.Placement)
	if l.zone, err = s.region.ZoneOf(core.OptionalString(resource.Value(place.AvailabilityZone)),
		place.AvailabilityZoneId); err != nil {
		return nil, err
	}
	if l.interfaces, err = launchInterfaces(&in); err != nil {
		return nil, err
	}
	if l.tags, err = launchTags(call, &in); err != nil {
		return nil, err
	}
	if l.userData, err = decodeUserData(in.UserData); err != nil {
		return nil, err
	}
	l.digest, err = resource.Digest(in)
	return l, err
}

// progress returns the instances that this call, or an earlier one with its client token, has launched, and adopts
// their count.
func (l *launch) progress(b *records.Snapshot) (instances []*ec2api.Instance, err error) {
	for i := range records.Where[ec2api.Instance](b, ec2api.ByParent.Is(l.reservation)) {
		if i.Request != l.digest {
			return nil, aws.Errorf("IdempotentParameterMismatch",
				"Arguments on this idempotent request are inconsistent with arguments used in previous request(s).")
		}
		instances, l.count = append(instances, i), i.LaunchCount
	}
	slices.SortFunc(instances, func(a, b *ec2api.Instance) int { return cmp.Compare(a.LaunchIndex, b.LaunchIndex) })
	return instances, nil
}

func (l *launch) complete(instances []*ec2api.Instance) bool {
	return len(instances) > 0 &&
		(len(instances) >= int(l.count) || instances[0].Ended() || time.Since(instances[0].Created) > resumeWindow)
}

// sizeOrJoinLaunch sizes the launch. If that fails because a concurrent call with the same client token has taken the
// resources, it adopts that call's size, so that both complete the same launch.
func (s *Service) sizeOrJoinLaunch(ctx context.Context, call *aws.Call, l *launch) error {
	sizeErr := s.sizeLaunch(ctx, call, l)
	if sizeErr == nil {
		return nil
	}
	v, err := s.read(ctx, call)
	if err != nil {
		return err
	}
	instances, err := l.progress(v.Snapshot)
	if err != nil {
		return err
	}
	if len(instances) == 0 {
		return sizeErr
	}
	l.plan = nil
	return nil
}

// sizeLaunch rehearses the launch, and lowers its count to fit the available addresses and node capacity.
func (s *Service) sizeLaunch(ctx context.Context, call *aws.Call, l *launch) error {
	var fit int32
	var spec machinesapi.Spec
	var rehearsed []*ec2api.Instance
	_, err := update(ctx, s, call, func(c *change) (*core.None, error) {
		c.storage.UseKeys(volume.NewKeyring())
		rehearsed = nil
		for fit = 0; fit < l.count; fit++ {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			i, err := c.launchInstance(l, fit)
			if err == nil {
				err = c.CheckLimits(s.store.Snapshot(call.Account))
			}
			if err != nil && fit < *l.in.MinCount {
				return nil, err
			}
			if err != nil {
				break
			}
			if fit == 0 {
				spec = c.view().machineSpec(i)
			}
			rehearsed = append(rehearsed, i)
		}
		return nil, core.ErrRehearsal
	}, ec2api.SystemAccount)
	if !errors.Is(err, core.ErrRehearsal) {
		return err
	}
	room, err := s.capacityFor(ctx, l.typ, spec, int(fit))
	if err != nil {
		return err
	}
	if room < len(rehearsed) {
		reserved, err := s.roomInOtherReservations(ctx, spec, rehearsed)
		if err != nil {
			return err
		}
		room = min(room+reserved, len(rehearsed))
	}
	l.count = int32(room)
	if l.count < *l.in.MinCount {
		return noCapacity("The nodes have capacity for only %d of %d %s instances.", room, *l.in.MinCount, l.typ.name)
	}
	if spec.Placement.Partition == "" {
		return nil
	}
	if l.plan, err = s.newGroupPlan(ctx, call.Account, spec.Placement.Group); err != nil {
		return err
	}
	if room, err = s.roomInGroup(ctx, l.plan, spec, rehearsed[:room]); err != nil {
		return err
	}
	l.count = int32(room)
	if l.count < *l.in.MinCount {
		group := rehearsed[0].Options.Group
		return noCapacity("The %s placement group '%s' has separate nodes for only %d of %d instances.",
			group.Strategy, group.Name, room, *l.in.MinCount)
	}
	return nil
}

// step launches as many instances as fit into one change. It returns nil if more remain.
func (l *launch) step(c *change) (*api.Reservation, error) {
	instances, err := l.progress(c.Records)
	if err != nil {
		return nil, err
	}
	if err := l.verifyPlan(c.Records, instances); err != nil {
		return nil, err
	}
	for writes := 0; !l.complete(instances); {
		room := c.Room()
		if room < writes {
			return nil, nil
		}
		i, err := c.launchInstance(l, int32(len(instances)))
		if err != nil {
			return nil, err
		}
		instances, writes = append(instances, i), room-c.Room()
	}
	return c.view().launched(instances), nil
}

// verifyPlan checks that no other call has started an instance in the launch's group. A launch that has stored some of
// its instances cannot be sized again.
func (l *launch) verifyPlan(b *records.Snapshot, launched []*ec2api.Instance) error {
	if l.complete(launched) {
		return nil
	}
	err := l.plan.verify(b, func(i *ec2api.Instance) bool { return i.Reservation == l.reservation })
	if err != nil && len(launched) > 0 {
		return noCapacity("Another call started instances in the placement group during this launch.")
	}
	return err
}

// abortLaunch ends a launch that failed midway because a concurrent call took resources that the rehearsal had counted
// on. If fewer than MinCount instances exist, it terminates them. After a store error they stay, for the client's
// retry.
func (s *Service) abortLaunch(ctx context.Context, call *aws.Call, l *launch, cause error) (*api.Reservation, error) {
	if !isClientError(cause) {
		return nil, cause
	}
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	instances, err := l.progress(v.Snapshot)
	if err != nil {
		return nil, err
	}
	if len(instances) >= int(*l.in.MinCount) {
		return v.launched(instances), nil
	}
	reason := ec2api.StateReason{Code: reasonClientError, Message: cause.Error()}
	return nil, cmp.Or(s.terminateAll(ctx, call, instances, reason), cause)
}

func (v *view) launched(instances []*ec2api.Instance) *api.Reservation {
	out := newReservation(v.Account, instances[0].Reservation)
	for _, i := range instances {
		out.Instances = append(out.Instances, v.instance(i))
	}
	return &out
}

// launchInstance stores one instance with its interfaces and volumes.
func (c *change) launchInstance(l *launch, index int32) (*ec2api.Instance, error) {
	in := l.in
	image, err := c.storage.AvailableImage(*in.ImageId)
	if err != nil {
		return nil, err
	}
	i := &ec2api.Instance{
		Head:                c.NewHead(ec2api.KindInstance, l.tags[api.ResourceTypeInstance]),
		Reservation:         l.reservation,
		LaunchIndex:         index,
		LaunchCount:         l.count,
		ClientToken:         resource.Value(in.ClientToken),
		Image:               image.ID,
		Architecture:        image.Architecture,
		RootDevice:          image.RootDevice,
		Zone:                l.zone,
		State:               ec2api.InstancePending,
		Since:               c.Now,
		Launched:            c.Now,
		Starts:              1,
		Metadata:            defaultMetadataOptions(image.IMDSv2),
		TerminateOnShutdown: resource.Value(in.InstanceInitiatedShutdownBehavior) == api.ShutdownBehaviorTerminate,
		DisableTermination:  resource.Value(in.DisableApiTermination),
		DisableStop:         resource.Value(in.DisableApiStop),
		EBSOptimized:        resource.Value(in.EbsOptimized),
	}
	i.Request = l.digest
	if i.UserData, err = c.putUserData(l.userData); err != nil {
		return nil, err
	}
	if err := l.typ.apply(i); err != nil {
		return nil, err
	}
	if err := l.setLaunchMetadata(c.Records, &i.Metadata); err != nil {
		return nil, err
	}
	if credits := resource.Value(in.CreditSpecification).CpuCredits; credits != nil {
		if err := setCredits(i, *credits); err != nil {
			return nil, err
		}
	}
	if name := resource.Value(in.KeyName); name != "" {
		key := keyNamed(c.Records, name)
		if key == nil {
			return nil, core.NotFound(ec2api.KindKeyPair, name)
		}
		i.KeyName, i.PublicKey = key.Name, key.PublicKey
	}
	if l.profile != nil {
		c.associate(i, l.profile)
	}
	if err := c.attachLaunchInterfaces(l, i); err != nil {
		return nil, err
	}
	i.ZoneID = c.s.region.ZoneID(i.Zone)
	if err := c.setLaunchOptions(l, i); err != nil {
		return nil, err
	}
	c.Put(i)
	err = c.storage.CreateLaunchVolumes(image, in.BlockDeviceMappings, i, l.tags[api.ResourceTypeVolume])
	if err != nil {
		return nil, err
	}
	return i, checkHibernation(c.Records, i)
}
