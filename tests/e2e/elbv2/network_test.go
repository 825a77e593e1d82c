package elbv2

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/elbv2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit/netlab"
)

// answerDatagrams has a target answer UDP on its port with a name and the sender's address.
func (s *site) answerDatagrams(t *target, name string, zone int) {
	var conn *net.UDPConn
	s.guests[zone].Do(func() (err error) {
		conn, err = net.ListenUDP("udp4", &net.UDPAddr{Port: int(*t.Port)})
		return err
	})
	s.T.Cleanup(func() { conn.Close() })
	go func() {
		for {
			_, from, err := conn.ReadFromUDP(make([]byte, 100))
			if err != nil {
				return
			}
			_, _ = conn.WriteToUDP(fmt.Append(nil, name, " ", from.IP), from)
		}
	}()
}

func (s *site) awaitDatagram(conn net.Conn, want string) {
	s.T.Helper()
	machinelab.Await(s.T, func() (bool, string) {
		_ = conn.SetDeadline(time.Now().Add(time.Second))
		_, _ = io.WriteString(conn, "?")
		got := make([]byte, 100)
		n, err := conn.Read(got)
		return string(got[:n]) == want, fmt.Sprintf("%q, want %q: %v", got[:n], want, err)
	})
}

// network has targets without public addresses whose security group names only the balancer's.
func network(s *site) {
	t := s.T
	nlb := s.Balancer("net", "network")
	s.logTo(nlb, "net-logs")
	a, b := s.target("a", 0), s.target("b", 1)
	s.answerDatagrams(a, "a", 0)
	s.answerDatagrams(b, "b", 1)
	kept := s.Group(elbv2.CreateTargetGroupInput{Protocol: new("TCP_UDP")}, a.TargetDescription, b.TargetDescription)
	proxied := s.Group(elbv2.CreateTargetGroupInput{Protocol: new("TCP")}, a.TargetDescription)
	s.Listener(nlb, "TCP_UDP", 80, elblab.Forward(kept))
	s.Listener(nlb, "TLS", 443, elblab.Forward(proxied), s.certificate("net.test", nil))
	s.AwaitHealth(kept, "healthy")
	s.AwaitHealth(proxied, "healthy")
	var flows []net.Conn
	for zone, name := range []string{"a", "b"} {
		c := s.client(nlb.Addresses[zone])
		require.Equal(t, machinelab.Router, c.do("http://net.test/").Header.Get("Got-Client"))
		assert.Equal(t, map[string]int{"200 " + name: 10}, c.count(10, "http://net.test/"), "traffic stays in its zone")
		flows = append(flows, elblab.Try(net.Dial("udp", nlb.Addresses[zone]+":80")).Must(t))
		defer flows[zone].Close()
		s.awaitDatagram(flows[zone], name+" "+machinelab.Router)
	}
	assert.Regexp(t, `^10\.0\.0\.\d+$`, s.client(nlb.Addresses[0]).do("https://net.test/").Header.Get("Got-Client"))
	machinelab.Await(t, func() (bool, string) {
		got := s.Node.Dig(*nlb.DNSName)
		return slices.Equal(got, nlb.Addresses[:1]), fmt.Sprint("a zone without a target leaves DNS: ", got)
	})

	s.setBalancer(nlb, "load_balancing.cross_zone.enabled=true")
	s.await(nlb.Addresses, "http://net.test/", "200 a")
	s.await(nlb.Addresses, "http://net.test/", "200 b")
	s.setGroup(kept, "deregistration_delay.timeout_seconds=0")
	s.Deregister(kept, a.TargetDescription)
	s.awaitDatagram(flows[0], "b "+machinelab.Router)
	s.awaitLogs(nlb, "net-logs", `(?m)^tls 2.0 \S+ net/net/\w+ \w+ 10.77.0.1:\d+ 10.0.0.\d+:443 .* tlsv12 - net.test `)
	proxyProtocol(s, nlb)
	balancerAsTarget(s, nlb)

	s.ok(s.ELB.SetSecurityGroups(&elbv2.SetSecurityGroupsInput{LoadBalancerArn: nlb.LoadBalancerArn, SecurityGroups: []*string{s.Behind}}))
	machinelab.Await(t, func() (bool, string) {
		conn, err := net.DialTimeout("tcp", nlb.Addresses[0]+":80", time.Second)
		if err == nil {
			conn.Close()
		}
		return os.IsTimeout(err), fmt.Sprint("the new security group lets the client in: ", err)
	})
	s.ok(s.ELB.DeleteLoadBalancer(&elbv2.DeleteLoadBalancerInput{LoadBalancerArn: nlb.LoadBalancerArn}))
	internal(s)
}

func proxyProtocol(s *site, nlb *elblab.Balancer) {
	const headerLength = 28
	listener, description := s.guests[0].Listen()
	defer listener.Close()
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_, _ = io.CopyN(conn, conn, headerLength)
			conn.Close()
		}
	}()
	group := s.Group(elbv2.CreateTargetGroupInput{Protocol: new("TCP")}, description)
	s.setGroup(group, "proxy_protocol_v2.enabled=true")
	s.Listener(nlb, "TCP", 81, elblab.Forward(group))
	s.AwaitHealth(group, "healthy")
	conn := elblab.Try(net.Dial("tcp", nlb.Addresses[0]+":81")).Must(s.T)
	defer conn.Close()
	require.NoError(s.T, conn.SetDeadline(time.Now().Add(machinelab.Patience)))
	header := elblab.Try(io.ReadAll(conn)).Must(s.T)
	require.Len(s.T, header, headerLength)
	assert.Equal(s.T, machinelab.Router, net.IP(header[16:20]).String())
}

func balancerAsTarget(s *site, nlb *elblab.Balancer) {
	s.listen("HTTP", 8006, elblab.Forward(s.group(s.target("behind both", 0))))
	alb := &elbv2.TargetDescription{Id: s.web.LoadBalancerArn, Port: new(int64(8006))}
	group := s.Group(elbv2.CreateTargetGroupInput{Protocol: new("TCP"), TargetType: new("alb")}, alb)
	defer s.Deregister(group, alb)
	s.Listener(nlb, "TCP", 82, elblab.Forward(group))
	s.await(nlb.Addresses, "http://net.test:82/", "200 behind both")
	assert.Equal(s.T, machinelab.Router, s.client(nlb.Addresses[0]).do("http://net.test:82/").Header.Get("Got-X-Forwarded-For"))
}

// internal has a client in the VPC and a balancer without security groups, at an address that the user chose.
func internal(s *site) {
	const address = "10.0.2.10"
	subnet := elblab.Try(s.EC2.CreateSubnet(&ec2.CreateSubnetInput{VpcId: s.VPC, AvailabilityZone: new("us-east-1a"),
		CidrBlock: new("10.0.2.0/24")})).Must(s.T).Subnet.SubnetId
	s.ok(s.ELB.CreateLoadBalancer(&elbv2.CreateLoadBalancerInput{Name: new("inside"), Type: new("network"), Scheme: new("internal"),
		SubnetMappings: []*elbv2.SubnetMapping{{SubnetId: subnet, PrivateIPv4Address: new(address)}}}))
	server, client := s.Guest(0, s.Open), s.guests[1]
	server.Serve(80)
	group := s.Group(elbv2.CreateTargetGroupInput{Protocol: new("TCP_UDP")}, &elbv2.TargetDescription{Id: &server.Address})
	nlb := s.Active("inside")
	s.Listener(nlb, "TCP_UDP", 53, elblab.Forward(group))
	s.AwaitHealth(group, "healthy")
	for _, protocol := range []string{"tcp", "udp"} {
		seen := elblab.Try(client.Asks(netlab.Probe{Protocol: protocol, To: address, Port: 53})).Must(s.T)
		assert.Equal(s.T, client.Address, seen, protocol)
	}
	s.ok(s.ELB.DeleteLoadBalancer(&elbv2.DeleteLoadBalancerInput{LoadBalancerArn: nlb.LoadBalancerArn}))
}

// enableIPv6 gives the subnets IPv6, and opens the group Open to it.
func (s *site) enableIPv6() {
	t := s.T
	block := *elblab.Try(s.EC2.AssociateVpcCidrBlock(&ec2.AssociateVpcCidrBlockInput{VpcId: s.VPC,
		AmazonProvidedIpv6CidrBlock: new(true)})).Must(t).Ipv6CidrBlockAssociation.Ipv6CidrBlock
	for i, subnet := range s.Subnets {
		first := netip.MustParsePrefix(block).Addr().As16()
		first[7] = byte(i)
		s.ok(s.EC2.AssociateSubnetCidrBlock(&ec2.AssociateSubnetCidrBlockInput{SubnetId: subnet,
			Ipv6CidrBlock: new(netip.AddrFrom16(first).String() + "/64")}))
		s.ok(s.EC2.ModifySubnetAttribute(&ec2.ModifySubnetAttributeInput{SubnetId: subnet,
			AssignIpv6AddressOnCreation: &ec2.AttributeBooleanValue{Value: new(true)}}))
	}
	inside := []*ec2.IpPermission{{IpProtocol: new("-1"), Ipv6Ranges: []*ec2.Ipv6Range{{CidrIpv6: &block}}}}
	s.ok(s.EC2.AuthorizeSecurityGroupIngress(&ec2.AuthorizeSecurityGroupIngressInput{GroupId: s.Open, IpPermissions: inside}))
	s.ok(s.EC2.AuthorizeSecurityGroupEgress(&ec2.AuthorizeSecurityGroupEgressInput{GroupId: s.Open, IpPermissions: inside}))
}

// getIPv6 returns the response or the error that a guest gets from an address within three seconds.
func getIPv6(guest *elblab.Guest, address string) string {
	out, _ := exec.Command("nsenter", "--net="+guest.Path,
		"curl", "-sS", "-m", "3", "--noproxy", "*", "http://["+address+"]/").CombinedOutput()
	return string(out)
}

// dualStack gives running balancers IPv6, and has a client reach IPv4 targets by it.
func dualStack(s *site) {
	t := s.T
	s.enableIPv6()
	guest, backend := s.Guest(0, s.Open), s.target("four", 0)
	for typ, protocol := range map[string]string{"application": "HTTP", "network": "TCP"} {
		b, group := s.Balancer("six", typ), s.Group(elbv2.CreateTargetGroupInput{Protocol: &protocol}, backend.TargetDescription)
		if typ == "network" {
			s.setGroup(group, "preserve_client_ip.enabled=true")
		}
		s.Listener(b, protocol, 80, elblab.Forward(group))
		s.setBalancer(b, "ipv6.deny_all_igw_traffic=true")
		s.ok(s.ELB.SetIpAddressType(&elbv2.SetIpAddressTypeInput{LoadBalancerArn: b.LoadBalancerArn, IpAddressType: new("dualstack")}))
		machinelab.Await(t, func() (bool, string) {
			addresses := s.Node.Dig(*b.DNSName, "AAAA")
			if len(addresses) == 0 {
				return false, "no AAAA record"
			}
			out := getIPv6(guest, addresses[0])
			return out == "four", typ + ": " + out
		})
		s.await(b.Addresses[:1], "http://six.test/", "200 four")
		s.ok(s.ELB.DeleteLoadBalancer(&elbv2.DeleteLoadBalancerInput{LoadBalancerArn: b.LoadBalancerArn}))
	}
}
