package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/netlab"
)

// internet is a server in the benchmark's own namespace, which guests reach only through the NAT gateway.
var internet = netlab.Probe{Protocol: "tcp", To: machinelab.Router, Port: 8080}

// natGateway is a public NAT gateway and the private subnet behind it.
type natGateway struct {
	lab                 *machinelab.Lab
	id, address, subnet string
}

func createNATGateway(b *testing.B, lab *machinelab.Lab) *natGateway {
	netlab.Open(b, "/proc/thread-self/ns/net").Serve(internet.Port)
	client := ec2.New(lab.Nodes[0].Session())
	vpc := testkit.Must(client.CreateVpc(&ec2.CreateVpcInput{CidrBlock: new("10.0.0.0/16")}))(b).Vpc.VpcId
	createSubnet := func(cidr string, defaultRoute *ec2.CreateRouteInput) *string {
		subnet := testkit.Must(client.CreateSubnet(&ec2.CreateSubnetInput{VpcId: vpc, CidrBlock: &cidr}))(b).Subnet
		table := testkit.Must(client.CreateRouteTable(&ec2.CreateRouteTableInput{VpcId: vpc}))(b).RouteTable
		testkit.Must(client.AssociateRouteTable(&ec2.AssociateRouteTableInput{
			SubnetId: subnet.SubnetId, RouteTableId: table.RouteTableId,
		}))(b)
		defaultRoute.RouteTableId = table.RouteTableId
		defaultRoute.DestinationCidrBlock = new("0.0.0.0/0")
		testkit.Must(client.CreateRoute(defaultRoute))(b)
		return subnet.SubnetId
	}
	igw := testkit.Must(client.CreateInternetGateway(nil))(b).InternetGateway.InternetGatewayId
	testkit.Must(client.AttachInternetGateway(&ec2.AttachInternetGatewayInput{VpcId: vpc, InternetGatewayId: igw}))(b)
	public := createSubnet("10.0.0.0/24", &ec2.CreateRouteInput{GatewayId: igw})
	address := testkit.Must(client.AllocateAddress(nil))(b)
	id := testkit.Must(client.CreateNatGateway(&ec2.CreateNatGatewayInput{
		SubnetId: public, AllocationId: address.AllocationId,
	}))(b).NatGateway.NatGatewayId
	private := createSubnet("10.0.1.0/24", &ec2.CreateRouteInput{NatGatewayId: id})
	return &natGateway{lab: lab, id: *id, address: *address.PublicIp, subnet: *private}
}

// host returns the host that the gateway is assigned to. It reads the record through the node via.
func (g *natGateway) host(b *testing.B, via int) (host int) {
	conn := connect(b, g.lab, via)
	defer conn.Close()
	js := testkit.NewJetStream(b, conn)
	machinelab.Await(b, func() (bool, string) {
		bucket, err := js.KeyValue(b.Context(), networkapi.Bucket)
		if err != nil {
			return false, err.Error()
		}
		entry, err := bucket.Get(b.Context(), networkapi.Key(networkapi.KindGateway, g.id))
		if err != nil {
			return false, err.Error()
		}
		var placement networkapi.Gateway
		require.NoError(b, json.Unmarshal(entry.Value(), &placement))
		host = slices.IndexFunc(g.lab.Nodes, func(n *cloud.Node) bool { return n.Name() == placement.Node })
		return host >= 0, string(entry.Value())
	})
	return host
}

// plugGuest plugs a namespace into the private subnet on a node, and returns a probe that connects from it.
func (g *natGateway) plugGuest(b *testing.B, n *cloud.Node) (p probe, unplug func()) {
	input := &ec2.CreateNetworkInterfaceInput{SubnetId: &g.subnet}
	id := *testkit.Must(ec2.New(n.Session()).CreateNetworkInterface(input))(b).NetworkInterface.NetworkInterfaceId
	guest := netlab.NewSpace(b, id)
	plugged := n.Spinifex("network", "plug", id, "--netns", guest.Path)
	require.Zero(b, plugged.Status, plugged.Stderr)
	machinelab.Await(b, func() (bool, string) {
		source, err := guest.Asks(internet)
		return source == g.address, fmt.Sprintf("connection came from %q instead of %s: %v", source, g.address, err)
	})
	p = probe{"new connection through a NAT gateway", func(context.Context, string) error {
		if !guest.Hears(internet) {
			return errors.New("no response")
		}
		return nil
	}}
	return p, func() {
		unplugged := n.Spinifex("network", "unplug", id)
		require.Zero(b, unplugged.Status, unplugged.Stderr)
	}
}
