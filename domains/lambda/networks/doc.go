// Package networks manages the network interfaces of functions.
//
// Sandboxes have no interfaces of their own. Each node has one for each account, subnet and set of security groups, and
// translates its sandboxes' connections to that interface's address. Functions outside any VPC use the service VPC,
// which belongs to the system account: there each node has one interface with a public address for each account.
//
// The package stores nothing. The interfaces are EC2's records, and they are created by the first cold start that needs
// them. The holder of the lease deletes those that no function version can use, and those of removed nodes.
package networks
