package compute

import (
	"context"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/foundation/aws/api/ec2"
)

func elasticIP() mapping.Type {
	read := mapping.Call{In: ec2.DescribeAddressesRequest{}, Result: "Addresses[0]"}
	disassociate := func(ctx context.Context, s *mapping.Step) (any, error) {
		address, err := s.Run(ctx, read)
		if err != nil || textAt(address, "InstanceId") != s.Text("${InstanceId}") {
			return nil, err
		}
		id := textAt(address, "AssociationId")
		return s.Send(ctx, ec2.DisassociateAddressRequest{AssociationId: &id}, noAssociation)
	}
	return markedResource(ec2.ResourceTypeElasticIp, "AllocationId", mapping.Type{
		ID:       "${out.PublicIp}",
		NotFound: []string{noAllocation},
		// Since the end of EC2-Classic, every Domain gives a VPC address.
		Create: mapping.Call{In: ec2.AllocateAddressRequest{}, Skip: []string{"Domain"}},
		Accept: []string{"Domain"},
		Refuse: []string{"IpamPoolId"},
		Updates: []mapping.Call{{
			In:       ec2.AssociateAddressRequest{},
			Props:    []string{"InstanceId"},
			Retry:    []string{notAttached},
			RetryFor: attachWait,
			Remove:   &mapping.Call{Func: disassociate},
			Detach:   true,
			Part:     addressPart("${attr.AllocationId}", "${id}"),
		}},
		Read:   read,
		Delete: mapping.Call{In: ec2.ReleaseAddressRequest{}, Retry: []string{"InvalidIPAddress.InUse"}},
	})
}

func addressPart(allocation, address string) mapping.Part {
	const prefix = "association of address "
	return mapping.Part{
		Name:    []any{prefix + allocation, prefix + address},
		Content: []any{"${InstanceId}", "${NetworkInterfaceId}", "${PrivateIpAddress}"},
	}
}

func addressAssociation() association {
	return association{Type: mapping.Type{
		ID: "${out.AssociationId}",
		Key: mapping.Args{
			"AllocationIds": "${AllocationId}",
			"PublicIps":     "${EIP}",
			"AssociationId": "${out.AssociationId}",
		},
		Replace:  []string{"AllocationId", "EIP", "InstanceId", "NetworkInterfaceId", "PrivateIpAddress"},
		NotFound: []string{noAllocation, noAssociation, "InvalidAddress.NotFound"},
		Rename:   map[string]string{"EIP": "PublicIp"},
		Check:    needsOneOf("AllocationId", "EIP"),
		Part:     addressPart("${AllocationId}", "${EIP}"),
		Create:   mapping.Call{In: ec2.AssociateAddressRequest{}, Retry: []string{notAttached}, RetryFor: attachWait},
		Read: mapping.Call{
			In: ec2.DescribeAddressesRequest{},
			Result: "Addresses[?AssociationId && InstanceId==(${InstanceId} || InstanceId) && " +
				"NetworkInterfaceId==(${NetworkInterfaceId} || NetworkInterfaceId) && " +
				"PrivateIpAddress==(${PrivateIpAddress} || PrivateIpAddress)] | [0]",
		},
		Delete: mapping.Call{In: ec2.DisassociateAddressRequest{}},
	}}
}
