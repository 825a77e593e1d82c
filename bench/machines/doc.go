// Package machines measures the start of containers beside plain runc, and beside podman where it is installed; the
// time from RunInstances until sshd answers; and what an idle instance costs in memory. It needs root.
//
//	go test -run '^$' -bench . -benchtime 1x ./bench/machines
//
// -image measures instances of another image than the tests' busybox, such as a root file system of Debian.
package machines
