// Package operator is what the operators of a cloud ask of it: how it is, who holds which lease, to drain a node or
// take it out, to keep its state in a file and to restore it.
//
//	ask.go            a question to one process, and its answer
//	status.go         who holds which lease, for spinifex locks; transfer.go and rebuild.go change that
//	leaders.go        how long a lease has had no leader
//	clusterstatus.go  the nodes and the streams; statushealth.go: what the cloud can do, in a sentence
//	doctor.go         what is wrong, and the command that mends it
//	health.go         the doctor's findings about databases, services and other resources
//	damage.go         damaged copies of streams: their findings, and the salvage of the last one
//	drain.go          nodes that lead nothing; leave.go: nodes that are taken out for good
//	backup.go         the state in a file, and back
//	store.go          how a command reaches the cloud's store, or that of a node which does not run
//
// # Both sides
//
// A command asks, and every process of the cloud answers: both are here, so that they agree on the subjects and the
// messages. Package daemon runs the answers and hands them what its process knows; this package knows no process.
// Processes of other releases answer too: fields are added and keep their meaning.
//
// # Failure
//
// Who does not answer in time is left out, or named as missing. A command that was interrupted is run again.
package operator
