// Package cephadmin manages the pool of replicated volumes through the daemons, and tells a daemon which nodes the pool
// may use.
package cephadmin
