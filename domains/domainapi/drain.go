package domainapi

import "context"

// DrainReporter lists what a service still has on a drained node. It changes nothing, and any daemon may call it: the
// service's own loop does the moving. A running machine that no service reports is listed as staying.
type DrainReporter func(ctx context.Context, node string) ([]Remaining, error)

// Remaining is something that depends on a drained node.
type Remaining struct {
	// Kind is a noun such as "database". ID is the name or identifier that its owner knows.
	Kind    string `json:"kind"`
	ID      string `json:"id"`
	Account string `json:"account,omitzero"`
	// Machine is the machine on the node, if there is one.
	Machine string `json:"machine,omitzero"`
	// State says what stopping the node now would do to it.
	State DrainState `json:"state"`
	// Detail says what the drain waits for, or why it stays and what the operator can do.
	Detail string `json:"detail,omitzero"`
}

// DrainState says what stopping a drained node would do to something on it.
type DrainState string

const (
	// DrainMoving is being moved, and the drain waits for it.
	DrainMoving DrainState = "moving"
	// DrainRedundant stays, but its clients do not notice when the node stops.
	DrainRedundant DrainState = "redundant"
	// DrainStays is unavailable while the node is down.
	DrainStays DrainState = "stays"
)
