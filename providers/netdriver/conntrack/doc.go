// Package conntrack looks up single connections in the kernel's connection tracking table.
package conntrack
