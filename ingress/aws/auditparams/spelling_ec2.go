package auditparams

import (
	"cmp"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws/models"
)

// ec2KeepsXML reports whether CloudTrail records an operation in its wire form, as it does for EC2's newer ones. AWS
// publishes no list; these are the families that public records and rules show.
func ec2KeepsXML(operation string) bool {
	families := []string{
		"FlowLogs", "NatGateway", "LaunchTemplate", "VpcEndpoint", "IamInstanceProfile", "InstanceMetadataOptions",
		"ModifySecurityGroupRules",
	}
	return operation == "ModifyVolume" ||
		slices.ContainsFunc(families, func(family string) bool { return strings.Contains(operation, family) })
}

func (c *compiler) spellEC2XML(member *layout, name string, ref *models.Ref) {
	spelled := cmp.Or(ref.LocationName, name)
	if c.part != Response {
		spelled = strings.ToUpper(spelled[:1]) + spelled[1:]
	}
	if member.kind == kindList {
		member.repeated = true
		if c.part == Response {
			member.wrap("item")
		} else if member.element.kind != kindStructure {
			member.element.wrap("content")
		}
	}
	member.name(spelled)
}

func (c *compiler) spellEC2(member *layout, shape *models.Shape, name string, depth int) {
	spelled := lowerFirst(name)
	if wire := shape.Members[name].LocationName; wire != "" && wire == lowerFirst(wire) {
		spelled = wire
	}
	switch {
	case member.kind != kindList:
	case name == "Tags" && depth > 0 && c.part != Response: // of a tag specification
		spelled = "tags"
	default:
		member.wrap("items")
		set, item := ec2Set(shape.Name, name)
		spelled = cmp.Or(set, spelled)
		if item != "" && member.element.kind == kindText {
			member.element.wrap(item)
		}
	}
	implied := ""
	switch shape.Name + "." + name {
	case "CreateSecurityGroupRequest.Description":
		spelled = "groupDescription"
	case "CreateVolumeRequest.AvailabilityZone":
		spelled = "zone"
	case "ModifySnapshotAttributeRequest.CreateVolumePermission":
		implied = `"attributeType":"CREATE_VOLUME_PERMISSION",`
	case "ModifyImageAttributeRequest.LaunchPermission":
		implied = `"attributeType":"launchPermission",`
	}
	member.name(spelled)
	member.before = implied + member.before
}

// ec2Set returns the names of a list and of its items, where CloudTrail's differ from the model's.
func ec2Set(shape, member string) (set, item string) {
	switch member {
	case "InstanceIds":
		return "instancesSet", "instanceId"
	case "Resources":
		return "resourcesSet", "resourceId"
	case "SecurityGroupIds", "Groups":
		return "groupSet", "groupId"
	case "Tags":
		return "tagSet", ""
	case "TagSpecifications":
		return "tagSpecificationSet", ""
	case "BlockDeviceMappings":
		return "blockDeviceMapping", ""
	case "NetworkInterfaces":
		return "networkInterfaceSet", ""
	case "PrivateIpAddresses":
		if shape == "CreateNetworkInterfaceRequest" {
			return "privateIpAddressesSet", ""
		}
	}
	return "", ""
}

// arrangeEC2 adds the levels that CloudTrail has at the top of a request or response, and the model lacks.
func (c *compiler) arrangeEC2(root *layout) {
	switch {
	case ec2KeepsXML(c.operation) && c.part == Response:
		root.wrap(c.operation + "Response")
	case ec2KeepsXML(c.operation):
		root.wrap(c.operation + "Request")
	case c.operation == "RunInstances" && c.part == Request:
		set := &layout{kind: kindStructure, index: sameStruct, before: `"instancesSet":{"items":[`, after: "]}"}
		rest := []*layout{set}
		for _, member := range root.members {
			switch member.before {
			case `"imageId":`, `"minCount":`, `"maxCount":`, `"keyName":`:
				set.members = append(set.members, member)
			default:
				rest = append(rest, member)
			}
		}
		root.members = rest
	}
}
