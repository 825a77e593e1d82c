package elblab

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/elbv2"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit/netlab"
)

// Lab is a cloud whose VPC has a public subnet in each of two zones.
type Lab struct {
	*machinelab.Lab
	T testing.TB
	// Node is the one that the clients call.
	Node    *cloud.Node
	ELB     *elbv2.ELBV2
	EC2     *ec2.EC2
	VPC     *string
	Subnets []*string
	// Open is a security group that lets everybody in; Behind lets in only the members of Open.
	Open, Behind        *string
	RouteTable, Gateway *string
}

// Result is what a call has returned.
type Result[T any] struct {
	value T
	err   error
}

// Try wraps a call: Try(client.Call(in)).Must(t).
func Try[T any](value T, err error) Result[T] { return Result[T]{value, err} }

// Must ends the test unless the call has succeeded.
func (r Result[T]) Must(t testing.TB) T {
	t.Helper()
	require.NoError(t, r.err)
	return r.value
}

// Start starts the cloud.
func Start(t testing.TB, o machinelab.Options) *Lab {
	o.Appliances = append(o.Appliances, elbv2api.Packages())
	l := &Lab{Lab: machinelab.Start(t, o), T: t}
	l.Use(l.Nodes[0])
	l.VPC = Try(l.EC2.CreateVpc(&ec2.CreateVpcInput{CidrBlock: new("10.0.0.0/16")})).Must(t).Vpc.VpcId
	l.Gateway = Try(l.EC2.CreateInternetGateway(nil)).Must(t).InternetGateway.InternetGatewayId
	Try(l.EC2.AttachInternetGateway(&ec2.AttachInternetGatewayInput{InternetGatewayId: l.Gateway, VpcId: l.VPC})).Must(t)
	l.RouteTable = Try(l.EC2.DescribeRouteTables(&ec2.DescribeRouteTablesInput{Filters: Filter("vpc-id", *l.VPC)})).Must(t).
		RouteTables[0].RouteTableId
	Try(l.EC2.CreateRoute(&ec2.CreateRouteInput{RouteTableId: l.RouteTable, DestinationCidrBlock: new("0.0.0.0/0"),
		GatewayId: l.Gateway})).Must(t)
	for i, zone := range []string{"us-east-1a", "us-east-1b"} {
		l.Subnets = append(l.Subnets, Try(l.EC2.CreateSubnet(&ec2.CreateSubnetInput{VpcId: l.VPC, AvailabilityZone: &zone,
			CidrBlock: new(fmt.Sprintf("10.0.%d.0/24", i))})).Must(t).Subnet.SubnetId)
	}
	l.Open = l.securityGroup("open", ec2.IpPermission{IpRanges: []*ec2.IpRange{{CidrIp: new("0.0.0.0/0")}}})
	l.Behind = l.securityGroup("behind", ec2.IpPermission{UserIdGroupPairs: []*ec2.UserIdGroupPair{{GroupId: l.Open}}})
	return l
}

// Filter is one filter of EC2.
func Filter(name, value string) []*ec2.Filter {
	return []*ec2.Filter{{Name: &name, Values: []*string{&value}}}
}

// Use points the clients at a node.
func (l *Lab) Use(n *cloud.Node) {
	patient := aws.NewConfig().WithMaxRetries(10)
	l.Node, l.EC2, l.ELB = n, ec2.New(n.Session(), patient), elbv2.New(n.CheckedSession(l.T, "elbv2"), patient)
}

func (l *Lab) securityGroup(name string, allow ec2.IpPermission) *string {
	id := Try(l.EC2.CreateSecurityGroup(&ec2.CreateSecurityGroupInput{GroupName: &name, Description: &name,
		VpcId: l.VPC})).Must(l.T).GroupId
	Try(l.EC2.AuthorizeSecurityGroupIngress(&ec2.AuthorizeSecurityGroupIngressInput{GroupId: id,
		IpPermissions: []*ec2.IpPermission{allow.SetIpProtocol("-1")}})).Must(l.T)
	return id
}

// Guest is a network namespace with an interface of the VPC.
type Guest struct {
	*netlab.Space
	Interface, Address string
}

// Guest plugs a namespace into the subnet of that number. With several nodes, each subnet's guests have their own.
func (l *Lab) Guest(subnet int, group *string) *Guest {
	eni := Try(l.EC2.CreateNetworkInterface(&ec2.CreateNetworkInterfaceInput{SubnetId: l.Subnets[subnet],
		Groups: []*string{group}})).Must(l.T).NetworkInterface
	g := &Guest{netlab.NewSpace(l.T, *eni.NetworkInterfaceId), *eni.NetworkInterfaceId, *eni.PrivateIpAddress}
	r := l.Nodes[subnet%len(l.Nodes)].Spinifex("network", "plug", g.Interface, "--netns", g.Path)
	require.Zero(l.T, r.Status, r.Stderr)
	return g
}

// Listen opens a free port, and returns it as a target, too.
func (g *Guest) Listen() (listener net.Listener, target *elbv2.TargetDescription) {
	g.Do(func() (err error) {
		listener, err = net.Listen("tcp", ":0")
		return err
	})
	return listener, &elbv2.TargetDescription{Id: &g.Address, Port: new(int64(listener.Addr().(*net.TCPAddr).Port))}
}

// Balancer is a load balancer with its public addresses and its machines, by zone.
type Balancer struct {
	*elbv2.LoadBalancer
	Addresses []string
	Machines  []machinesapi.Machine
}

// Balancer creates an internet-facing one in both subnets, and waits until it is active.
func (l *Lab) Balancer(name, typ string) *Balancer {
	Try(l.ELB.CreateLoadBalancer(&elbv2.CreateLoadBalancerInput{Name: &name, Type: &typ, Subnets: l.Subnets,
		SecurityGroups: []*string{l.Open}})).Must(l.T)
	return l.Active(name)
}

// Active waits for a balancer, and routes its public addresses to the hosts of its appliances.
func (l *Lab) Active(name string) *Balancer {
	b := &Balancer{}
	machinelab.Await(l.T, func() (bool, string) {
		b.LoadBalancer = l.Describe(name)
		return *b.State.Code == "active", b.State.String()
	})
	machines := machinelab.Machines(l.T, l.Node)
	interfaces := Try(l.EC2.DescribeNetworkInterfaces(&ec2.DescribeNetworkInterfacesInput{
		Filters: Filter("description", "ELB ???/"+name+"/*")})).Must(l.T).NetworkInterfaces
	slices.SortFunc(interfaces, func(a, b *ec2.NetworkInterface) int { return strings.Compare(*a.AvailabilityZone, *b.AvailabilityZone) })
	for _, eni := range interfaces {
		for _, m := range machines {
			if m.State == machinesapi.Running && m.Spec.Ports[0].Interface == *eni.NetworkInterfaceId && eni.Association != nil {
				b.Addresses, b.Machines = append(b.Addresses, *eni.Association.PublicIp), append(b.Machines, m)
				l.Route(*eni.Association.PublicIp, l.NodeNumber(m.Node))
			}
		}
	}
	return b
}

// NodeNumber is a node's place in Nodes and Hosts.
func (l *Lab) NodeNumber(name string) int {
	return slices.IndexFunc(l.Nodes, func(n *cloud.Node) bool { return n.Name() == name })
}

// Describe returns a balancer as it is now.
func (l *Lab) Describe(name string) *elbv2.LoadBalancer {
	return Try(l.ELB.DescribeLoadBalancers(&elbv2.DescribeLoadBalancersInput{Names: []*string{&name}})).Must(l.T).LoadBalancers[0]
}

// Group creates a target group with the quickest health checks, by default of HTTP and addresses.
func (l *Lab) Group(in elbv2.CreateTargetGroupInput, targets ...*elbv2.TargetDescription) *string {
	in.Protocol, in.TargetType = cmp.Or(in.Protocol, new("HTTP")), cmp.Or(in.TargetType, new("ip"))
	in.SetName(rand.Text()).SetVpcId(*l.VPC).SetPort(80).SetHealthCheckIntervalSeconds(5).SetHealthCheckTimeoutSeconds(4).
		SetHealthyThresholdCount(2)
	arn := Try(l.ELB.CreateTargetGroup(&in)).Must(l.T).TargetGroups[0].TargetGroupArn
	if len(targets) > 0 {
		l.Register(arn, targets...)
	}
	return arn
}

// Register registers targets.
func (l *Lab) Register(group *string, targets ...*elbv2.TargetDescription) {
	Try(l.ELB.RegisterTargets(&elbv2.RegisterTargetsInput{TargetGroupArn: group, Targets: targets})).Must(l.T)
}

// Deregister deregisters targets.
func (l *Lab) Deregister(group *string, targets ...*elbv2.TargetDescription) {
	Try(l.ELB.DeregisterTargets(&elbv2.DeregisterTargetsInput{TargetGroupArn: group, Targets: targets})).Must(l.T)
}

// AwaitHealth waits until those targets, or all, have a state or a reason.
func (l *Lab) AwaitHealth(group *string, want string, targets ...*elbv2.TargetDescription) {
	l.T.Helper()
	machinelab.Await(l.T, func() (bool, string) {
		out := Try(l.ELB.DescribeTargetHealth(&elbv2.DescribeTargetHealthInput{TargetGroupArn: group, Targets: targets})).Must(l.T)
		return !slices.ContainsFunc(out.TargetHealthDescriptions, func(d *elbv2.TargetHealthDescription) bool {
			return *d.TargetHealth.State != want && aws.StringValue(d.TargetHealth.Reason) != want
		}), "want " + want + ": " + out.String()
	})
}

// Listener creates one, with a certificate if its protocol needs it.
func (l *Lab) Listener(b *Balancer, protocol string, port int64, action []*elbv2.Action, certificate ...*elbv2.Certificate) *string {
	return Try(l.ELB.CreateListener(&elbv2.CreateListenerInput{LoadBalancerArn: b.LoadBalancerArn, Protocol: &protocol,
		Port: &port, DefaultActions: action, Certificates: certificate})).Must(l.T).Listeners[0].ListenerArn
}

// Rule creates one.
func (l *Lab) Rule(listener *string, priority int, action []*elbv2.Action, conditions ...*elbv2.RuleCondition) *string {
	return Try(l.ELB.CreateRule(&elbv2.CreateRuleInput{ListenerArn: listener, Priority: new(int64(priority)), Actions: action,
		Conditions: conditions})).Must(l.T).Rules[0].RuleArn
}

// Forward is the action that forwards to one group.
func Forward(group *string) []*elbv2.Action {
	return []*elbv2.Action{{Type: new("forward"), TargetGroupArn: group}}
}

// Fixed is the action that responds with plain text.
func Fixed(status, body string) []*elbv2.Action {
	return []*elbv2.Action{{Type: new("fixed-response"), FixedResponseConfig: &elbv2.FixedResponseActionConfig{
		StatusCode: &status, MessageBody: &body, ContentType: new("text/plain")}}}
}

// Path is a condition on the path.
func Path(values ...string) *elbv2.RuleCondition {
	return &elbv2.RuleCondition{Field: new("path-pattern"), Values: aws.StringSlice(values)}
}
