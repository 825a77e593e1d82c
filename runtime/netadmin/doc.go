// Package netadmin inspects a cloud's networks, and has both sides of the requests to a node's vpcd: plugging an
// interface and reading a flow log.
package netadmin
