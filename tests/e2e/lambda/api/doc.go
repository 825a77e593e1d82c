// Package api tests the operations that manage Lambda's functions and layers against a real node. It runs no function.
package api
