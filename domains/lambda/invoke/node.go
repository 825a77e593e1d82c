package invoke

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
)

// Node offers the sandboxes of one node to the cloud. It runs in the agent's process.
type Node struct {
	host    domainapi.Host
	drained func() bool
	runner  lambdaapi.Runner
}

// NewNode creates a Node that runs no functions until Offer is called.
func NewNode(host domainapi.Host, drained func() bool) *Node {
	return &Node{host: host, drained: drained}
}

// Offer makes the node run functions, and returns the loops for the agent's role. It must be called before any loop of
// the process starts. A node that cannot run functions does not call it.
func (n *Node) Offer(runner lambdaapi.Runner) []domainapi.Loop {
	n.runner = runner
	return nil
}
