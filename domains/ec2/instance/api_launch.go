package instance

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// resumeWindow is how long a repeated call completes a launch that was interrupted between two changes. It is shorter
// than terminated instances are remembered, so that none of them is launched again.
const resumeWindow = 10 * time.Minute

// launch is a RunInstances call whose input has been checked.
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
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	made, err := l.progress(v.Snapshot)
	if err != nil {
		return nil, err
	}
	if l.complete(made) {
		return v.launched(made), nil
	}
	if namesProfile(l.in.IamInstanceProfile) {
		if l.profile, err = s.profile(ctx, call, l.in.IamInstanceProfile); err != nil {
			return nil, err
		}
	}
	if len(made) == 0 {
		if err := s.sizeLaunch(ctx, call, l); err != nil {
			return nil, err
		}
	}
	for {
		out, err := update(ctx, s, call, l.step, ec2api.SystemAccount)
		if err != nil {
			return s.cutShort(ctx, call, l, err)
		}
		if out != nil {
			return out, nil
		}
	}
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
	if l.zone, err = s.region.ZoneOf(core.OptionalString(resource.Value(place.AvailabilityZone)), place.AvailabilityZoneId); err != nil {
		return nil, err
	}
	if l.interfaces, err = launchInterfaces(&in); err != nil {
		return nil, err
	}
	if l.tags, err = launchTags(&in); err != nil {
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
func (l *launch) progress(b *records.Snapshot) (made []*ec2api.Instance, err error) {
	for i := range records.Each[ec2api.Instance](b) {
		if i.Reservation != l.reservation {
			continue
		}
		if i.Request != l.digest {
			return nil, aws.Errorf("IdempotentParameterMismatch",
				"Arguments on this idempotent request are inconsistent with arguments used in previous request(s).")
		}
		made, l.count = append(made, i), i.LaunchCount
	}
	slices.SortFunc(made, func(a, b *ec2api.Instance) int { return cmp.Compare(a.LaunchIndex, b.LaunchIndex) })
	return made, nil
}

func (l *launch) complete(made []*ec2api.Instance) bool {
	return len(made) > 0 && (len(made) >= int(l.count) || made[0].Ended() || time.Since(made[0].Created) > resumeWindow)
}

// sizeLaunch rehearses the launch, and lowers its count to what addresses and nodes have room for.
func (s *Service) sizeLaunch(ctx context.Context, call *aws.Call, l *launch) error {
	var fit int32
	var spec machinesapi.Spec
	_, err := update(ctx, s, call, func(c *change) (*core.None, error) {
		for fit = 0; fit < l.count; fit++ {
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
		}
		return nil, core.ErrRehearsal
	}, ec2api.SystemAccount)
	if !errors.Is(err, core.ErrRehearsal) {
		return err
	}
	room, err := s.room(ctx, l.typ, spec, int(fit))
	if err != nil {
		return err
	}
	if l.count = int32(room); l.count < *l.in.MinCount {
		return noCapacity("The nodes have capacity for only %d of %d %s instances.", room, *l.in.MinCount, l.typ.name)
	}
	return nil
}

// step launches the instances that fit into one change. It returns nil while there are more.
func (l *launch) step(c *change) (*api.Reservation, error) {
	made, err := l.progress(c.Records)
	if err != nil {
		return nil, err
	}
	for writes := 0; !l.complete(made); {
		room := c.Room()
		if room < writes {
			return nil, nil
		}
		i, err := c.launchInstance(l, int32(len(made)))
		if err != nil {
			return nil, err
		}
		made, writes = append(made, i), room-c.Room()
	}
	return c.view().launched(made), nil
}

// cutShort ends a launch of which a step was refused, because another call took what the rehearsal had counted on.
// Fewer instances than MinCount are terminated. After a fault of the store they stay, for the client's retry.
func (s *Service) cutShort(ctx context.Context, call *aws.Call, l *launch, cause error) (*api.Reservation, error) {
	if !isRefusal(cause) {
		return nil, cause
	}
	v, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	made, err := l.progress(v.Snapshot)
	if err != nil {
		return nil, err
	}
	if len(made) >= int(*l.in.MinCount) {
		return v.launched(made), nil
	}
	reason := ec2api.StateReason{Code: reasonClientError, Message: cause.Error()}
	return nil, cmp.Or(s.terminateAll(ctx, call, made, reason), cause)
}

func (v *view) launched(made []*ec2api.Instance) *api.Reservation {
	out := newReservation(v.Account, made[0].Reservation)
	for _, i := range made {
		out.Instances = append(out.Instances, v.instance(i))
	}
	return &out
}

// launchInstance puts one instance with its interfaces and volumes.
func (c *change) launchInstance(l *launch, index int32) (*ec2api.Instance, error) {
	in := l.in
	image, err := c.storage.AvailableImage(*in.ImageId)
	if err != nil {
		return nil, err
	}
	i := &ec2api.Instance{
		Head: c.NewHead(ec2api.KindInstance, l.tags[api.ResourceTypeInstance]), Reservation: l.reservation,
		LaunchIndex: index, LaunchCount: l.count, ClientToken: resource.Value(in.ClientToken),
		Image: image.ID, Architecture: image.Architecture, RootDevice: image.RootDevice,
		Zone: l.zone, State: ec2api.InstancePending, Since: c.Now, Launched: c.Now, Starts: 1,
		UserData: c.putUserData(l.userData), Metadata: defaultMetadataOptions(image.IMDSv2),
		TerminateOnShutdown: resource.Value(in.InstanceInitiatedShutdownBehavior) == api.ShutdownBehaviorTerminate,
		DisableTermination:  resource.Value(in.DisableApiTermination), DisableStop: resource.Value(in.DisableApiStop),
		EBSOptimized: resource.Value(in.EbsOptimized),
	}
	i.Request = l.digest
	if err := cmp.Or(l.typ.apply(i), setMetadataOptions(&i.Metadata, resource.Value(in.MetadataOptions))); err != nil {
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
	if err := c.connect(l, i); err != nil {
		return nil, err
	}
	i.ZoneID = c.s.region.ZoneID(i.Zone)
	c.Put(i)
	return i, c.storage.CreateLaunchVolumes(image, in.BlockDeviceMappings, i.ID, i.Zone, l.tags[api.ResourceTypeVolume])
}
