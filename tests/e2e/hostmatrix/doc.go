// Package hostmatrix tests Spinifex on the systems that users have, whose programs are newer than those of the host
// that runs the tests. It needs root and a Debian host with mmdebstrap.
//
//   - TestPrograms runs a node in a root that has only the packages that the manual and the package name: Debian 13,
//     and with -full also Debian unstable, which shows what Ubuntu gets next. The kernel is the host's.
//   - TestReplicatedVolumes (-full) does the same with three nodes and Ceph.
//   - TestStockHost (-deb FILE) installs the package on a booted, emulated Debian 13, and reboots it.
//   - TestKernelWireGuard (-wireguard) tests network encryption on that host's kernel, and wireguard-go under systemd.
package hostmatrix
