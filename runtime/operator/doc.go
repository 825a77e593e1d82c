// Package operator has what only the command line runs: the management of nodes, accounts, images, machines, volumes
// and models, and the leases with which commands exclude each other. An interrupted command can be run again.
//
// No daemon imports this package. If a command needs a process to respond, both sides of the exchange are in the
// package of its subject, such as backup, lockadmin, keyadmin, status or sweep.
package operator
