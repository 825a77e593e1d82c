// Package vpclink carries the requests of private integrations into a VPC.
//
//	gateway ── stream ── daemon ── stream ── agent ── network interface ── VPC
//
// The gateway's Transport speaks HTTP over a connection that a daemon opens. The daemon chooses a node and the link's
// interface there, so a gateway can use no other interface. The node's agent connects from a network namespace that has
// only that interface, so the VPC's routes and security groups apply, and the host's networks are out of reach.
package vpclink
