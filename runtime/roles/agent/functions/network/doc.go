// Package network gives each sandbox of a function a network namespace of its own, and connects it to a VPC.
//
// Sandboxes share network interfaces through routers (package natrouter). So security groups, routes, DNS and the
// cloud's APIs work as for any other guest, and only the first sandbox behind an interface waits for vpcd.
package network
