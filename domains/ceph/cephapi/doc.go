// Package cephapi is what other domains and the agents know of Ceph: whether volumes are replicated, and how to reach
// the pool. It does not matter to them whether the cloud runs the Ceph cluster or uses an existing one.
package cephapi
