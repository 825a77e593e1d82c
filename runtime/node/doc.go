// Package node is what a machine of the cloud has of its own: the data directory with its locks, the
// identity of the process that runs in it, and the embedded NATS server.
//
// # Data directory
//
//	node_id                   random, made once
//	roles/<role>/lock         locked with flock by the process that runs the role
//	roles/<role>/incarnations the random names of the last starts of the role, the newest last
//	nats/<role>.json          address and credentials of the embedded server for each role, mode 0600
//	nats/access.key           the secret that their passwords are made from
//	nats/reserve              space that is given back when the disk is full
//	nats/jetstream/           the embedded server's store; nats/cluster/ while it is one of a cluster
//	nats/damaged/             damaged copies of streams; see package storecheck, which also owns nats/closed.json
//	keys/, aws/               secrets of other packages
//
// A role of a node runs in one process at a time. Since the kernel drops a lock only when its process
// has ended, every earlier incarnation in a role's file is certainly dead once the lock is ours: a
// process that was killed and started again adopts its own leases at once instead of waiting until they
// lapse. A directory that was copied, or moved to another machine, proves nothing about the original;
// the file is bound to the machine and to the lock's inode, and begins anew when either differs.
package node
