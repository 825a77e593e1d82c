package compute

import (
	"context"
	"strings"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/foundation/aws/api/ec2"
)

func networkACL() mapping.Type {
	return ec2Resource(ec2.ResourceTypeNetworkAcl, "NetworkAclId", mapping.Type{
		NotFound: []string{noNetworkACL},
		Create:   mapping.Call{In: ec2.CreateNetworkAclRequest{}, Result: "NetworkAcl"},
		Read:     mapping.Call{In: ec2.DescribeNetworkAclsRequest{}, Result: "NetworkAcls[0]"},
		Delete:   mapping.Call{In: ec2.DeleteNetworkAclRequest{}},
	})
}

func networkACLEntry() mapping.Type {
	return mapping.Type{
		ID:       "${NetworkAclId}|${RuleNumber}|${Egress}",
		Key:      mapping.Args{"NetworkAclIds": "${NetworkAclId}"},
		NotFound: []string{noNetworkACL, "InvalidNetworkAclEntry.NotFound"},
		Unique:   true,
		Rename:   map[string]string{"Icmp": "IcmpTypeCode"},
		Normalize: func(properties provider.Properties) {
			canonicalBlocks("CidrBlock", "Ipv6CidrBlock")(properties)
			if properties["Egress"] == nil {
				properties["Egress"] = false
			}
			if action, ok := properties["RuleAction"].(string); ok {
				properties["RuleAction"] = strings.ToLower(action)
			}
			if textAt(properties, "Protocol") == allProtocols {
				delete(properties, "PortRange") // EC2 ignores both
				delete(properties, "Icmp")
			}
		},
		Create:  mapping.Call{In: ec2.CreateNetworkAclEntryRequest{}},
		Updates: []mapping.Call{{In: ec2.ReplaceNetworkAclEntryRequest{}, Props: []string{"*"}, Put: true}},
		Read: mapping.Call{
			In:     ec2.DescribeNetworkAclsRequest{},
			Result: "NetworkAcls[0].Entries[?RuleNumber==${RuleNumber} && Egress==${Egress}] | [0]",
		},
		Delete: mapping.Call{In: ec2.DeleteNetworkAclEntryRequest{}, Props: []string{"*"}},
	}
}

func networkACLAssociation() association {
	associate := func(ctx context.Context, s *mapping.Step) (any, error) {
		return associateACL(ctx, s, s.Text("${NetworkAclId}"))
	}
	restoreDefault := func(ctx context.Context, s *mapping.Step) (any, error) {
		acl, err := s.Run(ctx, defaultNetworkACL("${out.VpcId}"))
		if err != nil {
			return nil, err
		}
		return associateACL(ctx, s, mapping.Text(acl))
	}
	return association{overwrites: "SubnetId", Type: mapping.Type{
		ID:      "${out.NewAssociationId || AssociationId}",
		Replace: []string{"NetworkAclId", "SubnetId"},
		Part:    mapping.Part{Name: "network ACL of subnet ${SubnetId}", Content: "${NetworkAclId}"},
		Create:  mapping.Call{Props: []string{"NetworkAclId", "SubnetId"}, Func: associate},
		// The default ACL applies without a link, so there is none to find or delete.
		Read: mapping.Call{
			In:   ec2.DescribeNetworkAclsRequest{},
			Args: filter("association.subnet-id", "${SubnetId}"),
			Result: "NetworkAcls[?NetworkAclId==${NetworkAclId} && !IsDefault] | [0].{VpcId: VpcId, " +
				"AssociationId: Associations[?SubnetId==${SubnetId}].NetworkAclAssociationId | [0]}",
		},
		Delete: mapping.Call{Func: restoreDefault},
	}}
}

func associateACL(ctx context.Context, s *mapping.Step, acl string) (any, error) {
	current, err := s.Run(ctx, currentACLAssociation("${SubnetId}"))
	if err != nil {
		return nil, err
	}
	id := mapping.Text(current)
	if id == "" {
		return nil, provider.Failf("The subnet ID '%s' does not exist", s.Text("${SubnetId}"))
	}
	return s.Send(ctx, ec2.ReplaceNetworkAclAssociationRequest{AssociationId: &id, NetworkAclId: &acl})
}

func currentACLAssociation(subnetID string) mapping.Call {
	return mapping.Call{
		In:     ec2.DescribeNetworkAclsRequest{},
		Args:   filter("association.subnet-id", subnetID),
		Result: "NetworkAcls[0].Associations[?SubnetId==" + subnetID + "].NetworkAclAssociationId | [0]",
	}
}

func defaultNetworkACL(vpcID string) mapping.Call {
	return mapping.Call{
		In:     ec2.DescribeNetworkAclsRequest{},
		Args:   filter("vpc-id", vpcID),
		Result: "NetworkAcls[?IsDefault].NetworkAclId | [0]",
	}
}
