package vpc

import (
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

// Two nodes fill a subnet concurrently. Every address is assigned exactly once.
func TestPrivateAddresses_UniqueAcrossNodes(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, js := testkit.StartTestJetStream(t)
		nodes := []*Service{node(t, js), node(t, testkit.NewJetStream(t, testkit.Connect(t, srv)))}
		subnet := createSubnet(t, nodes[0], alice, createVPC(t, nodes[0], alice, "10.0.0.0/16").VpcId, "10.0.1.0/28")
		var mu sync.Mutex
		given, full := map[string]bool{}, 0 // protected by mu
		var wg sync.WaitGroup
		for i := range 4 {
			wg.Go(func() {
				for range 4 {
					out, err := nodes[i%2].CreateNetworkInterface(t.Context(), call(alice),
						&api.CreateNetworkInterfaceRequest{SubnetId: subnet})
					mu.Lock()
					if err == nil {
						assert.False(t, given[*out.NetworkInterface.PrivateIpAddress])
						given[*out.NetworkInterface.PrivateIpAddress] = true
					} else {
						requireCode(t, "InsufficientFreeAddressesInSubnet", err)
						full++
					}
					mu.Unlock()
				}
			})
		}
		wg.Wait()
		assert.Len(t, given, 11)
		assert.Equal(t, 5, full)
		for _, kept := range []string{"10.0.1.0", "10.0.1.1", "10.0.1.2", "10.0.1.3", "10.0.1.15"} {
			assert.NotContains(t, given, kept)
		}
	})
}

// Two accounts on two nodes exhaust the public address pool.
func TestPublicAddresses_UniqueAcrossAccounts(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, js := testkit.StartTestJetStream(t)
		nodes := []*Service{node(t, js), node(t, testkit.NewJetStream(t, testkit.Connect(t, srv)))}
		var mu sync.Mutex
		given := map[string]bool{} // protected by mu
		var wg sync.WaitGroup
		for i, account := range []string{alice, bob} {
			wg.Go(func() {
				for range 8 {
					out, err := nodes[i].AllocateAddress(t.Context(), call(account), &api.AllocateAddressRequest{})
					mu.Lock()
					if err == nil {
						assert.False(t, given[*out.PublicIp], *out.PublicIp)
						given[*out.PublicIp] = true
					} else {
						requireCode(t, "InsufficientAddressCapacity", err)
					}
					mu.Unlock()
				}
			})
		}
		wg.Wait()
		assert.Len(t, given, 13, "without the network's own")
	})
}

// Two accounts on two nodes compete for the four IPv6 blocks of the pool.
func TestIPv6Blocks_UniqueAcrossAccounts(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		srv, _, js := testkit.StartTestJetStream(t)
		nodes := []*Service{node(t, js), node(t, testkit.NewJetStream(t, testkit.Connect(t, srv)))}
		var mu sync.Mutex
		given := map[string]bool{} // protected by mu
		var wg sync.WaitGroup
		for i, account := range []string{alice, bob} {
			wg.Go(func() {
				for range 3 {
					out, err := nodes[i].CreateVpc(t.Context(), call(account), &api.CreateVpcRequest{
						CidrBlock:                   new("10.0.0.0/16"),
						AmazonProvidedIpv6CidrBlock: new(true),
					})
					mu.Lock()
					if err == nil {
						given[*out.Vpc.Ipv6CidrBlockAssociationSet[0].Ipv6CidrBlock] = true
					} else {
						requireCode(t, "InsufficientAddressCapacity", err)
					}
					mu.Unlock()
				}
			})
		}
		wg.Wait()
		assert.Equal(t, map[string]bool{
			"2001:db8::/56":       true,
			"2001:db8:0:100::/56": true,
			"2001:db8:0:200::/56": true,
			"2001:db8:0:300::/56": true,
		}, given)
	})
}

// An IPv6 block adds AWS's default IPv6 rules, unless the IPv4 rules were modified.
func TestIPv6Blocks_DefaultRules(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		rules := func(vpc *string) (group, acl int) {
			filter := []api.Filter{{Name: new("vpc-id"), Values: []string{*vpc}}}
			groups := must[api.DescribeSecurityGroupsResult](t)(s.DescribeSecurityGroups(ctx, call(alice),
				&api.DescribeSecurityGroupsRequest{Filters: filter}))
			acls := must[api.DescribeNetworkAclsResult](t)(s.DescribeNetworkAcls(ctx, call(alice),
				&api.DescribeNetworkAclsRequest{Filters: filter}))
			for _, e := range acls.NetworkAcls[0].Entries {
				if e.Ipv6CidrBlock != nil {
					acl++
				}
			}
			return len(groups.SecurityGroups[0].IpPermissionsEgress[0].Ipv6Ranges), acl
		}
		for _, changed := range []bool{false, true} {
			vpc := createVPC(t, s, alice, "10.0.0.0/16").VpcId
			group, acl := rules(vpc)
			assert.Zero(t, group+acl)
			if changed {
				id := must[api.DescribeSecurityGroupsResult](t)(s.DescribeSecurityGroups(ctx, call(alice),
					&api.DescribeSecurityGroupsRequest{
						Filters: []api.Filter{{Name: new("vpc-id"), Values: []string{*vpc}}},
					})).SecurityGroups[0].GroupId
				must[api.AuthorizeSecurityGroupEgressResult](t)(s.AuthorizeSecurityGroupEgress(ctx, call(alice),
					&api.AuthorizeSecurityGroupEgressRequest{
						GroupId: id,
						IpPermissions: []api.IpPermission{{
							IpProtocol: new("-1"),
							IpRanges:   []api.IpRange{{CidrIp: new("10.0.0.0/8")}},
						}},
					}))
			}
			must[api.AssociateVpcCidrBlockResult](t)(s.AssociateVpcCidrBlock(ctx, call(alice),
				&api.AssociateVpcCidrBlockRequest{VpcId: vpc, AmazonProvidedIpv6CidrBlock: new(true)}))
			group, acl = rules(vpc)
			assert.Equal(t, map[bool]int{false: 1, true: 0}[changed], group)
			assert.Equal(t, 4, acl, "one that allows and one that denies, each way")
		}
	})
}

// Both accounts see the connection, only the accepter can accept it, and it prevents the deletion of both VPCs.
func TestPeering_TwoAccounts(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		mine := createVPC(t, s, alice, "10.0.0.0/16")
		theirs := createVPC(t, s, bob, "10.1.0.0/16")
		same := createVPC(t, s, bob, "10.0.0.0/20")
		ask := func(peer *string) *api.VpcPeeringConnection {
			return must[api.CreateVpcPeeringConnectionResult](t)(s.CreateVpcPeeringConnection(ctx, call(alice),
				&api.CreateVpcPeeringConnectionRequest{
					VpcId:       mine.VpcId,
					PeerVpcId:   peer,
					PeerOwnerId: new(bob),
				})).VpcPeeringConnection
		}
		assert.Equal(t, "failed", *ask(same.VpcId).Status.Code, "they overlap")
		id := ask(theirs.VpcId).VpcPeeringConnectionId
		_, err := s.AcceptVpcPeeringConnection(ctx, call(alice),
			&api.AcceptVpcPeeringConnectionRequest{VpcPeeringConnectionId: id})
		requireCode(t, "OperationNotPermitted", err)
		joined := must[api.AcceptVpcPeeringConnectionResult](t)(s.AcceptVpcPeeringConnection(ctx, call(bob),
			&api.AcceptVpcPeeringConnectionRequest{VpcPeeringConnectionId: id}))
		assert.Equal(t, "active", *joined.VpcPeeringConnection.Status.Code)
		for account, vpc := range map[string]*string{alice: mine.VpcId, bob: theirs.VpcId} {
			seen := must[api.DescribeVpcPeeringConnectionsResult](t)(s.DescribeVpcPeeringConnections(ctx, call(account),
				&api.DescribeVpcPeeringConnectionsRequest{Filters: []api.Filter{{
					Name:   new("status-code"),
					Values: []string{"active"},
				}}}))
			assert.Len(t, seen.VpcPeeringConnections, 1)
			_, err = s.DeleteVpc(ctx, call(account), &api.DeleteVpcRequest{VpcId: vpc})
			requireCode(t, "DependencyViolation", err)
		}
		_, err = s.DeleteVpcPeeringConnection(ctx, call(bob),
			&api.DeleteVpcPeeringConnectionRequest{VpcPeeringConnectionId: id})
		require.NoError(t, err)
		_, err = s.DeleteVpc(ctx, call(alice), &api.DeleteVpcRequest{VpcId: mine.VpcId})
		require.NoError(t, err)
	})
}

// Two accounts that request a connection to each other at the same time get only one.
func TestPeering_SimultaneousRequests(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		nodes := []*Service{node(t, js), node(t, js)}
		accounts := []string{alice, bob}
		vpcs := []*string{
			createVPC(t, nodes[0], alice, "10.0.0.0/16").VpcId,
			createVPC(t, nodes[1], bob, "10.1.0.0/16").VpcId,
		}
		for range 20 {
			var results [2]*api.CreateVpcPeeringConnectionResult
			var errs [2]error
			var wg sync.WaitGroup
			for i, s := range nodes {
				wg.Go(func() {
					results[i], errs[i] = s.CreateVpcPeeringConnection(t.Context(), call(accounts[i]),
						&api.CreateVpcPeeringConnectionRequest{
							VpcId:       vpcs[i],
							PeerVpcId:   vpcs[1-i],
							PeerOwnerId: new(accounts[1-i]),
						})
				})
			}
			wg.Wait()
			winner := slices.Index(errs[:], nil)
			require.NotEqual(t, -1, winner, "%v", errs)
			requireCode(t, "VpcPeeringConnectionAlreadyExists", errs[1-winner])
			_, err := nodes[winner].DeleteVpcPeeringConnection(t.Context(), call(accounts[winner]),
				&api.DeleteVpcPeeringConnectionRequest{
					VpcPeeringConnectionId: results[winner].VpcPeeringConnection.VpcPeeringConnectionId,
				})
			require.NoError(t, err)
		}
	})
}

// If a VPC is deleted while another account requests a connection to it, exactly one of the two fails.
func TestPeering_RequestDuringDeletion(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		requester, owner := node(t, js), node(t, js)
		mine := createVPC(t, requester, alice, "10.0.0.0/16").VpcId
		for range 20 {
			theirs := createVPC(t, owner, bob, "10.1.0.0/16").VpcId
			var deletion error
			var wg sync.WaitGroup
			wg.Go(func() {
				_, deletion = owner.DeleteVpc(t.Context(), call(bob), &api.DeleteVpcRequest{VpcId: theirs})
			})
			result, err := requester.CreateVpcPeeringConnection(t.Context(), call(alice),
				&api.CreateVpcPeeringConnectionRequest{VpcId: mine, PeerVpcId: theirs, PeerOwnerId: new(bob)})
			wg.Wait()
			require.NoError(t, err)
			if *result.VpcPeeringConnection.Status.Code == peeringFailed {
				require.NoError(t, deletion)
			} else {
				requireCode(t, "DependencyViolation", deletion)
			}
		}
	})
}

// Another service gets the same interface on every request, and the interface has DNS names.
func TestProvide_IdempotentWithDNSNames(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		require.NoError(t, s.CreateDefaults(ctx, alice))
		subnet := must[api.DescribeSubnetsResult](t)(s.DescribeSubnets(ctx, call(alice),
			&api.DescribeSubnetsRequest{})).Subnets[0].SubnetId
		for _, names := range []api.ModifySubnetAttributeRequest{
			{PrivateDnsHostnameTypeOnLaunch: new("resource-name")},
			{EnableResourceNameDnsARecordOnLaunch: &api.AttributeBooleanValue{Value: new(true)}},
		} {
			names.SubnetId = subnet
			_, err := s.ModifySubnetAttribute(ctx, call(alice), &names)
			require.NoError(t, err)
		}
		var ports ec2api.Interfaces = s
		spec := ec2api.InterfaceSpec{Subnet: *subnet, Requester: "ecs", Instance: "task-1", Host: "n1"}
		created, err := ports.Provide(ctx, alice, spec)
		require.NoError(t, err)
		again, err := ports.Provide(ctx, alice, spec)
		require.NoError(t, err)
		assert.Equal(t, created.ID, again.ID)
		assert.True(t, created.Addresses[0].Public.IsValid(), "as the default subnet says")
		assert.Equal(t, ec2api.InstanceNames{HostnameType: "resource-name", ResourceNameRecord: true},
			created.Attachment.InstanceNames)
		shown := must[api.DescribeNetworkInterfacesResult](t)(s.DescribeNetworkInterfaces(ctx, call(alice),
			&api.DescribeNetworkInterfacesRequest{
				Filters: []api.Filter{{
					Name:   new("private-dns-name"),
					Values: []string{"task-1.eu-central-1.compute.internal"},
				}},
			})).NetworkInterfaces
		require.Len(t, shown, 1)
		assert.Equal(t, "task-1.eu-central-1.compute.internal", *shown[0].PrivateDnsName)
		require.NoError(t, ports.Place(ctx, alice, created.ID, "n2"))
		_, err = s.DeleteNetworkInterface(ctx, call(alice),
			&api.DeleteNetworkInterfaceRequest{NetworkInterfaceId: &created.ID})
		requireCode(t, "OperationNotPermitted", err)

		sets, complete, err := s.Names().RRSets(ctx)
		require.NoError(t, err)
		assert.True(t, complete)
		require.Len(t, sets, 1)
		assert.Regexp(t, `^ec2-203-0-113-\d+\.eu-central-1\.compute\.cloud\.test$`, sets[0].Name)

		require.NoError(t, ports.Withdraw(ctx, alice, created.ID))
		require.NoError(t, ports.Withdraw(ctx, alice, created.ID))
		sets, _, err = s.Names().RRSets(ctx)
		require.NoError(t, err)
		assert.Empty(t, sets)
	})
}

// Reserved ranges cannot be routed, but larger ranges that contain them can.
func TestCheckRoutable(t *testing.T) {
	for _, p := range []string{"169.254.169.254/32", "169.254.0.0/16", "127.0.0.0/8", "240.0.0.0/4",
		"fd00:ec2::254/128", "fe80::/10", "ff02::/16", "::1/128"} {
		requireCode(t, "InvalidParameterValue", checkRoutable(netip.MustParsePrefix(p)))
	}
	for _, p := range []string{"0.0.0.0/0", "128.0.0.0/1", "10.0.0.0/8", "::/0", "fd00::/8", "2000::/3"} {
		require.NoError(t, checkRoutable(netip.MustParsePrefix(p)), p)
	}
}

// Expired records are pruned over several changes and never make a change fail.
func TestPruneEnded_MoreThanOneBatch(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		vpc := createVPC(t, s, alice, "10.0.0.0/16").VpcId
		for range kvstore.MaxWrites + 1 {
			must[api.CreateVpcPeeringConnectionResult](t)(s.CreateVpcPeeringConnection(t.Context(), call(alice),
				&api.CreateVpcPeeringConnectionRequest{VpcId: vpc, PeerVpcId: new("vpc-none")}))
		}
		time.Sleep(2 * core.Retention)
		for range 2 {
			must[api.CreateInternetGatewayResult](t)(s.CreateInternetGateway(t.Context(), call(alice),
				&api.CreateInternetGatewayRequest{}))
		}
		snapshot, err := s.store.Read(t.Context(), alice)
		require.NoError(t, err)
		assert.Zero(t, snapshot.Len(ec2api.KindPeering))
	})
}

// A NAT gateway holds its elastic IP until it is deleted.
func TestNATGateway_HoldsElasticIP(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		require.NoError(t, s.CreateDefaults(ctx, alice))
		subnet := must[api.DescribeSubnetsResult](t)(s.DescribeSubnets(ctx, call(alice),
			&api.DescribeSubnetsRequest{})).Subnets[0].SubnetId
		allocate := func() *string {
			return must[api.AllocateAddressResult](t)(s.AllocateAddress(ctx, call(alice),
				&api.AllocateAddressRequest{})).AllocationId
		}
		id, other := allocate(), allocate()
		gateway := must[api.CreateNatGatewayResult](t)(s.CreateNatGateway(ctx, call(alice),
			&api.CreateNatGatewayRequest{SubnetId: subnet, AllocationId: id})).NatGateway
		mine := must[api.CreateNetworkInterfaceResult](t)(s.CreateNetworkInterface(ctx, call(alice),
			&api.CreateNetworkInterfaceRequest{SubnetId: subnet})).NetworkInterface
		for _, in := range []*api.AssociateAddressRequest{
			{AllocationId: id, NetworkInterfaceId: mine.NetworkInterfaceId},
			{AllocationId: other, NetworkInterfaceId: gateway.NatGatewayAddresses[0].NetworkInterfaceId},
		} {
			in.AllowReassociation = new(true)
			_, err := s.AssociateAddress(ctx, call(alice), in)
			requireCode(t, "OperationNotPermitted", err)
		}
		must[api.AssociateAddressResult](t)(s.AssociateAddress(ctx, call(alice), &api.AssociateAddressRequest{
			AllocationId:       other,
			NetworkInterfaceId: mine.NetworkInterfaceId,
		}))

		kept := gateway.NatGatewayAddresses[0].NetworkInterfaceId
		for _, in := range []*api.ModifyNetworkInterfaceAttributeRequest{
			{Groups: []string{*mine.Groups[0].GroupId}},
			{SourceDestCheck: &api.AttributeBooleanValue{Value: new(true)}},
		} {
			in.NetworkInterfaceId = kept
			_, err := s.ModifyNetworkInterfaceAttribute(ctx, call(alice), in)
			requireCode(t, "AuthFailure", err)
		}
		_, err := s.ResetNetworkInterfaceAttribute(ctx, call(alice), &api.ResetNetworkInterfaceAttributeRequest{
			NetworkInterfaceId: kept,
			SourceDestCheck:    new("true"),
		})
		requireCode(t, "AuthFailure", err)
		_, err = s.AssignPrivateIpAddresses(ctx, call(alice), &api.AssignPrivateIpAddressesRequest{
			NetworkInterfaceId:             kept,
			SecondaryPrivateIpAddressCount: new(int32(1)),
		})
		requireCode(t, "AuthFailure", err)
	})
}

// Earlier versions are kept up to a size limit, and are restored as new versions.
func TestPrefixListVersions(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		id := must[api.CreateManagedPrefixListResult](t)(s.CreateManagedPrefixList(ctx, call(alice),
			&api.CreateManagedPrefixListRequest{
				PrefixListName: new("l"),
				AddressFamily:  new("IPv4"),
				MaxEntries:     new(int32(2)),
				Entries:        []api.AddPrefixListEntry{{Cidr: new("192.0.2.0/24")}},
			})).PrefixList.PrefixListId
		must[api.ModifyManagedPrefixListResult](t)(s.ModifyManagedPrefixList(ctx, call(alice),
			&api.ModifyManagedPrefixListRequest{
				PrefixListId:   id,
				CurrentVersion: new(int64(1)),
				AddEntries:     []api.AddPrefixListEntry{{Cidr: new("198.51.100.0/24")}},
			}))
		entries := func(version int64) int {
			return len(must[api.GetManagedPrefixListEntriesResult](t)(s.GetManagedPrefixListEntries(ctx, call(alice),
				&api.GetManagedPrefixListEntriesRequest{PrefixListId: id, TargetVersion: &version})).Entries)
		}
		assert.Equal(t, []int{1, 2}, []int{entries(1), entries(2)})
		must[api.RestoreManagedPrefixListVersionResult](t)(s.RestoreManagedPrefixListVersion(ctx, call(alice),
			&api.RestoreManagedPrefixListVersionRequest{
				PrefixListId:    id,
				CurrentVersion:  new(int64(2)),
				PreviousVersion: new(int64(1)),
			}))
		assert.Equal(t, []int{1, 2, 1}, []int{entries(1), entries(2), entries(3)})
	})
	large := &ec2api.PrefixList{Revision: 1, Entries: make([]ec2api.PrefixEntry, maxPrefixes)}
	for range 100 {
		archiveVersion(large)
	}
	assert.Len(t, large.Earlier, maxHistoryBytes/(60*(maxPrefixes+1)))
	assert.EqualValues(t, 100, large.Earlier[len(large.Earlier)-1].Revision, "the latest are kept")
}

// routeTargets returns the targets of a table's routes by destination and origin.
func routeTargets(t *testing.T, s *Service, table string) map[string]string {
	t.Helper()
	out, err := s.DescribeRouteTables(t.Context(), call(alice),
		&api.DescribeRouteTablesRequest{RouteTableIds: []string{table}})
	require.NoError(t, err)
	targets := map[string]string{}
	for _, r := range out.RouteTables[0].Routes {
		key := *r.DestinationCidrBlock + " " + *r.Origin
		targets[key] = resource.Value(r.GatewayId) + resource.Value(r.NetworkInterfaceId)
	}
	return targets
}

// Routes for a subnet's range and local routes can target interfaces. Other routes within the VPC are rejected, as in
// AWS.
func TestRoutesWithinVPC(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		vpc := createVPC(t, s, alice, "10.0.0.0/16").VpcId
		subnet := createSubnet(t, s, alice, vpc, "10.0.1.0/24")
		eni := must[api.CreateNetworkInterfaceResult](t)(s.CreateNetworkInterface(ctx, call(alice),
			&api.CreateNetworkInterfaceRequest{SubnetId: subnet})).NetworkInterface.NetworkInterfaceId
		gateway := must[api.CreateInternetGatewayResult](t)(s.CreateInternetGateway(ctx, call(alice),
			&api.CreateInternetGatewayRequest{})).InternetGateway.InternetGatewayId
		_, err := s.AttachInternetGateway(ctx, call(alice), &api.AttachInternetGatewayRequest{
			VpcId:             vpc,
			InternetGatewayId: gateway,
		})
		require.NoError(t, err)
		table := must[api.CreateRouteTableResult](t)(s.CreateRouteTable(ctx, call(alice),
			&api.CreateRouteTableRequest{VpcId: vpc})).RouteTable.RouteTableId
		create := func(to string, eni, gateway *string) error {
			_, err := s.CreateRoute(ctx, call(alice), &api.CreateRouteRequest{
				RouteTableId:         table,
				DestinationCidrBlock: &to,
				NetworkInterfaceId:   eni,
				GatewayId:            gateway,
			})
			return err
		}
		replace := func(to string, eni, gateway *string, local *bool) error {
			_, err := s.ReplaceRoute(ctx, call(alice), &api.ReplaceRouteRequest{
				RouteTableId:         table,
				DestinationCidrBlock: &to,
				NetworkInterfaceId:   eni,
				GatewayId:            gateway,
				LocalTarget:          local,
			})
			return err
		}
		remove := func(to string) error {
			_, err := s.DeleteRoute(ctx, call(alice), &api.DeleteRouteRequest{
				RouteTableId:         table,
				DestinationCidrBlock: &to,
			})
			return err
		}
		routes := func() map[string]string { return routeTargets(t, s, *table) }

		requireCode(t, "InvalidParameterValue", create("10.0.0.0/24", eni, nil))
		requireCode(t, "InvalidParameterValue", create("10.0.1.0/25", eni, nil))
		requireCode(t, "InvalidParameterValue", create("10.0.1.0/24", nil, gateway))
		requireCode(t, "RouteAlreadyExists", create("10.0.0.0/16", eni, nil))
		require.NoError(t, create("10.0.1.0/24", eni, nil))
		requireCode(t, "InvalidParameterValue", replace("10.0.1.0/24", nil, gateway, nil))
		requireCode(t, "InvalidParameterValue", replace("10.0.1.0/24", nil, nil, new(true)))
		requireCode(t, "InvalidParameterCombination", replace("10.0.0.0/16", eni, nil, new(true)))
		requireCode(t, "InvalidParameterValue", replace("10.0.0.0/16", nil, gateway, nil))
		assert.Equal(t, map[string]string{"10.0.0.0/16 CreateRouteTable": "local", "10.0.1.0/24 CreateRoute": *eni},
			routes())
		require.NoError(t, replace("10.0.0.0/16", eni, nil, nil))
		assert.Equal(t, map[string]string{"10.0.0.0/16 CreateRouteTable": *eni, "10.0.1.0/24 CreateRoute": *eni},
			routes())
		requireCode(t, "InvalidParameterValue", remove("10.0.0.0/16"))
		require.NoError(t, remove("10.0.1.0/24"))
		for range 2 {
			require.NoError(t, replace("10.0.0.0/16", nil, nil, new(true)))
		}
		assert.Equal(t, map[string]string{"10.0.0.0/16 CreateRouteTable": "local"}, routes())

		// Removing a block also removes its redirected local route.
		block := must[api.AssociateVpcCidrBlockResult](t)(s.AssociateVpcCidrBlock(ctx, call(alice),
			&api.AssociateVpcCidrBlockRequest{VpcId: vpc, CidrBlock: new("10.1.0.0/16")}))
		require.NoError(t, replace("10.1.0.0/16", eni, nil, nil))
		_, err = s.DisassociateVpcCidrBlock(ctx, call(alice),
			&api.DisassociateVpcCidrBlockRequest{AssociationId: block.CidrBlockAssociation.AssociationId})
		require.NoError(t, err)
		assert.Equal(t, map[string]string{"10.0.0.0/16 CreateRouteTable": "local"}, routes())

		s.deps.Capabilities = netdriver.Capabilities{netdriver.CapForwarding}
		requireCode(t, "UnsupportedOperation", create("10.0.1.0/24", eni, nil))
	})
}

// A private NAT gateway has only a private address. It can be a route target, also within the VPC.
func TestPrivateNATGateway(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		vpc := createVPC(t, s, alice, "10.0.0.0/16").VpcId
		subnet := createSubnet(t, s, alice, vpc, "10.0.1.0/24")
		allocation := must[api.AllocateAddressResult](t)(s.AllocateAddress(ctx, call(alice),
			&api.AllocateAddressRequest{})).AllocationId
		create := func(kind string, allocation *string) (*api.CreateNatGatewayResult, error) {
			return s.CreateNatGateway(ctx, call(alice), &api.CreateNatGatewayRequest{
				SubnetId:         subnet,
				ConnectivityType: &kind,
				AllocationId:     allocation,
				PrivateIpAddress: new("10.0.1.9"),
			})
		}
		_, err := create("private", allocation)
		requireCode(t, "InvalidParameterCombination", err)
		gateway := must[api.CreateNatGatewayResult](t)(create("private", nil)).NatGateway
		assert.Equal(t, "private", *gateway.ConnectivityType)
		require.Len(t, gateway.NatGatewayAddresses, 1)
		assert.Equal(t, "10.0.1.9", *gateway.NatGatewayAddresses[0].PrivateIp)
		assert.Nil(t, gateway.NatGatewayAddresses[0].PublicIp)
		table := must[api.CreateRouteTableResult](t)(s.CreateRouteTable(ctx, call(alice),
			&api.CreateRouteTableRequest{VpcId: vpc})).RouteTable.RouteTableId
		for _, to := range []string{"10.0.1.0/24", "10.9.0.0/16"} {
			must[api.CreateRouteResult](t)(s.CreateRoute(ctx, call(alice), &api.CreateRouteRequest{
				RouteTableId:         table,
				DestinationCidrBlock: &to,
				NatGatewayId:         gateway.NatGatewayId,
			}))
		}
		// as ovn with a gateway
		s.deps.Capabilities = netdriver.Capabilities{netdriver.CapForwarding, netdriver.CapInternet}
		_, err = create("private", nil)
		requireCode(t, "UnsupportedOperation", err)
	})
}
