// Package natrouter lets many network namespaces share one network interface of a VPC.
//
//	sandbox ── veth ──┐
//	sandbox ── veth ──┴── router ── network interface ── VPC
//
// A Router is a namespace that holds the interface and translates its sandboxes' connections to the interface's
// address. It forwards nothing between sandboxes, no connection from the VPC, and nothing to link-local addresses other
// than the VPC's resolver and the cloud's APIs. The namespace is not named or mounted, so it ends with the process.
// The process can also connect through the interface itself, with Dial.
package natrouter
