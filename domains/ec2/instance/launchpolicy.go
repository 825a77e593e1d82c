package instance

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/domains/ec2/volume"
	"github.com/mulgadc/spinifex/domains/ec2/vpc"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// launch applies the template of a RunInstances call, and adds every resource that the launch uses or creates.
func (q *resolver) launch(in *api.RunInstancesRequest) {
	template := q.template(in)
	q.err = cmp.Or(q.err, checkLaunch(in))
	if q.err != nil {
		return
	}
	specs, specErr := launchInterfaces(in)
	typ, typeErr := findInstanceType(cmp.Or(resource.Value(in.InstanceType), defaultInstanceType))
	q.err = cmp.Or(specErr, typeErr)
	if q.err != nil {
		return
	}
	var earlier []api.Instance
	if in.ClientToken != nil {
		sameToken := filterBy("reservation-id", reservationID(q.call, in.ClientToken))
		earlier = q.instances(api.DescribeInstancesRequest{Filters: []api.Filter{sameToken}})
	}
	if leavesZoneOpen(in, specs) {
		q.completeZone(in, typ, earlier)
	}
	var zone string
	var interfaces int64
	for _, spec := range specs {
		zone = cmp.Or(q.networkInterface(in, spec), zone)
		if spec.NetworkInterfaceId == nil {
			interfaces++
		}
	}
	if name := resource.Value(in.KeyName); name != "" {
		q.key(name)
	}
	image := q.image(*in.ImageId)
	gib := q.volumes(in.BlockDeviceMappings, image, zone)

	arn := q.addResource(api.ResourceTypeInstance, "*")
	options := defaultMetadataOptions(image.ImdsSupport != nil)
	q.err = cmp.Or(q.err, setMetadataOptions(&options, resource.Value(in.MetadataOptions)))
	planned := api.Instance{
		InstanceType:    &typ.name,
		EbsOptimized:    in.EbsOptimized,
		MetadataOptions: metadataOptions(options),
		Placement:       &api.Placement{AvailabilityZone: &zone},
	}
	if isSpot(in) {
		planned.InstanceLifecycle = new(api.InstanceLifecycleTypeSpot)
	}
	q.set(arn, "ec2:PlacementGroup", q.placementGroup(resource.Value(in.Placement)))
	q.capacityTarget(in.CapacityReservationSpecification)
	if hasProfile(in.IamInstanceProfile) {
		planned.IamInstanceProfile = &api.IamInstanceProfile{Arn: new(q.passRole(in.IamInstanceProfile, arn))}
	}
	for key, value := range instanceKeys(planned) {
		q.set(arn, key, value)
	}
	for _, arn := range q.Resources {
		q.set(arn, "ec2:LaunchTemplate", template)
	}

	// A retry must not be charged for the quota that the first call used.
	count := int64(min(*in.MaxCount, maxLaunch)) - int64(len(earlier))
	q.QuotaUse = []aws.Use{{Dimension: DimensionVCPUs, Amount: count * int64(typ.vcpus)},
		{Dimension: vpc.DimensionInterfaces, Amount: count * interfaces},
		{Dimension: volume.DimensionGiB, Amount: count * gib}}
}

// template completes the input from its launch template, and returns the template's ARN or "".
func (q *resolver) template(in *api.RunInstancesRequest) (arn string) {
	if in.LaunchTemplate == nil {
		return ""
	}
	query, err := versionRequest(in.LaunchTemplate)
	q.err = err
	found := describe[api.DescribeLaunchTemplateVersionsResult](q, api.OpDescribeLaunchTemplateVersions, query)
	for _, version := range found.LaunchTemplateVersions {
		arn = q.addResource(api.ResourceTypeLaunchTemplate, *version.LaunchTemplateId)
		q.err = applyTemplate(in, version)
	}
	return arn
}

// networkInterface adds an interface with its subnet and groups, and returns its zone.
func (q *resolver) networkInterface(in *api.RunInstancesRequest, spec interfaceSpec) (zone string) {
	arn := q.addResource(api.ResourceTypeNetworkInterface, cmp.Or(resource.Value(spec.NetworkInterfaceId), "*"))
	if spec.NetworkInterfaceId != nil {
		query := &api.DescribeNetworkInterfacesRequest{NetworkInterfaceIds: []string{*spec.NetworkInterfaceId}}
		found := describe[api.DescribeNetworkInterfacesResult](q, api.OpDescribeNetworkInterfaces, query)
		for _, eni := range found.NetworkInterfaces {
			spec.SubnetId = eni.SubnetId
			for _, g := range eni.Groups {
				spec.Groups = append(spec.Groups, *g.GroupId)
			}
		}
	}
	for _, id := range spec.Groups {
		q.addResource(api.ResourceTypeSecurityGroup, id)
	}
	subnet := q.subnet(spec.SubnetId, resource.Value(in.Placement))
	if subnet == nil { // the handler reports the error
		q.addResource(api.ResourceTypeSubnet, cmp.Or(resource.Value(spec.SubnetId), "*"))
		return ""
	}
	public := len(in.NetworkInterfaces) <= 1 && *cmp.Or(spec.AssociatePublicIpAddress, subnet.MapPublicIpOnLaunch)
	q.set(arn, "ec2:AssociatePublicIpAddress", strconv.FormatBool(public))
	q.set(arn, "ec2:Subnet", q.addResource(api.ResourceTypeSubnet, *subnet.SubnetId))
	q.set(arn, "ec2:Vpc", core.ARN(q.call, api.ResourceTypeVpc, *subnet.VpcId))
	q.set(arn, "ec2:AvailabilityZone", *subnet.AvailabilityZone)
	var names []string
	for _, name := range in.SecurityGroups {
		names = append(names, escapeFilter(name))
	}
	if len(names)+len(spec.Groups) == 0 {
		names = []string{vpc.DefaultGroup}
	}
	if len(names) > 0 {
		query := &api.DescribeSecurityGroupsRequest{
			Filters: []api.Filter{filterBy("vpc-id", *subnet.VpcId), filterBy("group-name", names...)}}
		found := describe[api.DescribeSecurityGroupsResult](q, api.OpDescribeSecurityGroups, query)
		for _, g := range found.SecurityGroups {
			q.addResource(api.ResourceTypeSecurityGroup, *g.GroupId)
		}
	}
	return *subnet.AvailabilityZone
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
	found := describe[api.DescribeSubnetsResult](q, api.OpDescribeSubnets, query).Subnets
	if len(found) == 0 {
		return nil
	}
	return new(slices.MinFunc(found,
		func(a, b api.Subnet) int { return cmp.Compare(*a.AvailabilityZone, *b.AvailabilityZone) }))
}

func (q *resolver) image(id string) (image api.Image) {
	arn := q.addResource(api.ResourceTypeImage, id)
	query := &api.DescribeImagesRequest{ImageIds: []string{id}}
	for _, image = range describe[api.DescribeImagesResult](q, api.OpDescribeImages, query).Images {
		q.set(arn, "ec2:ImageID", id)
		q.set(arn, "ec2:Owner", resource.Value(cmp.Or(image.ImageOwnerAlias, image.OwnerId)))
		q.set(arn, "ec2:Public", strconv.FormatBool(resource.Value(image.Public)))
		q.setTags(arn, image.Tags)
	}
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
		q.err = cmp.Or[error](q.err,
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
	arn, largest := q.addResource(api.ResourceTypeVolume, "*"), int32(0)
	encrypted := true
	for _, d := range devices {
		if encrypted && q.err == nil {
			encrypted, q.err = volume.WillBeEncrypted(q.lookup, d.Encrypted, d.SnapshotId)
		}
		gib += int64(min(resource.Value(d.VolumeSize), volume.MaxSize))
		largest = max(largest, resource.Value(d.VolumeSize))
		q.set(arn, "ec2:VolumeType", cmp.Or(resource.Value(d.VolumeType), api.VolumeTypeGp2))
	}
	q.set(arn, "ec2:VolumeSize", fmt.Sprint(largest))
	q.set(arn, "ec2:Encrypted", strconv.FormatBool(encrypted))
	q.set(arn, "ec2:AvailabilityZone", zone)
	return gib
}

func (q *resolver) snapshot(id string) (snapshot api.Snapshot) {
	arn := q.addResource(api.ResourceTypeSnapshot, id)
	query := &api.DescribeSnapshotsRequest{SnapshotIds: []string{id}}
	for _, snapshot = range describe[api.DescribeSnapshotsResult](q, api.OpDescribeSnapshots, query).Snapshots {
		q.set(arn, "ec2:Owner", resource.Value(snapshot.OwnerId))
		q.setTags(arn, snapshot.Tags)
	}
	return snapshot
}
