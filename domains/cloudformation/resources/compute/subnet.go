package compute

import (
	"context"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/foundation/aws/api/ec2"
)

func subnet() mapping.Type {
	const (
		hostnameType = "PrivateDnsNameOptionsOnLaunch.HostnameType"
		ipv4Record   = "PrivateDnsNameOptionsOnLaunch.EnableResourceNameDnsARecord"
		ipv6Record   = "PrivateDnsNameOptionsOnLaunch.EnableResourceNameDnsAAAARecord"
	)
	modify := ec2.ModifySubnetAttributeRequest{}
	return markedResource(ec2.ResourceTypeSubnet, "SubnetId", mapping.Type{
		NotFound: []string{noSubnet},
		Create:   mapping.Call{In: ec2.CreateSubnetRequest{}, Result: "Subnet"},
		Updates: []mapping.Call{
			{Props: []string{"Ipv6CidrBlock"}, Func: changeSubnetBlock, Part: blockPart("${id}", "${Ipv6CidrBlock}")},
			setAttribute(modify, "MapPublicIpOnLaunch.Value", "MapPublicIpOnLaunch"),
			setAttribute(modify, "AssignIpv6AddressOnCreation.Value", "AssignIpv6AddressOnCreation"),
			setAttribute(modify, "EnableDns64.Value", "EnableDns64"),
			setAttribute(modify, "PrivateDnsHostnameTypeOnLaunch", hostnameType),
			setAttribute(modify, "EnableResourceNameDnsARecordOnLaunch.Value", ipv4Record),
			setAttribute(modify, "EnableResourceNameDnsAAAARecordOnLaunch.Value", ipv6Record),
		},
		Defaults: mapping.Args{
			"MapPublicIpOnLaunch":         false,
			"AssignIpv6AddressOnCreation": false,
			"EnableDns64":                 false,
			hostnameType:                  "ip-name",
			ipv4Record:                    false,
			ipv6Record:                    false,
		},
		Fixed: mapping.Args{"Ipv6Native": false},
		Refuse: []string{
			"Ipv4IpamPoolId", "Ipv4NetmaskLength", "Ipv6IpamPoolId", "Ipv6NetmaskLength", "OutpostArn",
		},
		Normalize:  canonicalBlocks("CidrBlock", "Ipv6CidrBlock"),
		Read:       mapping.Call{In: ec2.DescribeSubnetsRequest{}, Result: "Subnets[0]"},
		Drift:      map[string]mapping.Call{"Ipv6CidrBlock": {Func: readSubnetBlock}},
		Delete:     mapping.Call{In: ec2.DeleteSubnetRequest{}},
		Attributes: mapping.Args{"Ipv6CidrBlocks": ipv6Blocks, "OutpostArn": ""},
		Lookups: func(ctx context.Context, s *mapping.Step) error {
			return lookUpAttribute(ctx, s, "NetworkAclAssociationId", currentACLAssociation("${id}"))
		},
	})
}

func blockPart(subnet, block string) mapping.Part {
	return mapping.Part{Name: "block " + block + " of subnet " + subnet}
}

// readSubnetBlock keeps the template's spelling of a block that has not changed.
func readSubnetBlock(_ context.Context, s *mapping.Step) (any, error) {
	actual := s.Value("${out.Ipv6CidrBlockAssociationSet[0].Ipv6CidrBlock}")
	if mapping.Text(actual) == s.Text("${Ipv6CidrBlock}") {
		return s.Request.Properties["Ipv6CidrBlock"], nil
	}
	return actual, nil
}

func changeSubnetBlock(ctx context.Context, s *mapping.Step) (any, error) {
	if err := s.Refresh(ctx); err != nil {
		return nil, err
	}
	current := s.Value("${out.Ipv6CidrBlockAssociationSet[0]}")
	wanted := s.Text("${Ipv6CidrBlock}")
	var calls []mapping.Call
	if textAt(current, "Ipv6CidrBlock") != wanted {
		if id := textAt(current, "AssociationId"); id != "" {
			remove := mapping.Call{In: ec2.DisassociateSubnetCidrBlockRequest{AssociationId: &id}}
			block := s.Evaluate(blockPart("${id}", textAt(current, "Ipv6CidrBlock")))
			if err := s.Release(ctx, block, func() error { return runAll(ctx, s, remove) }); err != nil {
				return nil, err
			}
		}
		if wanted != "" {
			calls = append(calls, mapping.Call{In: ec2.AssociateSubnetCidrBlockRequest{Ipv6CidrBlock: &wanted}})
		}
	}
	// Removing a block switches this attribute off.
	if name := "AssignIpv6AddressOnCreation"; s.Properties[name] == true {
		calls = append(calls, setAttribute(ec2.ModifySubnetAttributeRequest{}, name+".Value", name))
	}
	return nil, runAll(ctx, s, calls...)
}

func subnetBlock() association {
	return association{Type: mapping.Type{
		ID:        "${out.AssociationId}",
		Key:       mapping.Args{"SubnetIds": "${SubnetId}", "AssociationId": "${out.AssociationId}"},
		Replace:   []string{"SubnetId", "Ipv6CidrBlock"},
		NotFound:  []string{noSubnet, "InvalidSubnetCidrBlockAssociationID.NotFound"},
		Refuse:    []string{"Ipv6IpamPoolId", "Ipv6NetmaskLength"},
		Normalize: canonicalBlocks("Ipv6CidrBlock"),
		Part:      blockPart("${SubnetId}", "${Ipv6CidrBlock}"),
		Create:    mapping.Call{In: ec2.AssociateSubnetCidrBlockRequest{}, Result: "Ipv6CidrBlockAssociation"},
		Read: mapping.Call{
			In:     ec2.DescribeSubnetsRequest{},
			Result: "Subnets[0].Ipv6CidrBlockAssociationSet[?Ipv6CidrBlock==${Ipv6CidrBlock}] | [0]",
		},
		Delete: mapping.Call{In: ec2.DisassociateSubnetCidrBlockRequest{}, Retry: []string{"InvalidCidrBlock.InUse"}},
	}}
}
