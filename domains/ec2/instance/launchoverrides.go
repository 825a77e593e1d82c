package instance

import (
	"strconv"

	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/domains/ec2/volume"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// overrides are the resources that a launch request specifies itself, instead of leaving them to its template.
type overrides struct {
	// existing has the IDs of resources, and the types whose resources all come from the request.
	existing map[string]bool
	slots    map[string]bool // of new volumes
	devices  map[int32]bool  // of interfaces
}

// overridesOf must see the request before its template is applied.
func overridesOf(in *api.RunInstancesRequest) overrides {
	o := overrides{slots: map[string]bool{}, devices: map[int32]bool{}}
	o.existing = map[string]bool{
		api.ResourceTypeImage:               in.ImageId != nil,
		api.ResourceTypeKeyPair:             in.KeyName != nil,
		api.ResourceTypePlacementGroup:      namesGroup(in.Placement),
		api.ResourceTypeCapacityReservation: in.CapacityReservationSpecification != nil,
		api.ResourceTypeSubnet:              in.SubnetId != nil,
		api.ResourceTypeSecurityGroup:       len(in.SecurityGroups)+len(in.SecurityGroupIds) > 0,
	}
	for _, m := range in.BlockDeviceMappings {
		o.slots[volume.DeviceSlot(resource.Value(m.DeviceName))] = true
		o.existing[resource.Value(resource.Value(m.Ebs).SnapshotId)] = true
	}
	for _, spec := range in.NetworkInterfaces {
		o.devices[deviceIndex(spec)] = true
		o.addInterface(spec)
	}
	return o
}

func (o overrides) addInterface(spec interfaceSpec) {
	o.existing[resource.Value(spec.NetworkInterfaceId)] = true
	o.existing[resource.Value(spec.SubnetId)] = true
	for _, id := range spec.Groups {
		o.existing[id] = true
	}
}

const fromTemplateKey = "ec2:IsLaunchTemplateResource"

// markOverridden records that the request specifies a new volume or an interface, whose ARN does not identify it.
func markOverridden(keys aws.Keys) { keys[fromTemplateKey] = []string{"false"} }

// addTemplateKeys tells each resource of a launch its template, whose ARN may be "", and whether it comes from there.
func (o overrides) addTemplateKeys(targets []aws.Target, template string) {
	for _, target := range targets {
		typ, id := core.SplitARN(target.ARN)
		target.Keys.Add("ec2:LaunchTemplate", template)
		if target.Keys[fromTemplateKey] == nil {
			target.Keys.Add(fromTemplateKey, strconv.FormatBool(template != "" && !o.existing[typ] && !o.existing[id]))
		}
	}
}
