// Package faults loads SQS on three nodes while the owner of the queues' log is killed, paused and cut off, and checks
// the history that the clients recorded. It is separate from the other SQS tests because it runs in network namespaces.
package faults
