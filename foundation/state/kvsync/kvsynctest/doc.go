// Package kvsynctest tests code that uses kvsync against a store with injected faults. A [Server] is an in-memory
// store, a [Client] is one process's connection to it, and [Client.SetFault] decides what happens to each request.
// They work in a testing/synctest bubble. [Conformance] is the test suite that every kvsync.KVStore must pass.
//
// The package also verifies kvsync itself. A [Simulation] runs the real code on a few hosts with random clock, network
// and process faults, and checks every invariant after every step. [Explore] searches all schedules of small models of
// the protocol, and shows what goes wrong when a [Rule] is disabled.
package kvsynctest
