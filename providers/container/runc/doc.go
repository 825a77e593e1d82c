// Package runc is the container driver for hosts where we are root. Containers have namespaces, a cgroup and a file
// system of their own; runc makes them from a bundle that this package writes. It needs no daemon.
//
// The root file system is the image's layers with a writable directory on top, by overlayfs. Control groups are found in
// both versions; on hosts with both, limits are those of version 1.
//
// A container with Membership.Users runs in that user namespace. Its image, writable layer and mounts are idmapped, and
// are mounted in its own mount namespace only.
package runc
