package guestapi

import (
	"crypto/rand"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

// upstreamAddr is what the DNS server of the test's internet answers for every name.
const upstreamAddr = "203.0.113.7"

type testCloud struct {
	lab  *machinelab.Lab
	node *cloud.Node
	// The references of the images, and the ARN of a role for tasks.
	sdkImage, goImage, role string
}

func startCloud(t *testing.T) *testCloud {
	lab := machinelab.Start(t, machinelab.Options{Binary: binary})
	c := &testCloud{lab: lab, node: lab.Nodes[0]}
	conn := must(net.ListenPacket("udp", machinelab.Router+":53"))
	t.Cleanup(func() { _ = conn.Close() })
	go func() {
		_ = dns.ActivateAndServe(nil, conn, dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
			reply := new(dns.Msg).SetReply(q)
			reply.Answer = []dns.RR{must(dns.NewRR(q.Question[0].Name + " 60 A " + upstreamAddr))}
			_ = w.WriteMsg(reply)
		}))
	}()
	c.prepareTasks(t)
	return c
}

// must is for set-up that cannot fail in a working cloud. Cleanups still run after its panic.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// vpc has the range 10.0.0.0/16 and an internet gateway. Only the subnet public has a route at first.
type vpc struct {
	*ec2.EC2
	node               *cloud.Node
	id, gateway, group *string
	public, private    subnet
}

type subnet struct{ id, table *string }

func newVPC(t *testing.T, node *cloud.Node) *vpc {
	v := &vpc{EC2: ec2.New(node.Session()), node: node}
	v.id = must(v.CreateVpc(&ec2.CreateVpcInput{CidrBlock: new("10.0.0.0/16")})).Vpc.VpcId
	must(v.ModifyVpcAttribute(&ec2.ModifyVpcAttributeInput{
		VpcId: v.id, EnableDnsHostnames: &ec2.AttributeBooleanValue{Value: new(true)},
	}))
	v.gateway = must(v.CreateInternetGateway(nil)).InternetGateway.InternetGatewayId
	must(v.AttachInternetGateway(&ec2.AttachInternetGatewayInput{VpcId: v.id, InternetGatewayId: v.gateway}))
	for i, s := range []*subnet{&v.public, &v.private} {
		cidr := fmt.Sprintf("10.0.%d.0/24", i)
		s.id = must(v.CreateSubnet(&ec2.CreateSubnetInput{VpcId: v.id, CidrBlock: &cidr})).Subnet.SubnetId
		s.table = must(v.CreateRouteTable(&ec2.CreateRouteTableInput{VpcId: v.id})).RouteTable.RouteTableId
		must(v.AssociateRouteTable(&ec2.AssociateRouteTableInput{SubnetId: s.id, RouteTableId: s.table}))
	}
	must(v.CreateRoute(&ec2.CreateRouteInput{
		RouteTableId: v.public.table, DestinationCidrBlock: new("0.0.0.0/0"), GatewayId: v.gateway,
	}))
	groups := must(v.DescribeSecurityGroups(&ec2.DescribeSecurityGroupsInput{Filters: v.filter()})).SecurityGroups
	require.Len(t, groups, 1)
	v.group = groups[0].GroupId
	return v
}

func (v *vpc) filter() []*ec2.Filter {
	return []*ec2.Filter{{Name: new("vpc-id"), Values: []*string{v.id}}}
}

// addNAT routes the private subnet through a NAT gateway, and returns its public address.
func (v *vpc) addNAT() string {
	address := must(v.AllocateAddress(nil))
	nat := must(v.CreateNatGateway(&ec2.CreateNatGatewayInput{
		SubnetId: v.public.id, AllocationId: address.AllocationId,
	})).NatGateway
	must(v.CreateRoute(&ec2.CreateRouteInput{
		RouteTableId: v.private.table, DestinationCidrBlock: new("0.0.0.0/0"), NatGatewayId: nat.NatGatewayId,
	}))
	return *address.PublicIp
}

// addS3Endpoint gives the private subnet a gateway endpoint, and returns its id.
func (v *vpc) addS3Endpoint() string {
	return *must(v.CreateVpcEndpoint(&ec2.CreateVpcEndpointInput{
		VpcId: v.id, ServiceName: new("com.amazonaws.us-east-1.s3"), RouteTableIds: []*string{v.private.table},
	})).VpcEndpoint.VpcEndpointId
}

func (v *vpc) addInterfaceEndpoint(service string, group *string) {
	must(v.CreateVpcEndpoint(&ec2.CreateVpcEndpointInput{
		VpcId: v.id, VpcEndpointType: new("Interface"), ServiceName: new("com.amazonaws.us-east-1." + service),
		SubnetIds: []*string{v.private.id}, SecurityGroupIds: []*string{group},
	}))
}

// newBucket creates a bucket whose objects can only be written by requests with one value of a condition key.
func (c *testCloud) newBucket(key, value string) string {
	client, name := c.s3(), strings.ToLower(rand.Text())
	must(client.CreateBucket(&s3.CreateBucketInput{Bucket: &name}))
	operator := "StringNotEquals"
	if key == "aws:SourceIp" {
		operator = "NotIpAddress"
	}
	policy := fmt.Sprintf(`{"Version":"2012-10-17","Statement":{"Effect":"Deny","Principal":"*",
		"Action":"s3:PutObject","Resource":"arn:aws:s3:::%s/*","Condition":{%q:{%q:%q}}}}`, name, operator, key, value)
	must(client.PutBucketPolicy(&s3.PutBucketPolicyInput{Bucket: &name, Policy: &policy}))
	return name
}

func (c *testCloud) s3() *s3.S3 {
	return s3.New(c.node.Session(), aws.NewConfig().WithS3ForcePathStyle(true))
}
