// Package checks finds out which kinds of work a host can do, by trying a small sample of each.
//
// A Probe runs after the agent's start, when one of its programs changes, and when real work has failed. One that
// fails is repeated until it succeeds. Results are kept in memory, and reach the cloud in the node's heartbeat.
//
// Each attempt has a directory with drivers of its own, so its containers are neither among the node's machines nor in
// their cgroups. If that directory exists beforehand, an earlier attempt was interrupted, and is cleaned up first.
package checks
