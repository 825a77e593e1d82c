package vpc

import (
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/records"
	"github.com/mulgadc/spinifex/providers/netdriver"
)

// capabilities returns the capabilities that the nodes report, or else the configured ones.
func (s *Service) capabilities() netdriver.Capabilities {
	status := records.Find[ec2api.Status](s.store.Snapshot(ec2api.SystemAccount), ec2api.NetworkStatus)
	if status == nil {
		return s.deps.Capabilities
	}
	can := make(netdriver.Capabilities, len(status.Capabilities))
	for i, c := range status.Capabilities {
		can[i] = netdriver.Capability(c)
	}
	return can
}

// NetworksCan reports whether the networks of all nodes have a capability.
func (s *Service) NetworksCan(c netdriver.Capability) bool { return s.capabilities().Has(c) }

// inactiveCode is the error code for inactiveReason, in responses that have a field for one.
const inactiveCode = "NetworkNotRealised"

// inactiveReason explains why no traffic is forwarded, or returns nil if it is. A cloud without a network driver is for
// trying out the API: it accepts every request, its resources reach the states that clients wait for, and responses
// include this reason where they can.
func (s *Service) inactiveReason() *string {
	if s.capabilities().Has(netdriver.CapForwarding) {
		return nil
	}
	return new("No traffic flows: no node has a network driver that forwards packets (network.driver).")
}

// RequireCapability rejects a feature that the network driver lacks. A cloud without a driver accepts all features.
func (s *Service) RequireCapability(needed netdriver.Capability) error {
	can := s.capabilities()
	if !can.Has(netdriver.CapForwarding) || can.Has(needed) {
		return nil
	}
	lacks := map[netdriver.Capability]string{
		netdriver.CapInternet: "internet gateways, NAT gateways and elastic IPs. With the network driver ovn " +
			"they require the setting network.ovn_gateway",
		netdriver.CapPeering:       "peering. It requires a different network driver (network.driver)",
		netdriver.CapGuestServices: "DHCP options and VPC endpoints. They require network.driver = \"linux\"",
		netdriver.CapFlowLogs:      "flow logs. They require network.driver = \"linux\"",
		netdriver.CapIPv6:          "IPv6. It requires network.driver = \"linux\" and node kernels with IPv6",
		netdriver.CapPrivateNAT:    "private NAT gateways. They require network.driver = \"linux\"",
		netdriver.CapNAT64: "NAT64. It requires IPv6, network.driver = \"linux\" and nodes with TUN devices " +
			"(/dev/net/tun)",
		netdriver.CapInnerRoutes: "routes within a VPC. They require network.driver = \"linux\"",
	}
	return aws.Errorf("UnsupportedOperation", "This cloud's networks do not support %s.", lacks[needed])
}

// hasInternet reports whether VPCs can have internet access.
func (s *Service) hasInternet() bool { return s.RequireCapability(netdriver.CapInternet) == nil }
