package instance

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/domains/ec2/volume"
	"github.com/mulgadc/spinifex/domains/ec2/vpc"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// resolver plans a launch. It resolves what the request implies, so that policies and quotas also cover templates,
// defaults and names.
type resolver struct {
	*core.Planner
}

func planRunInstances(p *core.Planner, in *api.RunInstancesRequest) {
	q := &resolver{Planner: p}
	template := q.template(in)
	q.launch(in)
	p.Create(api.ResourceTypeInstance, in.TagSpecifications, nil)
	for _, target := range p.Targets {
		target.Keys.Add("ec2:LaunchTemplate", template)
		if _, id := core.SplitARN(target.ARN); id == core.NewID {
			maps.Copy(target.Keys, p.Located(nil, in.SubnetId, nil))
		}
	}
}

// planRequestSpotInstances plans the equivalent launch. As on AWS, policies do not name its instances and volumes.
func planRequestSpotInstances(p *core.Planner, in *api.RequestSpotInstancesRequest) {
	p.Create(api.ResourceTypeSpotInstancesRequest, in.TagSpecifications, nil)
	run, err := spotLaunch(in)
	if err != nil {
		p.Fail(err)
		return
	}
	q := &resolver{Planner: p}
	q.launch(run)
	if zone := resource.Value(run.Placement).AvailabilityZone; zone != nil { // launch may have chosen it
		in.LaunchSpecification.Placement = cmp.Or(in.LaunchSpecification.Placement, &api.SpotPlacement{})
		in.LaunchSpecification.Placement.AvailabilityZone = zone
	}
	p.Targets = slices.DeleteFunc(p.Targets, func(target aws.Target) bool {
		typ, _ := core.SplitARN(target.ARN)
		return typ == api.ResourceTypeInstance || typ == api.ResourceTypeVolume
	})
}

// launch adds every resource that a launch uses or creates.
func (q *resolver) launch(in *api.RunInstancesRequest) {
	q.Fail(checkLaunch(in))
	if q.Err != nil {
		return
	}
	specs, err := launchInterfaces(in)
	q.Fail(err)
	typ, err := findInstanceType(cmp.Or(resource.Value(in.InstanceType), defaultInstanceType))
	q.Fail(err)
	if q.Err != nil {
		return
	}
	var earlier []api.Instance
	if in.ClientToken != nil {
		sameToken := core.OneOf("reservation-id", reservationID(q.Call, in.ClientToken))
		earlier = q.Instances(api.DescribeInstancesRequest{Filters: []api.Filter{sameToken}})
	}
	if leavesZoneOpen(in, specs) {
		q.completeZone(in, typ, earlier)
	}
	var place api.Placement
	var interfaces int64
	for _, spec := range specs {
		if subnet := q.networkInterface(in, spec); subnet != nil {
			place.AvailabilityZone = subnet.AvailabilityZone
		}
		if spec.NetworkInterfaceId == nil {
			interfaces++
		}
	}
	useKeyName(q.Planner, in.KeyName)
	q.Use(targetedReservation(in.CapacityReservationSpecification))
	image := q.image(*in.ImageId)
	gib := q.volumes(in.BlockDeviceMappings, image, resource.Value(place.AvailabilityZone))
	q.instance(in, typ, image, place)

	// A retry must not be charged for the quota that the first call used.
	count := int64(min(*in.MaxCount, maxLaunch)) - int64(len(earlier))
	q.QuotaUse = []aws.Use{{Dimension: DimensionVCPUs, Amount: count * int64(typ.vcpus)},
		{Dimension: vpc.DimensionInterfaces, Amount: count * interfaces},
		{Dimension: volume.DimensionGiB, Amount: count * gib}}
}

// instance adds the new instance with its placement group and its role.
func (q *resolver) instance(in *api.RunInstancesRequest, typ instanceType, image api.Image, place api.Placement) {
	options := defaultMetadataOptions(image.ImdsSupport != nil)
	q.Fail(setMetadataOptions(&options, resource.Value(in.MetadataOptions)))
	requested := resource.Value(in.Placement)
	place.GroupName = new(usePlacementGroup(q.Planner, requested.GroupId, requested.GroupName))
	planned := api.Instance{
		InstanceType:    &typ.name,
		EbsOptimized:    in.EbsOptimized,
		MetadataOptions: metadataOptions(options),
		Placement:       &place,
	}
	if isSpot(in) {
		planned.InstanceLifecycle = new(api.InstanceLifecycleTypeSpot)
	}
	if hasProfile(in.IamInstanceProfile) {
		arn := passProfile(q.Planner, in.IamInstanceProfile, new(core.NewID))
		planned.IamInstanceProfile = &api.IamInstanceProfile{Arn: &arn}
	}
	keys := core.InstanceKeys(q.Call, planned)
	keys.Add("ec2:PlacementGroup", q.ARN(api.ResourceTypePlacementGroup, place.GroupName))
	q.Create(api.ResourceTypeInstance, nil, keys)
}

// template completes the input from its launch template, and returns the template's ARN or "".
func (q *resolver) template(in *api.RunInstancesRequest) (arn string) {
	if in.LaunchTemplate == nil {
		return ""
	}
	query, err := versionRequest(in.LaunchTemplate)
	q.Fail(err)
	found := core.Describe[api.DescribeLaunchTemplateVersionsResult](q.Planner,
		api.OpDescribeLaunchTemplateVersions, query)
	for _, version := range found.LaunchTemplateVersions {
		q.Use(version.LaunchTemplateId)
		arn = q.ARN(api.ResourceTypeLaunchTemplate, version.LaunchTemplateId)
		q.Fail(applyTemplate(in, version))
	}
	return arn
}

// networkInterface adds an interface with its subnet and groups, and returns the subnet or nil.
func (q *resolver) networkInterface(in *api.RunInstancesRequest, spec interfaceSpec) *api.Subnet {
	if spec.NetworkInterfaceId != nil {
		query := &api.DescribeNetworkInterfacesRequest{NetworkInterfaceIds: []string{*spec.NetworkInterfaceId}}
		found := core.Describe[api.DescribeNetworkInterfacesResult](q.Planner, api.OpDescribeNetworkInterfaces, query)
		for _, eni := range found.NetworkInterfaces {
			spec.SubnetId = eni.SubnetId
			for _, g := range eni.Groups {
				spec.Groups = append(spec.Groups, *g.GroupId)
			}
		}
	}
	q.UseAll(spec.Groups)
	subnet := q.subnet(spec.SubnetId, resource.Value(in.Placement))
	if subnet == nil { // the handler reports the error
		q.Resource(api.ResourceTypeNetworkInterface, cmp.Or(resource.Value(spec.NetworkInterfaceId), core.NewID))
		q.Resource(api.ResourceTypeSubnet, cmp.Or(resource.Value(spec.SubnetId), "*"))
		return nil
	}
	q.Use(subnet.SubnetId)
	keys := q.InterfaceKeys(subnet.VpcId, subnet.SubnetId, subnet.AvailabilityZone)
	public := len(in.NetworkInterfaces) <= 1 && *cmp.Or(spec.AssociatePublicIpAddress, subnet.MapPublicIpOnLaunch)
	keys.AddBool("ec2:AssociatePublicIpAddress", &public)
	shared := q.Resource(api.ResourceTypeNetworkInterface, cmp.Or(resource.Value(spec.NetworkInterfaceId), core.NewID))
	for name, values := range keys {
		addOnce(shared, name, values[0])
	}
	names := in.SecurityGroups
	if len(names)+len(spec.Groups) == 0 {
		names = []string{vpc.DefaultGroup}
	}
	if len(names) > 0 {
		for _, g := range q.SecurityGroups(core.Is("vpc-id", subnet.VpcId), core.OneOf("group-name", names...)) {
			q.Use(g.GroupId)
		}
	}
	return subnet
}

// subnet returns the subnet that launchSubnet chooses, or nil.
func (q *resolver) subnet(id *string, place api.Placement) *api.Subnet {
	query := &api.DescribeSubnetsRequest{SubnetIds: []string{resource.Value(id)}}
	if id == nil {
		query = &api.DescribeSubnetsRequest{
			Filters: []api.Filter{filterBy("default-for-az", "true"),
				filterBy("availability-zone", cmp.Or(resource.Value(place.AvailabilityZone), "*")),
				filterBy("availability-zone-id", cmp.Or(resource.Value(place.AvailabilityZoneId), "*"))},
		}
	}
	found := core.Describe[api.DescribeSubnetsResult](q.Planner, api.OpDescribeSubnets, query).Subnets
	if len(found) == 0 {
		return nil
	}
	return new(slices.MinFunc(found,
		func(a, b api.Subnet) int { return cmp.Compare(*a.AvailabilityZone, *b.AvailabilityZone) }))
}

func filterBy(name string, values ...string) api.Filter {
	return api.Filter{Name: &name, Values: values}
}

func (q *resolver) image(id string) api.Image {
	keys := q.Resource(api.ResourceTypeImage, id)
	query := &api.DescribeImagesRequest{ImageIds: []string{id}}
	image := core.First(core.Describe[api.DescribeImagesResult](q.Planner, api.OpDescribeImages, query).Images)
	keys.AddString("ec2:Owner", cmp.Or(image.ImageOwnerAlias, image.OwnerId))
	keys.AddBool("ec2:Public", image.Public)
	addTags(keys, image.Tags)
	return image
}

// volumes adds the new volumes and the snapshots that the request names, and returns the total size. The volumes share
// one ARN, whose ec2:VolumeSize is the largest size, and whose ec2:Encrypted is true only if all are encrypted.
func (q *resolver) volumes(mappings []api.BlockDeviceMapping, image api.Image, zone string) (gib int64) {
	devices := map[string]api.EbsBlockDevice{}
	for _, m := range image.BlockDeviceMappings {
		devices[volume.DeviceSlot(resource.Value(m.DeviceName))] = resource.Value(m.Ebs)
	}
	if len(mappings) > 2*volume.MaxAttached { // each may cost a lookup
		q.Err = cmp.Or[error](q.Err,
			volume.InvalidMapping("An instance can have at most %d volumes.", volume.MaxAttached))
	}
	for _, m := range mappings {
		slot := volume.DeviceSlot(resource.Value(m.DeviceName))
		ebs := resource.Value(m.Ebs)
		if id := resource.Value(ebs.SnapshotId); id != "" && id != resource.Value(devices[slot].SnapshotId) {
			ebs.VolumeSize = cmp.Or(ebs.VolumeSize, q.snapshot(id).VolumeSize)
		}
		if ebs.SnapshotId != nil && *ebs.SnapshotId != resource.Value(devices[slot].SnapshotId) {
			ebs.Encrypted = cmp.Or(ebs.Encrypted, new(false)) // it does not inherit the replaced snapshot's encryption
		}
		fillMembers(&ebs, new(devices[slot]))
		devices[slot] = ebs
		if m.NoDevice != nil {
			delete(devices, slot)
		}
	}
	keys, largest := q.Resource(api.ResourceTypeVolume, "*"), int32(0)
	encrypted := true
	for _, d := range devices {
		if encrypted && q.Err == nil {
			encrypted, q.Err = volume.WillBeEncrypted(q.Lookup, d.Encrypted, d.SnapshotId)
		}
		gib += int64(min(resource.Value(d.VolumeSize), volume.MaxSize))
		largest = max(largest, resource.Value(d.VolumeSize))
		addOnce(keys, "ec2:VolumeType", cmp.Or(resource.Value(d.VolumeType), api.VolumeTypeGp2))
	}
	addOnce(keys, "ec2:VolumeSize", fmt.Sprint(largest))
	addOnce(keys, "ec2:Encrypted", strconv.FormatBool(encrypted))
	addOnce(keys, "ec2:AvailabilityZone", zone)
	return gib
}

func (q *resolver) snapshot(id string) api.Snapshot {
	keys := q.Resource(api.ResourceTypeSnapshot, id)
	query := &api.DescribeSnapshotsRequest{SnapshotIds: []string{id}}
	found := core.First(core.Describe[api.DescribeSnapshotsResult](q.Planner, api.OpDescribeSnapshots, query).Snapshots)
	addOnce(keys, "ec2:Owner", resource.Value(found.OwnerId))
	addTags(keys, found.Tags)
	return found
}

func addTags(keys aws.Keys, tags []api.Tag) {
	for _, t := range tags {
		addOnce(keys, "aws:ResourceTag/"+strings.ToLower(*t.Key), *t.Value)
		addOnce(keys, "ec2:ResourceTag/"+strings.ToLower(*t.Key), *t.Value)
	}
}

func addOnce(keys aws.Keys, name, value string) {
	if !slices.Contains(keys[name], value) {
		keys.Add(name, value)
	}
}
