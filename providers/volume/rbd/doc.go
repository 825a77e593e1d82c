// Package rbd keeps volumes as images in a Ceph pool, through Ceph's command-line tools, and attaches them with
// qemu-storage-daemon. Keys reach both through file descriptors.
//
// # Writers
//
// RBD's exclusive lock passes freely between clients, so it does not keep a second writer out. The caller does: it
// records the address that Attach returns before it calls Open, and calls Fence or Retire with that address before it
// attaches the image again. All other operations are harmless when they arrive late, provided that the names of images
// and snapshots are never reused.
//
// # Durability
//
// An attachment behaves like a disk with a write cache: a write is on all its OSDs once a later flush has succeeded.
package rbd
