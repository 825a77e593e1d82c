package core

import (
	"reflect"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// Finds returns the lookups for resources that a call identifies by name, by IP address, or by the ID of an association
// or attachment.
func Finds(_ *aws.Call, in any) (all []aws.Find) {
	v := reflect.Indirect(reflect.ValueOf(in))
	for i := range v.NumField() {
		given, _ := v.Field(i).Interface().(*string)
		if given == nil {
			continue
		}
		switch v.Type().Field(i).Name {
		case "GroupName":
			// A filter would match groups of that name in every VPC.
			byName := Look(api.ResourceTypeSecurityGroup, "", "SecurityGroups", "GroupId", "")
			byName.Ask = func(in any, names []string) { in.(*api.DescribeSecurityGroupsRequest).GroupNames = names }
			all = append(all, aws.Find{Operation: api.OpDescribeSecurityGroups, Look: byName, Name: *given})
		case "LaunchTemplateName":
			all = append(all, aws.Find{
				Operation: api.OpDescribeLaunchTemplates,
				Name:      *given,
				Look: Look(api.ResourceTypeLaunchTemplate, "launch-template-name", "LaunchTemplates",
					"LaunchTemplateId", ""),
			})
		case "PublicIp":
			all = append(all, aws.Find{
				Operation: api.OpDescribeAddresses,
				Look:      Look(api.ResourceTypeElasticIp, "public-ip", "Addresses", "AllocationId", ""),
				Name:      *given,
			})
		default:
			all = append(all, ownerLookups(*given)...)
		}
	}
	return all
}

// ownerLookups returns the lookups for the resource that owns an association or attachment ID, or nil for any other ID.
func ownerLookups(id string) (all []aws.Find) {
	add := func(operation, typ, filter, list, member string) {
		all = append(all, aws.Find{Operation: operation, Look: Look(typ, filter, list, member, ""), Name: id})
	}
	end := strings.LastIndexByte(id, '-')
	switch id[:end+1] {
	case "vpc-cidr-assoc-":
		add(api.OpDescribeVpcs, api.ResourceTypeVpc, "cidr-block-association.association-id", "Vpcs", "VpcId")
		add(api.OpDescribeVpcs, api.ResourceTypeVpc, "ipv6-cidr-block-association.association-id", "Vpcs", "VpcId")
	case "subnet-cidr-assoc-":
		add(api.OpDescribeSubnets, api.ResourceTypeSubnet, "ipv6-cidr-block-association.association-id", "Subnets",
			"SubnetId")
	case "rtbassoc-":
		add(api.OpDescribeRouteTables, api.ResourceTypeRouteTable, "association.route-table-association-id",
			"RouteTables", "RouteTableId")
	case "aclassoc-":
		add(api.OpDescribeNetworkAcls, api.ResourceTypeNetworkAcl, "association.association-id", "NetworkAcls",
			"NetworkAclId")
	case "eipassoc-":
		add(api.OpDescribeAddresses, api.ResourceTypeElasticIp, "association-id", "Addresses", "AllocationId")
	case "eni-attach-":
		add(api.OpDescribeNetworkInterfaces, api.ResourceTypeNetworkInterface, "attachment.attachment-id",
			"NetworkInterfaces", "NetworkInterfaceId")
	}
	return all
}

// Look builds a lookup that reads condition keys from the response of a Describe operation. It uses a filter, so that
// an unknown ID is not an error here and the call's own handler reports it.
func Look(typ, filter, list, id, keys string) *aws.Look {
	members := map[string]string{}
	l := &aws.Look{Type: typ}
	for pair := range strings.FieldsSeq(keys) {
		key, member, _ := strings.Cut(pair, "=")
		members[key] = member
		l.Keys = append(l.Keys, key)
	}
	l.Ask = func(in any, ids []string) {
		reflect.ValueOf(in).Elem().FieldByName("Filters").Set(reflect.ValueOf([]api.Filter{{
			Name:   &filter,
			Values: ids,
		}}))
	}
	l.Tell = func(call *aws.Call, out any) map[string]map[string]string {
		found := map[string]map[string]string{}
		items := reflect.ValueOf(out).Elem().FieldByName(list)
		for i := range items.Len() {
			valueOf := func(member string) string {
				v, _ := items.Index(i).FieldByName(member).Interface().(*string)
				return resource.Value(v)
			}
			one := map[string]string{}
			for key, member := range members {
				switch one[key] = valueOf(member); key {
				case "ec2:vpc":
					one[key] = ARN(call, api.ResourceTypeVpc, one[key])
				case "ec2:subnet":
					one[key] = ARN(call, api.ResourceTypeSubnet, one[key])
				}
			}
			found[ARN(call, typ, valueOf(id))] = one
		}
		return found
	}
	return l
}
