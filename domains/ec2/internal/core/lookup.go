package core

import (
	"reflect"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// Finds says how the resources are found that a call names by a name, an address or the id of a part of them.
func Finds(_ *aws.Call, in any) (all []aws.Find) {
	v := reflect.Indirect(reflect.ValueOf(in))
	for i := range v.NumField() {
		given, _ := v.Field(i).Interface().(*string)
		if given == nil {
			continue
		}
		switch v.Type().Field(i).Name {
		case "GroupName":
			// By a filter it would be the groups of that name in all VPCs.
			byName := Look(api.ResourceTypeSecurityGroup, "", "SecurityGroups", "GroupId", "")
			byName.Ask = func(in any, names []string) { in.(*api.DescribeSecurityGroupsRequest).GroupNames = names }
			all = append(all, aws.Find{Operation: api.OpDescribeSecurityGroups, Look: byName, Name: *given})
		case "LaunchTemplateName":
			all = append(all, aws.Find{Operation: api.OpDescribeLaunchTemplates, Name: *given,
				Look: Look(api.ResourceTypeLaunchTemplate, "launch-template-name", "LaunchTemplates", "LaunchTemplateId", "")})
		case "PublicIp":
			all = append(all, aws.Find{Operation: api.OpDescribeAddresses,
				Look: Look(api.ResourceTypeElasticIp, "public-ip", "Addresses", "AllocationId", ""), Name: *given})
		default:
			all = append(all, partOf(*given)...)
		}
	}
	return all
}

// partOf says how the resource is found that an association or attachment is a part of; nil for any other id.
func partOf(id string) (all []aws.Find) {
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

// Look reads condition keys in the members of what a Describe answers. It filters, because an id of nothing is then no
// error: that is the call's own.
func Look(typ, filter, list, id, keys string) *aws.Look {
	members := map[string]string{}
	l := &aws.Look{Type: typ}
	for pair := range strings.FieldsSeq(keys) {
		key, member, _ := strings.Cut(pair, "=")
		members[key] = member
		l.Keys = append(l.Keys, key)
	}
	l.Ask = func(in any, ids []string) {
		reflect.ValueOf(in).Elem().FieldByName("Filters").Set(reflect.ValueOf([]api.Filter{{Name: &filter,
			Values: ids}}))
	}
	l.Tell = func(call *aws.Call, out any) map[string]map[string]string {
		found := map[string]map[string]string{}
		things := reflect.ValueOf(out).Elem().FieldByName(list)
		for i := range things.Len() {
			valueOf := func(member string) string {
				v, _ := things.Index(i).FieldByName(member).Interface().(*string)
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
