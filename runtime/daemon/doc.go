// Package daemon starts and stops a process of the cloud, whichever roles it runs. It is the composition root: no
// other package knows all domains.
//
//	daemon.go    Run and the start sequence; step.go: named steps with timeouts, and the shutdown
//	nats.go      the embedded NATS server and the process's connections
//	cluster.go   the node's membership in its cluster
//	obsolete.go  removal of the buckets in which earlier releases elected leaders
//	locks.go     daemonLocks: every lease of the process, built once
//	wire.go      the list of services; construct.go, roles.go and storage.go: what they and the other roles need
//	late.go      the dependencies that are created after their users
//	rights.go    what each role may use of NATS
//	serve.go     start of the loops and endpoints; ready.go: what the process then waits for
//	disks.go     no new data while the disks are full
//
// The handlers with which a process responds to operators' commands are in the packages of their subjects, such as
// lockadmin, status and sweep.
//
// # Locks
//
// A process has one connection for the sync bucket, one handle of that bucket and one daemonLocks, and passes its
// leases to the domains as arguments. The connection does not buffer writes while it is disconnected.
//
// # Failure
//
// A failed step ends the start with an error that names the step, and everything started before it is stopped.
// After the start every loop is supervised, and a NATS outage stops nothing: leases expire and are acquired again
// later. A crash loses nothing that was acknowledged.
package daemon
