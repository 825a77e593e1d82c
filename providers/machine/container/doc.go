// Package container runs machines as system containers: a distribution's own init under runc, in a user namespace with
// 65,536 ids that no other machine of the driver has. It needs root and Linux 5.19.
//
// The root file system is an overlay of the image and the root disk. Image, root disk and volumes are idmapped mounts,
// so on disk the guest's root is 0 and any machine can use a copy. They are mounted in the guest's mount namespace
// only: the host has no mount, loop device or namespace of a machine that outlives the guest's processes.
//
// A machine's directory has, besides the files of package shim:
//
//	machine.json   the Spec and the first host id
//	boot.json      the current or last Boot, with what is attached now
//	root.img       the machine's own root disk, if it has one
//	disks          what an instance is told of its disks
//	booted         exists until what a boot has left is cleaned up
//	stop, kill     exist when Stop has asked the guest to shut down, or has killed it
package container
