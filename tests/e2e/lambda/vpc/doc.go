// Package vpc tests the networks of functions with the real binary, inside and outside a VPC. It needs root.
//
// With -full it also uploads an object that a function imports into PostgreSQL, and restarts the node.
package vpc
