package vpc

import (
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

// Features that the network driver lacks are rejected.
func TestRequireCapability_RejectsUnsupportedFeatures(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		gateway := must[api.CreateInternetGatewayResult](t)(s.CreateInternetGateway(ctx, call(alice),
			&api.CreateInternetGatewayRequest{})).InternetGateway.InternetGatewayId
		options := must[api.CreateDhcpOptionsResult](t)(s.CreateDhcpOptions(ctx, call(alice),
			&api.CreateDhcpOptionsRequest{
				DhcpConfigurations: []api.NewDhcpConfiguration{{
					Key:    new("domain-name"),
					Values: []string{"example.test"},
				}},
			})).DhcpOptions.DhcpOptionsId

		// as ovn without a gateway
		s.deps.Capabilities = netdriver.Capabilities{netdriver.CapForwarding, netdriver.CapPeering}
		require.NoError(t, s.CreateDefaults(ctx, alice))
		vpc := must[api.DescribeVpcsResult](t)(s.DescribeVpcs(ctx, call(alice),
			&api.DescribeVpcsRequest{})).Vpcs[0].VpcId
		subnet := must[api.DescribeSubnetsResult](t)(s.DescribeSubnets(ctx, call(alice),
			&api.DescribeSubnetsRequest{})).Subnets[0]
		assert.False(t, *subnet.MapPublicIpOnLaunch)
		gateways := must[api.DescribeInternetGatewaysResult](t)(s.DescribeInternetGateways(ctx, call(alice),
			&api.DescribeInternetGatewaysRequest{})).InternetGateways
		assert.Len(t, gateways, 1, "the default VPC has none")

		on := &api.AttributeBooleanValue{Value: new(true)}
		for names, try := range map[string]func() error{
			"IPv6": func() error {
				_, err := s.CreateVpc(ctx, call(alice), &api.CreateVpcRequest{
					CidrBlock:                   new("10.0.0.0/16"),
					AmazonProvidedIpv6CidrBlock: new(true),
				})
				return err
			},
			"endpoints": func() error {
				_, err := s.CreateVpcEndpoint(ctx, call(alice), &api.CreateVpcEndpointRequest{})
				return err
			},
			"flow logs": func() error {
				_, err := s.CreateFlowLogs(ctx, call(alice), &api.CreateFlowLogsRequest{})
				return err
			},
			"DHCP": func() error {
				_, err := s.CreateDhcpOptions(ctx, call(alice), &api.CreateDhcpOptionsRequest{})
				return err
			},
			"linux": func() error {
				_, err := s.AssociateDhcpOptions(ctx, call(alice), &api.AssociateDhcpOptionsRequest{
					VpcId:         vpc,
					DhcpOptionsId: options,
				})
				return err
			},
			"gateways": func() error {
				_, err := s.CreateInternetGateway(ctx, call(alice), &api.CreateInternetGatewayRequest{})
				return err
			},
			"internet": func() error {
				_, err := s.AttachInternetGateway(ctx, call(alice), &api.AttachInternetGatewayRequest{
					VpcId:             vpc,
					InternetGatewayId: gateway,
				})
				return err
			},
			"elastic": func() error {
				_, err := s.AllocateAddress(ctx, call(alice), &api.AllocateAddressRequest{})
				return err
			},
			"NAT": func() error {
				_, err := s.CreateNatGateway(ctx, call(alice), &api.CreateNatGatewayRequest{})
				return err
			},
			"network.ovn_gateway": func() error {
				_, err := s.ModifySubnetAttribute(ctx, call(alice), &api.ModifySubnetAttributeRequest{
					SubnetId:            subnet.SubnetId,
					MapPublicIpOnLaunch: on,
				})
				return err
			},
		} {
			err := try()
			requireCode(t, "UnsupportedOperation", err)
			assert.ErrorContains(t, err, names)
		}

		// The capabilities that the nodes report override the configuration.
		reportCapabilities(t, js, s, &ec2api.Status{
			State:        ec2api.StateAvailable,
			Capabilities: []string{"forwarding", "internet"},
		})
		must[api.AllocateAddressResult](t)(s.AllocateAddress(ctx, call(alice), &api.AllocateAddressRequest{}))
	})
}

// reportCapabilities stores the status of the network as a whole.
func reportCapabilities(t *testing.T, js jetstream.JetStream, s *Service, status *ec2api.Status) {
	t.Helper()
	reportStatus(t, js, s, ec2api.SystemAccount, ec2api.NetworkStatus, status)
}

// reportStatus stores the status that the network reports for a resource.
func reportStatus(t *testing.T, js jetstream.JetStream, s *Service, account, id string, status *ec2api.Status) {
	t.Helper()
	value, err := ec2api.Kinds().Encode(ec2api.KindStatus, nil, status)
	require.NoError(t, err)
	_, err = kvstore.Open(js, ec2api.Bucket).Put(t.Context(), records.Key(account, ec2api.KindStatus, id), value)
	require.NoError(t, err)
	_, err = s.store.Read(t.Context(), alice)
	require.NoError(t, err)
}

// A NAT gateway is available only once the network reports it. CreateNatGateway waits briefly for that, and a gateway
// that stays pending fails eventually.
func TestNATGateway_States(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		s.deps.Capabilities = netdriver.Capabilities{netdriver.CapForwarding, netdriver.CapInternet}
		require.NoError(t, s.CreateDefaults(ctx, alice))
		subnet := must[api.DescribeSubnetsResult](t)(s.DescribeSubnets(ctx, call(alice),
			&api.DescribeSubnetsRequest{})).Subnets[0].SubnetId
		create := func() (string, time.Duration) {
			address := must[api.AllocateAddressResult](t)(s.AllocateAddress(ctx, call(alice),
				&api.AllocateAddressRequest{})).AllocationId
			began := time.Now()
			created := must[api.CreateNatGatewayResult](t)(s.CreateNatGateway(ctx, call(alice),
				&api.CreateNatGatewayRequest{SubnetId: subnet, AllocationId: address})).NatGateway
			assert.Equal(t, "pending", *created.State)
			return *created.NatGatewayId, time.Since(began)
		}
		state := func(id string) string {
			g := must[api.DescribeNatGatewaysResult](t)(s.DescribeNatGateways(ctx, call(alice),
				&api.DescribeNatGatewaysRequest{NatGatewayIds: []string{id}})).NatGateways[0]
			return *g.State + " " + resource.Value(g.FailureMessage)
		}
		id, took := create()
		assert.GreaterOrEqual(t, took, natCreateWait)
		assert.Equal(t, "pending ", state(id))
		reportStatus(t, js, s, alice, id, &ec2api.Status{
			State:  ec2api.StatePending,
			Reason: "no node is there",
			Since:  time.Now(),
		})
		time.Sleep(natPendingTimeout - time.Second)
		assert.Equal(t, "pending ", state(id))
		time.Sleep(2 * time.Second)
		assert.Equal(t, "failed The NAT gateway could not be created: no node is there.", state(id))
		reportStatus(t, js, s, alice, id, &ec2api.Status{State: ec2api.StateAvailable})
		assert.Equal(t, "available ", state(id))

		before, err := s.store.Read(ctx, alice)
		require.NoError(t, err)
		var network sync.WaitGroup
		network.Go(func() {
			for {
				snapshot, err := s.store.Read(ctx, alice)
				if !assert.NoError(t, err) {
					return
				}
				for g := range records.Each[ec2api.NATGateway](snapshot) {
					if records.Find[ec2api.NATGateway](before, g.ID) == nil {
						reportStatus(t, js, s, alice, g.ID, &ec2api.Status{State: ec2api.StateAvailable})
						return
					}
				}
				time.Sleep(10 * time.Millisecond)
			}
		})
		id, took = create()
		network.Wait()
		assert.Less(t, took, natCreateWait)
		assert.Equal(t, "available ", state(id), "at the first look")
	})
}

// A cloud without a network driver accepts every request and reports that no traffic is forwarded.
func TestCloudWithoutNetworks(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		require.NoError(t, s.CreateDefaults(ctx, alice))
		vpc := must[api.DescribeVpcsResult](t)(s.DescribeVpcs(ctx, call(alice),
			&api.DescribeVpcsRequest{})).Vpcs[0].VpcId
		subnet := must[api.DescribeSubnetsResult](t)(s.DescribeSubnets(ctx, call(alice),
			&api.DescribeSubnetsRequest{})).Subnets[0].SubnetId
		address := must[api.AllocateAddressResult](t)(s.AllocateAddress(ctx, call(alice),
			&api.AllocateAddressRequest{})).AllocationId
		must[api.CreateNatGatewayResult](t)(s.CreateNatGateway(ctx, call(alice), &api.CreateNatGatewayRequest{
			SubnetId:     subnet,
			AllocationId: address,
		}))
		must[api.CreateFlowLogsResult](t)(s.CreateFlowLogs(ctx, call(alice), &api.CreateFlowLogsRequest{
			ResourceType: new("VPC"),
			ResourceIds:  []string{*vpc},
			TrafficType:  new("ALL"),
			LogGroupName: new(ec2api.FlowLogGroup),
		}))
		said := func() (why []string) {
			nat := must[api.DescribeNatGatewaysResult](t)(s.DescribeNatGateways(ctx, call(alice),
				&api.DescribeNatGatewaysRequest{})).NatGateways[0]
			log := must[api.DescribeFlowLogsResult](t)(s.DescribeFlowLogs(ctx, call(alice),
				&api.DescribeFlowLogsRequest{})).FlowLogs[0]
			zone := must[api.DescribeAvailabilityZonesResult](t)(s.DescribeAvailabilityZones(ctx, call(alice),
				&api.DescribeAvailabilityZonesRequest{})).AvailabilityZones[0]
			why = append(why, *nat.State, resource.Value(nat.FailureMessage), *log.DeliverLogsStatus,
				resource.Value(log.DeliverLogsErrorMessage))
			for _, m := range zone.Messages {
				why = append(why, *m.Message)
			}
			return why
		}
		const noTraffic = "No traffic flows: no node has a network driver that forwards packets (network.driver)."
		assert.Equal(t, []string{"available", noTraffic, "FAILED", noTraffic, noTraffic}, said())
		reportCapabilities(t, js, s, &ec2api.Status{State: ec2api.StateAvailable, Capabilities: []string{"forwarding"}})
		assert.Equal(t, []string{"pending", "", "SUCCESS", ""}, said())
	})
}
