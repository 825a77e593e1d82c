// Package invoke serves Invoke and InvokeWithResponseStream, and routes every invocation to the sandboxes of a node.
// ADR 0045 has the reasons for its design.
//
// An invoker turns a request into a job and passes it to a daemon's router: directly, or from a gateway without a
// daemon through a relay. The router offers the job to one Node after another, until one starts it. A Node runs in the
// agent's process, and admits the job against the limits. Between processes, each job has a messaging.Stream.
//
// # State
//
// While the cloud has functions, nodes publish a report every second, from which each daemon keeps a directory in
// memory. Only reserved concurrency is stored, in Bucket, which backups leave out:
//
//	shares.<account>.<function>  how many invocations each node may run
//	heartbeat.<node>             the node's session, rewritten every 2 s while it holds a share
//
// After a crash, the shares of a node stay until its invocations must have ended, or until the node runs again.
package invoke
