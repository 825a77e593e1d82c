// Package drain has the record of a drained node, a process's view of it, and the report of what is left on the node.
//
// A drain only writes the record. Each process then releases its leases, the agent announces the drain in its
// heartbeat, and each service moves its own machines.
package drain
