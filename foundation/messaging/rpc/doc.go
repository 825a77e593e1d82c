// Package rpc carries typed calls from the roles of a node to daemons, over NATS.
//
// A Method declares one call: its subject, its encoding and the roles that may make it. The caller and the daemon use
// the same value, and the role's NATS permissions are derived from it (Method.Grant), so the three cannot disagree.
// Rights collects those permissions, together with the buckets that a role reads and writes.
//
// CallOwner goes the other way: a command or a daemon calls one process, of any role, which runs ServeOwner. All
// processes share the subject, the request names its owner, and both messages are JSON objects.
//
// Nodes of different releases call each other during an upgrade, so a Method's subject and encoding never change.
// A call is not stored, and is sent once unless it has Resend. The caller retries, and bounds the wait with its
// context.
package rpc
