package vpc

import (
	"fmt"
	"net"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/client"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/lambda"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit/netlab"
)

const (
	serverAddr = "10.0.1.10"
	// serverURL has a name that only the VPC's resolver knows.
	serverURL = "http://ip-10-0-1-10.ec2.internal"
)

// network is a VPC without a way out.
type network struct {
	*ec2.EC2
	id *string
}

func (n network) addSubnet(cidr string) *string {
	return must(n.CreateSubnet(&ec2.CreateSubnetInput{VpcId: n.id, CidrBlock: &cidr})).Subnet.SubnetId
}

func (n network) addGroup(name string) *string {
	return must(n.CreateSecurityGroup(&ec2.CreateSecurityGroupInput{
		VpcId: n.id, GroupName: &name, Description: &name,
	})).GroupId
}

func (n network) addS3Endpoint() {
	inVPC := []*ec2.Filter{{Name: new("vpc-id"), Values: []*string{n.id}}}
	table := must(n.DescribeRouteTables(&ec2.DescribeRouteTablesInput{Filters: inVPC})).RouteTables[0].RouteTableId
	must(n.CreateVpcEndpoint(&ec2.CreateVpcEndpointInput{
		VpcId: n.id, ServiceName: new("com.amazonaws.us-east-1.s3"), RouteTableIds: []*string{table},
	}))
}

func (n network) functionInterfaces() []*ec2.NetworkInterface {
	filters := []*ec2.Filter{{Name: new("interface-type"), Values: aws.StringSlice([]string{"lambda"})}}
	return must(n.DescribeNetworkInterfaces(&ec2.DescribeNetworkInterfacesInput{Filters: filters})).NetworkInterfaces
}

// startServer serves HTTP at serverAddr. Its security group lets nobody in.
func (n network) startServer(t *testing.T, lab *lambdalab.Lab) *ec2.NetworkInterface {
	server := must(n.CreateNetworkInterface(&ec2.CreateNetworkInterfaceInput{
		SubnetId: n.addSubnet("10.0.1.0/24"), PrivateIpAddress: new(serverAddr), Groups: []*string{n.addGroup("server")},
	})).NetworkInterface
	id := server.NetworkInterfaceId
	space := netlab.NewSpace(t, *id)
	plugged := lab.Node.Spinifex("network", "plug", *id, "--netns", space.Path)
	require.Zero(t, plugged.Status, plugged.Stderr)
	var listener net.Listener
	space.Do(func() (err error) {
		listener, err = net.Listen("tcp", ":80")
		return err
	})
	serveClientAddress(t, listener)
	return server
}

// publish opens a server to everybody, and returns its elastic IP.
func (n network) publish(server *ec2.NetworkInterface) string {
	const everywhere = "0.0.0.0/0"
	gateway := must(n.CreateInternetGateway(nil)).InternetGateway.InternetGatewayId
	must(n.AttachInternetGateway(&ec2.AttachInternetGatewayInput{VpcId: n.id, InternetGatewayId: gateway}))
	table := must(n.CreateRouteTable(&ec2.CreateRouteTableInput{VpcId: n.id})).RouteTable.RouteTableId
	must(n.AssociateRouteTable(&ec2.AssociateRouteTableInput{SubnetId: server.SubnetId, RouteTableId: table}))
	must(n.CreateRoute(&ec2.CreateRouteInput{
		RouteTableId: table, DestinationCidrBlock: new(everywhere), GatewayId: gateway,
	}))
	must(n.AuthorizeSecurityGroupIngress(&ec2.AuthorizeSecurityGroupIngressInput{
		GroupId: server.Groups[0].GroupId, IpProtocol: new("-1"), CidrIp: new(everywhere),
	}))
	address := must(n.AllocateAddress(nil))
	must(n.AssociateAddress(&ec2.AssociateAddressInput{
		AllocationId: address.AllocationId, NetworkInterfaceId: server.NetworkInterfaceId,
	}))
	return *address.PublicIp
}

func inVPC(subnet, group *string) func(*lambda.CreateFunctionInput) {
	return func(in *lambda.CreateFunctionInput) {
		in.VpcConfig = &lambda.VpcConfig{SubnetIds: []*string{subnet}, SecurityGroupIds: []*string{group}}
	}
}

func testInVPC(t *testing.T, lab *lambdalab.Lab) {
	n := network{EC2: ec2.New(lab.Node.Session())}
	n.id = must(n.CreateVpc(&ec2.CreateVpcInput{CidrBlock: new("10.0.0.0/16")})).Vpc.VpcId
	subnet := n.addSubnet("10.0.0.0/24")
	allowed := n.addGroup("allowed")
	other := n.addGroup("other")
	fromAllowed := []*ec2.IpPermission{{
		IpProtocol: new("tcp"), FromPort: aws.Int64(80), ToPort: aws.Int64(80),
		UserIdGroupPairs: []*ec2.UserIdGroupPair{{GroupId: allowed}},
	}}
	server := n.startServer(t, lab)
	must(n.AuthorizeSecurityGroupIngress(&ec2.AuthorizeSecurityGroupIngressInput{
		GroupId: server.Groups[0].GroupId, IpPermissions: fromAllowed,
	}))
	functions := map[string]*string{"first": allowed, "second": allowed, "stranger": other}
	for name, group := range functions {
		lab.Deploy(name, lambdalab.Behavior{}, inVPC(subnet, group))
	}

	source := awaitBody(lab, "first", serverURL)
	assert.Equal(t, source, awaitBody(lab, "second", serverURL), "functions with equal settings share an interface")
	interfaces := n.functionInterfaces()
	require.Len(t, interfaces, 1)
	assert.Equal(t, source, *interfaces[0].PrivateIpAddress)
	assert.True(t, *interfaces[0].RequesterManaged)
	assert.Equal(t, "amazon-aws", *interfaces[0].Attachment.InstanceOwnerId)
	assert.Equal(t, "AWS Lambda VPC ENI-first", *interfaces[0].Description)
	assert.NotEmpty(t, get(lab, "stranger", "http://"+serverAddr).Error, "the server's group does not allow it")

	n.addS3Endpoint()
	assert.Equal(t, content, awaitBody(lab, "stranger", presignObject(lab, "by-endpoint", amazonURL)))

	lab.Deploy("visitor", lambdalab.Behavior{})
	assert.Regexp(t, `^198\.18\.`, awaitBody(lab, "visitor", "http://"+n.publish(server)), "from outside any VPC")
	assert.NotEmpty(t, awaitBody(lab, "stranger", serverURL), "the server's group now allows it")

	for name := range functions {
		must(lab.Lambda.DeleteFunction(&lambda.DeleteFunctionInput{FunctionName: &name}))
	}
	machinelab.Await(t, func() (bool, string) {
		left := n.functionInterfaces()
		return len(left) == 0, fmt.Sprint(left)
	})

	lab.Deploy("orphan", lambdalab.Behavior{}, inVPC(subnet, other))
	must(n.DeleteSubnet(&ec2.DeleteSubnetInput{SubnetId: subnet}))
	request, _ := lab.Lambda.InvokeRequest(&lambda.InvokeInput{FunctionName: new("orphan")})
	request.Retryer = client.NoOpRetryer{}
	assert.ErrorContains(t, request.Send(), lambda.ErrCodeInvalidSubnetIDException)
}
