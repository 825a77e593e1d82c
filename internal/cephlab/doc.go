// Package cephlab runs a throwaway Ceph cluster for tests and benchmarks: one monitor and one OSD on loopback, with a
// pool of one copy. It has no manager, so "ceph df" and the states of placement groups are unavailable.
package cephlab
