package elbv2api

import (
	"context"
	"net/netip"
)

// The CanonicalHostedZoneId of application and of network load balancers. They are those of AWS's us-east-1, which
// tools have built in.
const (
	ApplicationZoneID = "Z35SXDOTRQ7X7K"
	NetworkZoneID     = "Z26RNL4JYFTOTI"
)

// Requester keeps the network interfaces of load balancers.
const Requester = "amazon-elb"

// Domain is the parent of all load balancers' DNS names.
func Domain(region, base string) string { return region + ".elb." + base }

// Balancers tells DNS where load balancers are.
type Balancers interface {
	// Endpoints returns the load balancers of all accounts. The list is complete or an error.
	Endpoints(ctx context.Context) ([]Endpoint, error)
	// Watch calls changed, which must not block, whenever an Endpoint may have changed, until ctx ends.
	Watch(ctx context.Context, changed func()) error
}

// Endpoint is a load balancer as the target of an alias record.
type Endpoint struct {
	Account string
	// DNSName is in lower case, without a final dot. The platform's zone has it, also with the prefix "dualstack.".
	DNSName string
	ZoneID  string
	// Addresses are those of the zones that serve, or of all zones if none does.
	Addresses []netip.Addr
	// Healthy is the outcome of EvaluateTargetHealth: the balancer serves, and each of its target groups has a healthy
	// target.
	Healthy bool
}

// Packages are the Debian packages in the image of a load balancer's appliances.
func Packages() []string { return []string{"haproxy", "nftables"} }
