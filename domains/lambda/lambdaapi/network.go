package lambdaapi

import "context"

// Network says how a node attaches the sandboxes of a revision.
type Network struct {
	// Interface is the network interface in the function's VPC, or empty for a function outside any VPC.
	Interface string `json:"interface,omitzero"`
}

// Networks prepares the networks of functions. It runs in the daemons.
type Networks interface {
	// Prepare returns the Network for a version's sandboxes on a node.
	Prepare(ctx context.Context, node string, version *Version) (Network, error)
}
