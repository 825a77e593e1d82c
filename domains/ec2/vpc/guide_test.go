package vpc

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

// An elastic IP moves when it is reassociated, and when its private address moves. It can be released while associated
// only in the default VPC.
func TestElasticIP_Reassociation(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		require.NoError(t, s.CreateDefaults(ctx, alice))
		eni := func(subnet *string) *string {
			return must[api.CreateNetworkInterfaceResult](t)(s.CreateNetworkInterface(ctx, call(alice),
				&api.CreateNetworkInterfaceRequest{SubnetId: subnet})).NetworkInterface.NetworkInterfaceId
		}
		at := func(allocation *string) string {
			a := must[api.DescribeAddressesResult](t)(s.DescribeAddresses(ctx, call(alice),
				&api.DescribeAddressesRequest{AllocationIds: []string{*allocation}})).Addresses[0]
			return resource.Value(a.NetworkInterfaceId) + " " + resource.Value(a.PrivateIpAddress)
		}
		associate := func(allocation, eni, private *string, again *bool) error {
			_, err := s.AssociateAddress(ctx, call(alice), &api.AssociateAddressRequest{
				AllocationId:       allocation,
				NetworkInterfaceId: eni,
				PrivateIpAddress:   private,
				AllowReassociation: again,
			})
			return err
		}
		subnet := must[api.DescribeSubnetsResult](t)(s.DescribeSubnets(ctx, call(alice),
			&api.DescribeSubnetsRequest{})).Subnets[0].SubnetId
		first, second := eni(subnet), eni(subnet)
		address := must[api.AllocateAddressResult](t)(s.AllocateAddress(ctx, call(alice),
			&api.AllocateAddressRequest{})).AllocationId
		require.NoError(t, associate(address, first, nil, nil))
		requireCode(t, "Resource.AlreadyAssociated", associate(address, second, nil, new(false)))
		require.NoError(t, associate(address, second, nil, nil))
		assert.Contains(t, at(address), *second)

		assign := func(eni *string, in api.AssignPrivateIpAddressesRequest) string {
			in.NetworkInterfaceId = eni
			return *must[api.AssignPrivateIpAddressesResult](t)(s.AssignPrivateIpAddresses(ctx, call(alice),
				&in)).AssignedPrivateIpAddresses[0].PrivateIpAddress
		}
		private := assign(first, api.AssignPrivateIpAddressesRequest{SecondaryPrivateIpAddressCount: new(int32(1))})
		require.NoError(t, associate(address, first, &private, nil))
		assign(second, api.AssignPrivateIpAddressesRequest{
			PrivateIpAddresses: []string{private},
			AllowReassignment:  new(true),
		})
		assert.Equal(t, *second+" "+private, at(address))

		_, err := s.ReleaseAddress(ctx, call(alice), &api.ReleaseAddressRequest{AllocationId: address})
		require.NoError(t, err)

		vpc := createVPC(t, s, alice, "10.0.0.0/16").VpcId
		gateway := must[api.CreateInternetGatewayResult](t)(s.CreateInternetGateway(ctx, call(alice),
			&api.CreateInternetGatewayRequest{})).InternetGateway.InternetGatewayId
		_, err = s.AttachInternetGateway(ctx, call(alice), &api.AttachInternetGatewayRequest{
			VpcId:             vpc,
			InternetGatewayId: gateway,
		})
		require.NoError(t, err)
		address = must[api.AllocateAddressResult](t)(s.AllocateAddress(ctx, call(alice),
			&api.AllocateAddressRequest{})).AllocationId
		require.NoError(t, associate(address, eni(createSubnet(t, s, alice, vpc, "10.0.1.0/24")), nil, nil))
		_, err = s.ReleaseAddress(ctx, call(alice), &api.ReleaseAddressRequest{AllocationId: address})
		requireCode(t, "InvalidIPAddress.InUse", err)
	})
}

// The cases cover each restriction in AWS's user guide, and some permitted combinations.
func TestAssociateVpcCidrBlock_Restrictions(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		for _, test := range []struct {
			main, more string
			allowed    bool
		}{
			{"10.5.0.0/16", "192.168.0.0/24", false}, {"10.5.0.0/16", "172.16.0.0/16", false},
			{"10.5.0.0/16", "198.19.0.0/24", false},
			{"10.1.0.0/16", "10.0.0.0/16", false}, {"10.5.0.0/16", "10.0.0.0/16", true},
			{"10.5.0.0/16", "100.64.0.0/16", true},
			{"172.16.0.0/16", "10.0.0.0/16", false}, {"172.16.0.0/16", "172.31.0.0/24", false},
			{"172.16.0.0/16", "172.20.0.0/16", true},
			{"192.168.0.0/20", "10.0.0.0/16", false}, {"192.168.0.0/20", "198.19.0.0/24", false},
			{"192.168.0.0/20", "192.168.64.0/20", true},
			{"198.19.0.0/20", "10.0.0.0/16", false}, {"198.19.0.0/20", "198.19.64.0/20", true},
			{"198.19.0.0/20", "8.8.8.0/24", true},
			{"100.64.0.0/16", "10.0.0.0/16", false}, {"8.8.8.0/24", "198.19.0.0/24", false},
			{"8.8.8.0/24", "100.64.0.0/16", true},
		} {
			vpc := createVPC(t, s, alice, test.main).VpcId
			_, err := s.AssociateVpcCidrBlock(t.Context(), call(alice), &api.AssociateVpcCidrBlockRequest{
				VpcId:     vpc,
				CidrBlock: &test.more,
			})
			if test.allowed {
				require.NoError(t, err, "%s %s", test.main, test.more)
			} else {
				requireCode(t, "InvalidVpc.Range", err)
			}
		}
	})
}

// A VPC cannot add a block that overlaps a peer, or any block while its own peering request is pending.
func TestAssociateVpcCidrBlock_Peering(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		mine := createVPC(t, s, alice, "10.2.0.0/16").VpcId
		theirs := createVPC(t, s, bob, "10.3.0.0/16").VpcId
		more := func(account string, vpc *string, cidr string) error {
			_, err := s.AssociateVpcCidrBlock(ctx, call(account), &api.AssociateVpcCidrBlockRequest{
				VpcId:     vpc,
				CidrBlock: &cidr,
			})
			return err
		}
		id := must[api.CreateVpcPeeringConnectionResult](t)(s.CreateVpcPeeringConnection(ctx, call(alice),
			&api.CreateVpcPeeringConnectionRequest{
				VpcId:       mine,
				PeerVpcId:   theirs,
				PeerOwnerId: new(bob),
			})).VpcPeeringConnection.VpcPeeringConnectionId
		requireCode(t, "OperationNotPermitted", more(alice, mine, "10.9.0.0/16"))
		require.NoError(t, more(bob, theirs, "10.4.0.0/16"))
		must[api.AcceptVpcPeeringConnectionResult](t)(s.AcceptVpcPeeringConnection(ctx, call(bob),
			&api.AcceptVpcPeeringConnectionRequest{VpcPeeringConnectionId: id}))
		requireCode(t, "InvalidVpc.Range", more(alice, mine, "10.4.1.0/24"))
		requireCode(t, "InvalidVpc.Range", more(bob, theirs, "10.2.1.0/24"))
		require.NoError(t, more(alice, mine, "10.9.0.0/16"))
	})
}

// IPv4 and IPv6 have separate limits for security group rules, ACL entries and routes. A rule that refers to a group
// counts for both.
func TestQuotasByIPVersion(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		vpc := createVPC(t, s, alice, "10.0.0.0/16").VpcId
		group := must[api.CreateSecurityGroupResult](t)(s.CreateSecurityGroup(ctx, call(alice),
			&api.CreateSecurityGroupRequest{VpcId: vpc, GroupName: new("g"), Description: new("g")})).GroupId
		ingress := func(p api.IpPermission) error {
			p.IpProtocol = new("-1")
			_, err := s.AuthorizeSecurityGroupIngress(ctx, call(alice), &api.AuthorizeSecurityGroupIngressRequest{
				GroupId:       group,
				IpPermissions: []api.IpPermission{p},
			})
			return err
		}
		acl := must[api.CreateNetworkAclResult](t)(s.CreateNetworkAcl(ctx, call(alice),
			&api.CreateNetworkAclRequest{VpcId: vpc})).NetworkAcl.NetworkAclId
		entry := func(number int, four, six *string) error {
			_, err := s.CreateNetworkAclEntry(ctx, call(alice), &api.CreateNetworkAclEntryRequest{
				NetworkAclId:  acl,
				RuleNumber:    new(int32(number)),
				Egress:        new(false),
				Protocol:      new("-1"),
				RuleAction:    new("allow"),
				CidrBlock:     four,
				Ipv6CidrBlock: six,
			})
			return err
		}
		var four api.IpPermission
		for i := range maxRules {
			four.IpRanges = append(four.IpRanges, api.IpRange{CidrIp: new(fmt.Sprintf("192.0.2.%d/32", i))})
		}
		require.NoError(t, ingress(four))
		requireCode(t, "RulesPerSecurityGroupLimitExceeded",
			ingress(api.IpPermission{IpRanges: []api.IpRange{{CidrIp: new("198.51.100.0/24")}}}))
		requireCode(t, "RulesPerSecurityGroupLimitExceeded",
			ingress(api.IpPermission{UserIdGroupPairs: []api.UserIdGroupPair{{GroupId: group}}}))
		require.NoError(t, ingress(api.IpPermission{Ipv6Ranges: []api.Ipv6Range{{CidrIpv6: new("2001:db8::/32")}}}))

		for i := range maxACLEntries {
			require.NoError(t, entry(i+1, new("0.0.0.0/0"), nil))
		}
		requireCode(t, "NetworkAclEntryLimitExceeded", entry(100, new("0.0.0.0/0"), nil))
		require.NoError(t, entry(100, nil, new("::/0")))
		_, err := s.ReplaceNetworkAclEntry(ctx, call(alice), &api.ReplaceNetworkAclEntryRequest{
			NetworkAclId: acl,
			RuleNumber:   new(int32(100)),
			Egress:       new(false),
			Protocol:     new("-1"),
			RuleAction:   new("allow"),
			CidrBlock:    new("0.0.0.0/0"),
		})
		requireCode(t, "NetworkAclEntryLimitExceeded", err)
	})
	var routes ruleCount
	for _, r := range []ec2api.Route{{CIDR: anyIPv6()}, {CIDR: allowAll(1, false, false).CIDR}} {
		routes.add(r.CIDR, nil)
	}
	assert.Equal(t, ruleCount{1, 1}, routes)
}

// Security group names are case-insensitive within a VPC.
func TestGroupNamesIgnoreCase(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		require.NoError(t, s.CreateDefaults(ctx, alice))
		create := func(name string) error {
			_, err := s.CreateSecurityGroup(ctx, call(alice), &api.CreateSecurityGroupRequest{
				GroupName:   &name,
				Description: new("g"),
			})
			return err
		}
		require.NoError(t, create("web"))
		requireCode(t, "InvalidGroup.Duplicate", create("WEB"))
		requireCode(t, "InvalidParameterValue", create("Default"))
		found := must[api.DescribeSecurityGroupsResult](t)(s.DescribeSecurityGroups(ctx, call(alice),
			&api.DescribeSecurityGroupsRequest{GroupNames: []string{"Web"}}))
		assert.Equal(t, "web", *found.SecurityGroups[0].GroupName)
	})
}

// NTP allows four servers for each IP version. The other options allow four in total.
func TestCheckOption_ServerLimits(t *testing.T) {
	four := []string{"192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.4"}
	six := []string{"2001:db8::1", "2001:db8::2", "2001:db8::3", "2001:db8::4"}
	require.NoError(t, checkOption(ec2api.DHCPOption{Name: "ntp-servers", Values: slices.Concat(four, six)}))
	requireCode(t, "InvalidParameterValue", checkOption(ec2api.DHCPOption{
		Name:   "ntp-servers",
		Values: slices.Concat(four, []string{"192.0.2.5"}),
	}))
	requireCode(t, "InvalidParameterValue", checkOption(ec2api.DHCPOption{
		Name:   "domain-name-servers",
		Values: slices.Concat(four, six[:1]),
	}))
}

// An ICMPv6 entry needs a type only if its range is IPv6.
func TestParseACLEntry_ICMPv6(t *testing.T) {
	in := api.CreateNetworkAclEntryRequest{RuleNumber: new(int32(1)), Protocol: new("58"), CidrBlock: new("10.0.0.0/8")}
	e, err := parseACLEntry(&in)
	require.NoError(t, err)
	assert.Nil(t, e.ICMPType)
	in.CidrBlock, in.Ipv6CidrBlock = nil, new("::/0")
	_, err = parseACLEntry(&in)
	requireCode(t, "MissingParameter", err)
}

// DNS hostnames require DNS support.
func TestDNSHostnamesNeedSupport(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		vpc := createVPC(t, s, alice, "10.0.0.0/16").VpcId
		modify := func(support, hostnames *bool) error {
			in := &api.ModifyVpcAttributeRequest{VpcId: vpc}
			if support != nil {
				in.EnableDnsSupport = &api.AttributeBooleanValue{Value: support}
			} else {
				in.EnableDnsHostnames = &api.AttributeBooleanValue{Value: hostnames}
			}
			_, err := s.ModifyVpcAttribute(t.Context(), call(alice), in)
			return err
		}
		require.NoError(t, modify(new(false), nil))
		requireCode(t, "InvalidParameterValue", modify(nil, new(true)))
		require.NoError(t, modify(nil, new(false)))
		require.NoError(t, modify(new(true), nil))
		require.NoError(t, modify(nil, new(true)))
	})
}

// One call deletes more flow logs, or endpoints with interfaces, than fit into one batch.
func TestDeleteEach_SeveralBatches(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		s.region.Letters = []string{"a", "b", "c"}
		put := func(all ...records.Record) {
			must[core.None](t)(records.Change(t.Context(), s.store.Records, func(tx *records.Tx) (*core.None, error) {
				for _, r := range all {
					tx.Put(r)
				}
				return &core.None{}, nil
			}, alice))
		}
		head := func(id string) resource.Head { return resource.Head{Account: alice, ID: id} }
		var logs, endpoints []string
		for i := range 25 {
			e := &ec2api.Endpoint{Head: head(fmt.Sprintf("vpce-%017x", i))}
			all := []records.Record{e}
			for j := range s.region.Letters {
				port := &ec2api.Interface{Head: head(fmt.Sprintf("eni-%016x%d", i, j))}
				e.Subnets = append(e.Subnets, fmt.Sprint("subnet-", j))
				e.Interfaces = append(e.Interfaces, port.ID)
				all = append(all, port)
			}
			for j := range 5 {
				log := &ec2api.FlowLog{Head: head(fmt.Sprintf("fl-%016x%d", i, j))}
				logs, all = append(logs, log.ID), append(all, log)
			}
			put(all...)
			endpoints = append(endpoints, e.ID)
		}
		gone := must[api.DeleteFlowLogsResult](t)(s.DeleteFlowLogs(t.Context(), call(alice),
			&api.DeleteFlowLogsRequest{FlowLogIds: append(logs, "fl-1")}))
		assert.Len(t, gone.Unsuccessful, 1)
		left := must[api.DeleteVpcEndpointsResult](t)(s.DeleteVpcEndpoints(t.Context(), call(alice),
			&api.DeleteVpcEndpointsRequest{VpcEndpointIds: endpoints}))
		assert.Empty(t, left.Unsuccessful)
		snapshot, err := s.store.Read(t.Context(), alice)
		require.NoError(t, err)
		for _, kind := range []string{ec2api.KindFlowLog, ec2api.KindEndpoint, ec2api.KindInterface} {
			assert.Zero(t, snapshot.Len(kind), kind)
		}
	})
}

// Reserved IPv4 and IPv6 addresses are assigned only on explicit request, until the reservation is deleted.
func TestReservedAddresses(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		vpc := must[api.CreateVpcResult](t)(s.CreateVpc(ctx, call(alice),
			&api.CreateVpcRequest{CidrBlock: new("10.0.0.0/16"), AmazonProvidedIpv6CidrBlock: new(true)})).Vpc
		six := strings.TrimSuffix(*vpc.Ipv6CidrBlockAssociationSet[0].Ipv6CidrBlock, "/56")
		subnet := must[api.CreateSubnetResult](t)(s.CreateSubnet(ctx, call(alice), &api.CreateSubnetRequest{
			VpcId:         vpc.VpcId,
			CidrBlock:     new("10.0.1.0/28"),
			Ipv6CidrBlock: new(six + "/64"),
		})).Subnet.SubnetId
		reserve := func(cidr string) (*api.CreateSubnetCidrReservationResult, error) {
			return s.CreateSubnetCidrReservation(ctx, call(alice), &api.CreateSubnetCidrReservationRequest{
				SubnetId:        subnet,
				Cidr:            &cidr,
				ReservationType: new("explicit"),
			})
		}
		create := func(in api.CreateNetworkInterfaceRequest) (string, error) {
			in.SubnetId = subnet
			out, err := s.CreateNetworkInterface(ctx, call(alice), &in)
			if err != nil {
				return "", err
			}
			return *out.NetworkInterface.PrivateIpAddress + " " + resource.Value(out.NetworkInterface.Ipv6Address), nil
		}
		four := must[api.CreateSubnetCidrReservationResult](t)(
			reserve("10.0.1.8/29")).SubnetCidrReservation.SubnetCidrReservationId
		must[api.CreateSubnetCidrReservationResult](t)(reserve(six + "/65"))
		for _, wrong := range []string{"10.0.1.8/30", "10.0.2.0/28", "10.0.0.0/16", "x"} {
			_, err := reserve(wrong)
			requireCode(t, "InvalidParameterValue", err)
		}
		given := map[string]bool{}
		for range 4 {
			a, err := create(api.CreateNetworkInterfaceRequest{Ipv6AddressCount: new(int32(1))})
			require.NoError(t, err)
			private, public, _ := strings.Cut(a, " ")
			given[private] = true
			assert.GreaterOrEqual(t, netip.MustParseAddr(public).As16()[8], byte(0x80), public)
		}
		assert.Equal(t, map[string]bool{"10.0.1.4": true, "10.0.1.5": true, "10.0.1.6": true, "10.0.1.7": true}, given)
		_, err := create(api.CreateNetworkInterfaceRequest{})
		requireCode(t, "InsufficientFreeAddressesInSubnet", err)
		_, err = create(api.CreateNetworkInterfaceRequest{PrivateIpAddress: new("10.0.1.9")})
		require.NoError(t, err)
		rest := netip.MustParseAddr(six).As16()
		rest[8] = 0x80
		must[api.CreateSubnetCidrReservationResult](t)(reserve(netip.PrefixFrom(netip.AddrFrom16(rest), 65).String()))
		_, err = create(api.CreateNetworkInterfaceRequest{
			PrivateIpAddress: new("10.0.1.10"),
			Ipv6AddressCount: new(int32(1)),
		})
		requireCode(t, "InsufficientFreeAddressesInSubnet", err)

		there := must[api.GetSubnetCidrReservationsResult](t)(s.GetSubnetCidrReservations(ctx, call(alice),
			&api.GetSubnetCidrReservationsRequest{SubnetId: subnet}))
		assert.Equal(t, []int{1, 2},
			[]int{len(there.SubnetIpv4CidrReservations), len(there.SubnetIpv6CidrReservations)})
		must[api.DeleteSubnetCidrReservationResult](t)(s.DeleteSubnetCidrReservation(ctx, call(alice),
			&api.DeleteSubnetCidrReservationRequest{SubnetCidrReservationId: four}))
		_, err = create(api.CreateNetworkInterfaceRequest{})
		require.NoError(t, err)
	})
}

// A subnet and the maximum number of reservations are deleted in one change.
func TestDeleteSubnet_DeletesReservations(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		subnet := createSubnet(t, s, alice, createVPC(t, s, alice, "10.0.0.0/16").VpcId, "10.0.0.0/16")
		reserve := func(i int) error {
			_, err := s.CreateSubnetCidrReservation(t.Context(), call(alice), &api.CreateSubnetCidrReservationRequest{
				SubnetId:        subnet,
				Cidr:            new(fmt.Sprintf("10.0.%d.0/24", i)),
				ReservationType: new("explicit"),
			})
			return err
		}
		for i := range maxReservations {
			require.NoError(t, reserve(i))
		}
		requireCode(t, "ResourceLimitExceeded", reserve(maxReservations))
		must[core.None](t)(s.DeleteSubnet(t.Context(), call(alice), &api.DeleteSubnetRequest{SubnetId: subnet}))
		snapshot, err := s.store.Read(t.Context(), alice)
		require.NoError(t, err)
		assert.Zero(t, snapshot.Len(ec2api.KindReservation))
	})
}

// DNS64 is a subnet attribute. Among IPv6 routes, only the NAT64 range can target a NAT gateway.
func TestDNS64AndNAT64(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		vpc := createVPC(t, s, alice, "10.0.0.0/16").VpcId
		subnet := createSubnet(t, s, alice, vpc, "10.0.1.0/24")
		_, err := s.ModifySubnetAttribute(ctx, call(alice), &api.ModifySubnetAttributeRequest{
			SubnetId:    subnet,
			EnableDns64: &api.AttributeBooleanValue{Value: new(true)},
		})
		require.NoError(t, err)
		assert.True(t, *must[api.DescribeSubnetsResult](t)(s.DescribeSubnets(ctx, call(alice),
			&api.DescribeSubnetsRequest{})).Subnets[0].EnableDns64)
		gateway := must[api.CreateNatGatewayResult](t)(s.CreateNatGateway(ctx, call(alice),
			&api.CreateNatGatewayRequest{SubnetId: subnet, ConnectivityType: new("private")})).NatGateway.NatGatewayId
		table := must[api.CreateRouteTableResult](t)(s.CreateRouteTable(ctx, call(alice),
			&api.CreateRouteTableRequest{VpcId: vpc})).RouteTable.RouteTableId
		route := func(to string) error {
			_, err := s.CreateRoute(ctx, call(alice), &api.CreateRouteRequest{
				RouteTableId:             table,
				DestinationIpv6CidrBlock: &to,
				NatGatewayId:             gateway,
			})
			return err
		}
		require.NoError(t, route("64:ff9b::/96"))
		requireCode(t, "InvalidParameterValue", route("::/0"))
		s.deps.Capabilities = netdriver.Capabilities{netdriver.CapForwarding}
		requireCode(t, "UnsupportedOperation", route("64:ff9b::cb00:7100/120"))
	})
}
