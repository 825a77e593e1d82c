package apigateway

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/apigateway/vpclink"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	interfaceRequester = "apigateway"
	interfaceType      = "api_gateway_managed"
	// guestPrefix begins the name that an interface is attached to. The link's ID and the node follow.
	guestPrefix = "vpclink-"
	// maxLinkNodes bounds the nodes that one connection tries.
	maxLinkNodes = 3
)

func linkOf(i *ec2api.Interface) string {
	id, _, _ := strings.Cut(strings.TrimPrefix(i.Attachment.Instance, guestPrefix), "-")
	return id
}

// auditedEC2 returns the way to change interfaces that the account's audit log records.
func (s *Service) auditedEC2() ec2api.Networks {
	return ec2api.NetworksAs(servicePrincipal, s.networks.EC2, s.host.Calls, s.host.Region)
}

// readLink returns a Problem if the link does not exist.
func (s *Service) readLink(ctx context.Context, account, id string) (*vpcLink, error) {
	snap, err := s.read(ctx, &aws.Call{Account: account})
	if err != nil {
		return nil, err
	}
	if l := records.Find[vpcLink](snap, id); l != nil {
		return l, nil
	}
	return nil, vpclink.Problem(fmt.Sprintf("The VPC link %.64s does not exist.", id))
}

// dialLink connects through the link's interface on the first node whose agent responds.
func (s *Service) dialLink(ctx context.Context, to vpclink.Destination) (net.Conn, error) {
	l, err := s.readLink(ctx, to.Account, to.Link)
	if err != nil {
		return nil, err
	}
	nodes, err := s.networks.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	failure := error(vpclink.Problem("No node of this cloud can connect to VPCs."))
	for _, node := range linkNodes(nodes, s.host.RPC.Node) {
		stream, err := vpclink.Open(ctx, s.host.RPC.Conn, vpclink.AgentAddress(node.Name))
		if err != nil {
			failure = err
			continue
		}
		if to.Interface, err = s.provideInterface(ctx, l, node); err != nil {
			_ = stream.Close()
			return nil, err
		}
		return vpclink.Connect(ctx, stream, to)
	}
	return nil, failure
}

// linkNodes returns the nodes to try: this one first, and draining ones last. Only nodes that run machines have VPCs.
func linkNodes(all []machinesapi.Node, self string) []machinesapi.Node {
	var usable, draining []machinesapi.Node
	for _, node := range all {
		switch {
		case node.Unreachable || len(node.Drivers) == 0:
		case node.Draining:
			draining = append(draining, node)
		case node.Name == self:
			usable = slices.Insert(usable, 0, node)
		default:
			usable = append(usable, node)
		}
	}
	usable = append(usable, draining...)
	return usable[:min(len(usable), maxLinkNodes)]
}

// provideInterface returns the ID of the link's interface on a node, and creates it if necessary.
func (s *Service) provideInterface(ctx context.Context, l *vpcLink, node machinesapi.Node) (string, error) {
	network, err := s.networks.EC2.Resources(ctx, l.Account)
	if err != nil {
		return "", err
	}
	guest := guestPrefix + l.ID + "-" + node.Name
	if existing := ec2api.PrimaryInterface(network, guest); existing != nil {
		return existing.ID, nil
	}
	failure := vpclink.Problem("The subnets of the VPC link were deleted.")
	for _, subnet := range nearestSubnets(l, network, node.Zone) {
		created, err := s.auditedEC2().Provide(ctx, l.Account, ec2api.InterfaceSpec{
			Subnet:      subnet,
			Groups:      l.SecurityGroups,
			Description: "API Gateway VPC link " + l.ID,
			Type:        interfaceType,
			Requester:   interfaceRequester,
			Instance:    guest,
			Host:        node.Name,
			Public:      new(false),
		})
		if refusal, ok := errors.AsType[*aws.Error](err); ok && refusal.Status < http.StatusInternalServerError {
			failure = vpclink.Problem("Cannot create a network interface for the VPC link. " + refusal.Message)
			continue
		}
		if err != nil {
			return "", err
		}
		return created.ID, s.withdrawIfDeleted(ctx, l)
	}
	return "", failure
}

// nearestSubnets returns the link's subnets that exist, beginning with those in a zone.
func nearestSubnets(l *vpcLink, network *records.Snapshot, zone string) []string {
	var near, far []string
	for _, id := range l.Subnets {
		switch subnet := records.Find[ec2api.Subnet](network, id); {
		case subnet == nil:
		case subnet.Zone == zone:
			near = append(near, id)
		default:
			far = append(far, id)
		}
	}
	return append(near, far...)
}

// withdrawIfDeleted removes an interface that was created while its link was being deleted.
func (s *Service) withdrawIfDeleted(ctx context.Context, l *vpcLink) error {
	_, err := s.readLink(ctx, l.Account, l.ID)
	if _, deleted := errors.AsType[vpclink.Problem](err); deleted {
		return errors.Join(err, s.withdrawInterfaces(ctx, l.Account, l.ID))
	}
	return err
}

func (s *Service) withdrawInterfaces(ctx context.Context, account, link string) error {
	network, err := s.networks.EC2.Resources(ctx, account)
	if err != nil {
		return err
	}
	for i := range records.Each[ec2api.Interface](network) {
		if i.Requester == interfaceRequester && linkOf(i) == link {
			err = errors.Join(err, s.auditedEC2().Withdraw(ctx, account, i.ID))
		}
	}
	return err
}

// findStrayInterfaces finds the interfaces of deleted links and of removed nodes.
func (s *Service) findStrayInterfaces(ctx context.Context) ([]machinesapi.Garbage, error) {
	// Interfaces are read first, so that a link that was just created is seen too.
	interfaces, err := s.networks.EC2.Provided(ctx, interfaceRequester)
	if err != nil {
		return nil, err
	}
	var strays []machinesapi.Garbage
	for _, i := range interfaces {
		registered, err := s.networks.Registered(ctx, i.Attachment.Host)
		if err != nil {
			return nil, err
		}
		reason := "its node was removed"
		_, err = s.readLink(ctx, i.Account, linkOf(i))
		if _, deleted := errors.AsType[vpclink.Problem](err); deleted {
			reason = "its VPC link was deleted"
		} else if err != nil {
			return nil, err
		} else if registered {
			continue
		}
		remove := func(ctx context.Context) error { return s.auditedEC2().Withdraw(ctx, i.Account, i.ID) }
		strays = append(strays, machinesapi.Garbage{Kind: "network interface", ID: i.ID, Reason: reason, Remove: remove})
	}
	return strays, nil
}
