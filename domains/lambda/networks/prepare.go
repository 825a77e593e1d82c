package networks

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// Prepare implements lambdaapi.Networks. It writes nothing if the node has a suitable interface.
func (s *Service) Prepare(ctx context.Context, node string, version *lambdaapi.Version) (lambdaapi.Network, error) {
	uses := usesOf(version)
	if len(uses) == 0 {
		return lambdaapi.Network{}, errors.New("the function's VPC configuration has no subnet")
	}
	resources, err := s.deps.EC2.Resources(ctx, uses[0].owner())
	if err != nil {
		return lambdaapi.Network{}, err
	}
	for _, u := range uses {
		if existing := ec2api.PrimaryInterface(resources, u.guest(node)); existing != nil {
			return lambdaapi.Network{Interface: existing.ID}, nil
		}
	}
	var created *ec2api.Interface
	if version.VPC == nil {
		created, err = s.createOutsideVPC(ctx, node, uses[0])
	} else {
		created, err = s.createInVPC(ctx, node, version, resources)
	}
	if err != nil {
		return lambdaapi.Network{}, invocationError(err)
	}
	return lambdaapi.Network{Interface: created.ID}, nil
}

func newSpec(node string, u use) ec2api.InterfaceSpec {
	return ec2api.InterfaceSpec{
		Subnet:      u.subnet,
		Description: descriptionPrefix + u.account,
		Type:        requester,
		Requester:   requester,
		Instance:    u.guest(node),
		Host:        node,
	}
}

func (s *Service) createOutsideVPC(ctx context.Context, node string, u use) (*ec2api.Interface, error) {
	subnet, err := s.deps.EC2.ServiceSubnet(ctx)
	if err != nil {
		return nil, err
	}
	spec := newSpec(node, u)
	spec.Subnet = subnet.ID
	return s.deps.EC2.Provide(ctx, ec2api.SystemAccount, spec)
}

// createInVPC uses the first subnet that exists and has a free address, beginning with those in the node's zone.
func (s *Service) createInVPC(
	ctx context.Context, node string, version *lambdaapi.Version, resources *records.Snapshot,
) (*ec2api.Interface, error) {
	zone, err := s.zoneOf(ctx, node)
	if err != nil {
		return nil, err
	}
	var near, far []use
	for _, u := range usesOf(version) {
		if subnet := records.Find[ec2api.Subnet](resources, u.subnet); subnet != nil && subnet.Zone == zone {
			near = append(near, u)
		} else {
			far = append(far, u)
		}
	}
	var created *ec2api.Interface
	for _, u := range slices.Concat(near, far) {
		spec := newSpec(node, u)
		spec.Description = descriptionPrefix + version.Function
		spec.Groups = version.VPC.SecurityGroups
		spec.Public = new(false) // as on AWS, even in a public subnet
		created, err = s.interfacesOf(u.account).Provide(ctx, u.account, spec)
		if !isSubnetError(err) {
			break
		}
	}
	return created, err
}

func (s *Service) zoneOf(ctx context.Context, name string) (string, error) {
	nodes, err := s.deps.Nodes(ctx)
	if err != nil {
		return "", fmt.Errorf("look up the zone of node %s: %w", name, err)
	}
	for _, node := range nodes {
		if node.Name == name {
			return node.Zone, nil
		}
	}
	return "", nil
}

const (
	codeNoSubnet   = "InvalidSubnetID.NotFound"
	codeSubnetFull = "InsufficientFreeAddressesInSubnet"
)

func isSubnetError(err error) bool {
	failure, ok := errors.AsType[*aws.Error](err)
	return ok && (failure.Code == codeNoSubnet || failure.Code == codeSubnetFull)
}

// invocationError turns EC2's rejection of an interface into the error that Invoke has for it. Temporary failures stay.
func invocationError(err error) error {
	failure, ok := errors.AsType[*aws.Error](err)
	if !ok {
		return err
	}
	code := "EC2UnexpectedException"
	switch failure.Code {
	case codeNoSubnet:
		code = "InvalidSubnetIDException"
	case codeSubnetFull:
		code = "SubnetIPAddressLimitReachedException"
	case "InvalidSecurityGroupID.NotFound", "InvalidGroup.NotFound":
		code = "InvalidSecurityGroupIDException"
	case "NetworkInterfaceLimitExceeded", "InsufficientAddressCapacity":
		code = "ENILimitReachedException"
	default:
		if failure.Status >= http.StatusInternalServerError {
			return err
		}
	}
	return &aws.Error{
		Code:    code,
		Status:  http.StatusBadGateway,
		Message: "Lambda cannot create a network interface for the function. " + failure.Message,
	}
}
