package compute

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/foundation/aws/api/ec2"
)

func instance() mapping.Type {
	readAttribute := func(name, result string) mapping.Call {
		return mapping.Call{In: ec2.DescribeInstanceAttributeRequest{Attribute: &name}, Result: result}
	}
	return ec2Resource(ec2.ResourceTypeInstance, "InstanceId", mapping.Type{
		NotFound: []string{"InvalidInstanceID.NotFound"},
		Rename: map[string]string{
			"AvailabilityZone":                   "Placement.AvailabilityZone",
			"AvailabilityZoneId":                 "Placement.AvailabilityZoneId",
			"PlacementGroupName":                 "Placement.GroupName",
			"Tenancy":                            "Placement.Tenancy",
			"IamInstanceProfile":                 "IamInstanceProfile.Name",
			"Monitoring":                         "Monitoring.Enabled",
			"NetworkInterfaces.GroupSet":         "Groups",
			"PrivateDnsNameOptions.HostnameType": "PrivateDnsHostnameType",
		},
		Normalize: normalizeInstance,
		Create: mapping.Call{
			In:     ec2.RunInstancesRequest{},
			Args:   mapping.Args{"MinCount": 1, "MaxCount": 1},
			Edit:   tagVolumes,
			Result: "Instances[0]",
		},
		Updates:  append(instanceUpdates(), setDeleteOnTermination()),
		Defaults: instanceDefaults(),
		Replaces: deviceReplacements,
		Parts:    mapping.Parts{List: attachedVolumes},
		Accept:   []string{"PropagateTagsToVolumeOnCreation"},
		Fixed:    mapping.Args{"EnclaveOptions.Enabled": false, "Tenancy": "default", "Affinity": "default"},
		Refuse: []string{
			"AdditionalInfo", "ElasticInferenceAccelerators", "KernelId", "LicenseSpecifications", "RamdiskId",
		},
		Read: mapping.Call{In: ec2.DescribeInstancesRequest{}, Result: "Reservations[0].Instances[0]"},
		Drift: map[string]mapping.Call{
			"DisableApiTermination": readAttribute("disableApiTermination", "DisableApiTermination.Value"),
			"UserData":              readAttribute("userData", "UserData.Value"),
			"Monitoring":            {Result: "Monitoring.State=='enabled'"},
			"SecurityGroupIds":      {Func: readInstanceGroups},
			"IamInstanceProfile":    {Func: readProfile},
			"Volumes":               {Func: readVolumes},
			// EC2 describes these together with what images, launch templates and attachments add.
			"BlockDeviceMappings": {},
			"NetworkInterfaces":   {},
			"SecurityGroups":      {},
			"ImageId":             {},
		},
		Delete: mapping.Call{In: ec2.TerminateInstancesRequest{}},
		Attributes: mapping.Args{
			"PrivateIp":     "${out.PrivateIpAddress}",
			"PublicIp":      "${out.PublicIpAddress || ''}",
			"PublicDnsName": "${out.PublicDnsName || ''}",
		},
		Ready:  "State.Name=='running' || State.Name=='stopped'",
		Failed: "State.Name=='terminated' && (StateReason.Message || State.Name)",
		Gone:   "State.Name=='terminated'",
	})
}

func normalizeInstance(properties provider.Properties) {
	// Templates pass an optional parameter as an empty string.
	maps.DeleteFunc(properties, func(_ string, value any) bool { return value == "" })
	for _, device := range mapping.List(properties["BlockDeviceMappings"]) {
		if mapping.Object(device)["NoDevice"] != nil {
			mapping.Object(device)["NoDevice"] = ""
		}
	}
	// The Ref of a group without a VpcId is its name, and AWS accepts it among the IDs.
	var ids []any
	for _, group := range mapping.List(properties["SecurityGroupIds"]) {
		if name, ok := group.(string); ok && groupMember(name) == "GroupName" {
			properties["SecurityGroups"] = append(mapping.List(properties["SecurityGroups"]), name)
		} else {
			ids = append(ids, group)
		}
		properties["SecurityGroupIds"] = ids
	}
}

func tagVolumes(_ context.Context, s *mapping.Step, in any) error {
	launch := in.(*ec2.RunInstancesRequest)
	if s.Properties["PropagateTagsToVolumeOnCreation"] == true && len(launch.TagSpecifications) > 0 {
		volumes := launch.TagSpecifications[0]
		volumes.ResourceType = new(ec2.ResourceTypeVolume)
		launch.TagSpecifications = append(launch.TagSpecifications, volumes)
	}
	return nil
}

func readInstanceGroups(_ context.Context, s *mapping.Step) (any, error) {
	var groups []any
	for _, group := range mapping.List(mapping.Get(s.Out, "SecurityGroups")) {
		name := mapping.Get(group, "GroupName")
		if slices.Contains(mapping.List(s.Request.Properties["SecurityGroupIds"]), name) {
			groups = append(groups, name)
		} else if !slices.Contains(mapping.List(s.Properties["SecurityGroups"]), name) {
			groups = append(groups, mapping.Get(group, "GroupId"))
		}
	}
	return groups, nil
}

func readProfile(_ context.Context, s *mapping.Step) (any, error) {
	arn := textAt(s.Out, "IamInstanceProfile.Arn")
	return arn[strings.LastIndexByte(arn, '/')+1:], nil
}

// readVolumes reads only the declared volumes, because images and other resources attach more.
func readVolumes(_ context.Context, s *mapping.Step) (any, error) {
	var volumes []any
	for _, declared := range mapping.List(s.Properties["Volumes"]) {
		for _, device := range mapping.List(mapping.Get(s.Out, blockDevices)) {
			if id := textAt(device, "Ebs.VolumeId"); id == textAt(declared, "VolumeId") {
				volumes = append(volumes, mapping.Args{"VolumeId": id, "Device": textAt(device, "DeviceName")})
			}
		}
	}
	return volumes, nil
}
