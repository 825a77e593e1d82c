// Package qemu is the machine driver for virtual machines, on x86-64 hosts. It uses KVM where that works and emulation
// elsewhere.
//
// QEMU runs under the container shim, which keeps the serial console as the log and enforces the deadline. It has a
// network namespace of its own, an empty root directory, a seccomp filter and a user id that owns nothing. It starts
// paused and gets disks and taps as descriptors over QMP, the same way before the boot as during it.
//
// A root disk that is a bare ext4 file system is booted directly: with the newest kernel in its /boot, else with the
// host's, and an initramfs made of busybox and the scripts in guest/. These provide Boot.Command, Env and Files, Exec,
// addresses and mount points. Any other disk is booted by the firmware, configures itself by DHCP and the metadata
// service, and has none of these.
//
// Besides the shim's files, a machine's directory has:
//
//	machine.json     its Spec
//	root.img         its root disk, unless the caller brings one
//	run/boot.json    the current or last boot, with what is attached
//	run/ended-*      that the driver has ended it, and why
//	run/qmp          the monitor
//	run/events.out   QEMU's events, which say why it has ended when nobody was listening; old ones become a hole
//	run/port.N       the sockets to the guest's helper
package qemu
