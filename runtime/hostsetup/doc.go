// Package hostsetup makes a host resolve the cloud's domain and trust the certificates of its names, and undoes that.
//
//	setup.go     Host.Setup and Host.Undo, and the record of what was installed
//	resolver.go  the configuration of systemd-resolved, NetworkManager and dnsmasq
//	trust.go     the system's trust store and the policies of browsers
//	check.go     whether the names work
//
// Setup only adds files; it edits none. It writes the record before them, so Undo also cleans up after a crash. Only
// the cloud's own domain is forwarded to the cloud: the host's lookups of every other name stay as they are.
package hostsetup
