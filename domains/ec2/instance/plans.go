package instance

import (
	"cmp"
	"strconv"

	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/domains/ec2/volume"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// The authorization plans of this package's operations, with the quota that each call uses. For launches, see
// launchpolicy.go.

// planStartInstances reserves vCPU quota for the instances that are not already pending or running.
func planStartInstances(p *core.Planner, in *api.StartInstancesRequest) {
	p.UseAll(in.InstanceIds)
	p.Fail(checkInstanceIDs(in.InstanceIds))
	for _, i := range p.Instances(api.DescribeInstancesRequest{InstanceIds: in.InstanceIds}) {
		if !active(*i.State.Name) {
			useVCPUs(p, DimensionVCPUs, *i.InstanceType, 1)
		}
	}
}

// useVCPUs reserves quota for instances of a type. As on AWS, CPU options do not lower the amount.
func useVCPUs(p *core.Planner, dimension, typeName string, count int32) {
	t, err := findInstanceType(typeName)
	p.Fail(err)
	if err == nil {
		p.UseQuota(dimension, int(t.vcpus)*int(count))
	}
}

func planStopInstances(p *core.Planner, in *api.StopInstancesRequest) {
	p.UseAll(in.InstanceIds)
}

func planRebootInstances(p *core.Planner, in *api.RebootInstancesRequest) {
	p.UseAll(in.InstanceIds)
}

func planTerminateInstances(p *core.Planner, in *api.TerminateInstancesRequest) {
	p.UseAll(in.InstanceIds)
}

func planMonitorInstances(p *core.Planner, in *api.MonitorInstancesRequest) {
	p.UseAll(in.InstanceIds)
}

func planUnmonitorInstances(p *core.Planner, in *api.UnmonitorInstancesRequest) {
	p.UseAll(in.InstanceIds)
}

func planGetConsoleOutput(p *core.Planner, in *api.GetConsoleOutputRequest) {
	p.Use(in.InstanceId)
}

func planDescribeInstanceAttribute(p *core.Planner, in *api.DescribeInstanceAttributeRequest) {
	p.Use(in.InstanceId)
}

func planResetInstanceAttribute(p *core.Planner, in *api.ResetInstanceAttributeRequest) {
	p.Use(in.InstanceId)
}

func planModifyInstanceAttribute(p *core.Planner, in *api.ModifyInstanceAttributeRequest) {
	p.Fail(expandAttribute(in)) // both forms of the request have the same keys
	attributes := p.Modify(in.InstanceId)
	attributes.TextValue("InstanceType", in.InstanceType)
	attributes.TextValue("InstanceInitiatedShutdownBehavior", in.InstanceInitiatedShutdownBehavior)
	attributes.TextValue("SriovNetSupport", in.SriovNetSupport)
	attributes.BoolValue("DisableApiStop", in.DisableApiStop)
	attributes.BoolValue("DisableApiTermination", in.DisableApiTermination)
	attributes.BoolValue("EbsOptimized", in.EbsOptimized)
	attributes.BoolValue("EnaSupport", in.EnaSupport)
	attributes.BoolValue("SourceDestCheck", in.SourceDestCheck)
	if in.UserData != nil { // it may hold secrets, and the message of a denial contains every key
		attributes.Text("UserData", new("hidden"))
	}
	attributes.Name("Groups", len(in.Groups) > 0)
	p.UseAll(in.Groups)
	if len(in.BlockDeviceMappings) > 0 {
		attributes.Name("BlockDeviceMapping", true)
		useMappedVolumes(p, in)
	}
}

func useMappedVolumes(p *core.Planner, in *api.ModifyInstanceAttributeRequest) {
	slots := map[string]bool{}
	for _, mapping := range in.BlockDeviceMappings {
		slots[volume.DeviceSlot(resource.Value(mapping.DeviceName))] = true
	}
	for _, v := range p.Volumes(core.Is("attachment.instance-id", in.InstanceId)) {
		if slots[volume.DeviceSlot(resource.Value(core.First(v.Attachments).Device))] {
			p.Use(v.VolumeId)
		}
	}
}

func planModifyInstanceMetadataOptions(p *core.Planner, in *api.ModifyInstanceMetadataOptionsRequest) {
	attributes := p.Modify(in.InstanceId)
	attributes.Text("HttpTokens", in.HttpTokens)
	attributes.Text("HttpEndpoint", in.HttpEndpoint)
	attributes.Text("HttpProtocolIpv6", in.HttpProtocolIpv6)
	attributes.Text("InstanceMetadataTags", in.InstanceMetadataTags)
	attributes.Int("HttpPutResponseHopLimit", in.HttpPutResponseHopLimit)
}

func planModifyPrivateDnsNameOptions(p *core.Planner, in *api.ModifyPrivateDnsNameOptionsRequest) {
	attributes := p.Modify(in.InstanceId)
	attributes.Text("PrivateDnsHostnameType", in.PrivateDnsHostnameType)
	attributes.Bool("EnableResourceNameDnsARecord", in.EnableResourceNameDnsARecord)
	attributes.Bool("EnableResourceNameDnsAAAARecord", in.EnableResourceNameDnsAAAARecord)
}

func planModifyInstanceCpuOptions(p *core.Planner, in *api.ModifyInstanceCpuOptionsRequest) {
	attributes := p.Modify(in.InstanceId)
	attributes.Int("CoreCount", in.CoreCount)
	attributes.Int("ThreadsPerCore", in.ThreadsPerCore)
	attributes.Text("NestedVirtualization", in.NestedVirtualization)
}

func planModifyInstanceMaintenanceOptions(p *core.Planner, in *api.ModifyInstanceMaintenanceOptionsRequest) {
	attributes := p.Modify(in.InstanceId)
	attributes.Text("AutoRecovery", in.AutoRecovery)
	attributes.Text("RebootMigration", in.RebootMigration)
}

func planModifyInstanceCreditSpecification(p *core.Planner, in *api.ModifyInstanceCreditSpecificationRequest) {
	for _, spec := range in.InstanceCreditSpecifications {
		attributes := p.Modify(spec.InstanceId)
		// If an instance is repeated, its last valid value takes effect.
		if credits := resource.Value(spec.CpuCredits); credits == standardCredits || credits == unlimitedCredits {
			attributes.Text("CpuCredits", &credits)
		}
	}
}

func planAssociateIamInstanceProfile(p *core.Planner, in *api.AssociateIamInstanceProfileRequest) {
	p.Use(in.InstanceId).Add("ec2:NewInstanceProfile", passProfile(p, in.IamInstanceProfile, in.InstanceId))
}

func planReplaceIamInstanceProfileAssociation(p *core.Planner, in *api.ReplaceIamInstanceProfileAssociationRequest) {
	id := associatedInstance(p, in.AssociationId)
	p.Use(id).Add("ec2:NewInstanceProfile", passProfile(p, in.IamInstanceProfile, id))
}

func planDisassociateIamInstanceProfile(p *core.Planner, in *api.DisassociateIamInstanceProfileRequest) {
	p.Use(associatedInstance(p, in.AssociationId))
}

// passProfile requires iam:PassRole for the role of a profile, and returns the profile's ARN.
func passProfile(p *core.Planner, spec *api.IamInstanceProfileSpecification, instanceID *string) string {
	if p.Err != nil {
		return ""
	}
	profile, err := findProfile(spec, func(in *iam.GetInstanceProfileRequest) (*iam.GetInstanceProfileResponse, error) {
		out, err := p.Lookup(iam.Service, iam.OpGetInstanceProfile, in)
		found, _ := out.(*iam.GetInstanceProfileResponse)
		return found, err
	})
	if err != nil {
		p.Fail(err)
		return ""
	}
	p.Pass(*profile.Roles[0].Arn, servicePrincipal, p.ARN(api.ResourceTypeInstance, instanceID))
	return *profile.Arn
}

// associatedInstance returns the ID of the instance of a profile association.
func associatedInstance(p *core.Planner, id *string) *string {
	query := &api.DescribeIamInstanceProfileAssociationsRequest{AssociationIds: []string{resource.Value(id)}}
	found := core.Describe[api.DescribeIamInstanceProfileAssociationsResult](p,
		api.OpDescribeIamInstanceProfileAssociations, query)
	return core.First(found.IamInstanceProfileAssociations).InstanceId
}

func planCreatePlacementGroup(p *core.Planner, in *api.CreatePlacementGroupRequest) {
	keys := aws.Keys{}
	keys.AddString("ec2:PlacementGroupStrategy", in.Strategy)
	p.CreateNamed(api.ResourceTypePlacementGroup, resource.Value(in.GroupName), in.TagSpecifications, keys)
}

func planDeletePlacementGroup(p *core.Planner, in *api.DeletePlacementGroupRequest) {
	usePlacementGroup(p, nil, in.GroupName)
}

func planModifyInstancePlacement(p *core.Planner, in *api.ModifyInstancePlacementRequest) {
	attributes := p.Modify(in.InstanceId)
	attributes.Text("Tenancy", in.Tenancy)
	attributes.Text("GroupId", in.GroupId)
	attributes.Int("PartitionNumber", in.PartitionNumber)
	if in.GroupId != nil || in.GroupName != nil {
		attributes.Text("GroupName", new(usePlacementGroup(p, in.GroupId, in.GroupName)))
	}
}

// usePlacementGroup adds the group that a request names, if any, and returns its name.
func usePlacementGroup(p *core.Planner, id, name *string) string {
	if resource.Value(name) != "" {
		p.Resource(api.ResourceTypePlacementGroup, *name)
	}
	switch {
	case resource.Value(id) != "":
		return core.First(p.UsePlacementGroups("group-id", *id))
	case resource.Value(name) != "":
		return core.First(p.UsePlacementGroups("group-name", *name))
	}
	return ""
}

func planCancelSpotInstanceRequests(p *core.Planner, in *api.CancelSpotInstanceRequestsRequest) {
	p.UseAll(in.SpotInstanceRequestIds)
}

func planCreateCapacityReservation(p *core.Planner, in *api.CreateCapacityReservationRequest) {
	zone := p.Zone(in.AvailabilityZone, in.AvailabilityZoneId)
	keys := aws.Keys{}
	keys.AddString("ec2:AvailabilityZone", zone.ZoneName)
	keys.AddString("ec2:AvailabilityZoneId", zone.ZoneId)
	keys.Add("ec2:EbsOptimized", strconv.FormatBool(resource.Value(in.EbsOptimized)))
	keys.Add("ec2:EphemeralStorage", strconv.FormatBool(resource.Value(in.EphemeralStorage)))
	keys.AddString("ec2:EndDate", core.KeyTime(in.EndDate))
	keys.AddString("ec2:EndDateType", choose(in.EndDate == nil, api.EndDateTypeUnlimited, api.EndDateTypeLimited))
	criteria := cmp.Or(resource.Value(in.InstanceMatchCriteria), api.InstanceMatchCriteriaOpen)
	keys.Add("ec2:InstanceMatchCriteria", criteria)
	keys.Add("ec2:Tenancy", cmp.Or(resource.Value(in.Tenancy), api.TenancyDefault))
	keys.AddInt32("ec2:InstanceCount", in.InstanceCount)
	keys.AddString("ec2:InstancePlatform", in.InstancePlatform)
	keys.AddString("ec2:InstanceType", in.InstanceType)
	p.Create(api.ResourceTypeCapacityReservation, in.TagSpecifications, keys)
	p.Fail(checkReservedCount(resource.Value(in.InstanceCount)))
	useVCPUs(p, DimensionReservedVCPUs, resource.Value(in.InstanceType), resource.Value(in.InstanceCount))
}

func planModifyCapacityReservation(p *core.Planner, in *api.ModifyCapacityReservationRequest) {
	attributes := p.Modify(in.CapacityReservationId)
	attributes.Text("EndDate", core.KeyTime(in.EndDate))
	attributes.Text("EndDateType", in.EndDateType)
	attributes.Text("InstanceMatchCriteria", in.InstanceMatchCriteria)
	attributes.Int("InstanceCount", in.InstanceCount)
	if in.InstanceCount == nil {
		return
	}
	p.Fail(checkReservedCount(*in.InstanceCount))
	query := &api.DescribeCapacityReservationsRequest{
		CapacityReservationIds: []string{resource.Value(in.CapacityReservationId)},
	}
	found := core.Describe[api.DescribeCapacityReservationsResult](p, api.OpDescribeCapacityReservations, query)
	for _, r := range found.CapacityReservations {
		useVCPUs(p, DimensionReservedVCPUs, *r.InstanceType, *in.InstanceCount-*r.TotalInstanceCount)
	}
}

func planCancelCapacityReservation(p *core.Planner, in *api.CancelCapacityReservationRequest) {
	p.Use(in.CapacityReservationId)
}

func planModifyInstanceCapacityReservationAttributes(
	p *core.Planner, in *api.ModifyInstanceCapacityReservationAttributesRequest,
) {
	p.Modify(in.InstanceId).Name("CapacityReservationSpecification", true)
	p.Use(targetedReservation(in.CapacityReservationSpecification))
}

func targetedReservation(spec *api.CapacityReservationSpecification) *string {
	return resource.Value(resource.Value(spec).CapacityReservationTarget).CapacityReservationId
}

func planCreateKeyPair(p *core.Planner, in *api.CreateKeyPairRequest) {
	keys := aws.Keys{"ec2:KeyPairType": {cmp.Or(resource.Value(in.KeyType), api.KeyTypeRsa)}}
	p.CreateNamed(api.ResourceTypeKeyPair, resource.Value(in.KeyName), in.TagSpecifications, keys)
}

func planImportKeyPair(p *core.Planner, in *api.ImportKeyPairRequest) {
	p.CreateNamed(api.ResourceTypeKeyPair, resource.Value(in.KeyName), in.TagSpecifications, nil)
}

func planDeleteKeyPair(p *core.Planner, in *api.DeleteKeyPairRequest) {
	useKeyName(p, in.KeyName)
	if in.KeyPairId != nil {
		p.UseKeyPairs("key-pair-id", *in.KeyPairId)
	}
}

func useKeyName(p *core.Planner, name *string) {
	if resource.Value(name) != "" {
		p.Resource(api.ResourceTypeKeyPair, *name)
		p.UseKeyPairs("key-name", *name)
	}
}

func planCreateLaunchTemplate(p *core.Planner, in *api.CreateLaunchTemplateRequest) {
	p.Create(api.ResourceTypeLaunchTemplate, in.TagSpecifications, nil)
}

func planModifyLaunchTemplate(p *core.Planner, in *api.ModifyLaunchTemplateRequest) {
	p.Modify(lookupTemplateID(p, in.LaunchTemplateId, in.LaunchTemplateName)).Text("DefaultVersion", in.DefaultVersion)
}

func planDeleteLaunchTemplate(p *core.Planner, in *api.DeleteLaunchTemplateRequest) {
	p.Use(lookupTemplateID(p, in.LaunchTemplateId, in.LaunchTemplateName))
}

func planCreateLaunchTemplateVersion(p *core.Planner, in *api.CreateLaunchTemplateVersionRequest) {
	p.Use(lookupTemplateID(p, in.LaunchTemplateId, in.LaunchTemplateName))
}

func planDeleteLaunchTemplateVersions(p *core.Planner, in *api.DeleteLaunchTemplateVersionsRequest) {
	p.Use(lookupTemplateID(p, in.LaunchTemplateId, in.LaunchTemplateName))
}

// lookupTemplateID returns the ID of the template that a request identifies by ID or name, or nil.
func lookupTemplateID(p *core.Planner, id, name *string) *string {
	if resource.Value(id) != "" || name == nil {
		return id
	}
	query := &api.DescribeLaunchTemplatesRequest{Filters: []api.Filter{core.Is("launch-template-name", name)}}
	found := core.Describe[api.DescribeLaunchTemplatesResult](p, api.OpDescribeLaunchTemplates, query)
	return core.First(found.LaunchTemplates).LaunchTemplateId
}
