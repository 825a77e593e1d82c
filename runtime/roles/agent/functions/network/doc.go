// Package network gives each sandbox of a function a network namespace of its own, and connects it to a VPC.
//
//	sandbox ── veth ──┐
//	sandbox ── veth ──┴── router ── network interface ── VPC
//
// A router is a namespace that holds one network interface and translates its sandboxes' connections to that
// interface's address. So security groups, routes, DNS and the cloud's APIs work as for any other guest, and only the
// first sandbox behind an interface waits for vpcd. The router forwards nothing between sandboxes, and nothing to
// link-local addresses other than the VPC's resolver and the cloud's APIs.
//
// No namespace is named or mounted, so all of them end with the agent.
package network
