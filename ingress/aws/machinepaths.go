package awsingress

import (
	"context"
	"net/netip"
)

// MachinePaths are the ways from a machine's network interface to the APIs. A request through the machine's relay
// counts as having taken its service's path, so that VPC endpoint policies apply to the pods of a Kubernetes node.
type MachinePaths struct {
	// Private is the interface's address in its VPC.
	Private netip.Addr `json:"private"`
	// Public is its address on the internet; not valid if it cannot reach the APIs that way.
	Public netip.Addr `json:"public,omitzero"`
	// Endpoints are the IDs of the VPC endpoints that its requests take, by the last part of their service's name.
	Endpoints map[string]string `json:"endpoints,omitzero"`
}

// enterFromMachine chooses the path of a request through a machine's relay.
func (p *Pipeline) enterFromMachine(ctx context.Context, x *exchange) error {
	paths := x.from.Paths
	for _, label := range x.endpointLabels() {
		if id := paths.Endpoints[label]; id != "" {
			x.setSource(paths.Private)
			return p.enterEndpoint(ctx, x, Origin{Account: x.from.Account, Endpoint: id})
		}
	}
	if paths.Public.IsValid() {
		x.setSource(paths.Public)
	}
	return nil
}
