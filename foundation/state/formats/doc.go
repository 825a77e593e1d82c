// Package formats is the gate that keeps a cloud from writing a stored format before all of its nodes can read it.
//
// A cluster is upgraded node by node. Code that writes a new format checks Gate.Enabled first and keeps writing the
// old format until then. Readers understand both formats at all times, because nodes learn at slightly different
// moments that a feature is enabled.
//
// The daemons enable a feature once every node reports support for it, unless the operator has set a [Hold]. A feature
// is never disabled again, and a release that lacks an enabled feature cannot start or join. Until then, the previous
// release must be able to run on everything that this one writes, also on a node's disk and in its kernel.
//
// To add a format, declare a Feature, add it to byRelease, and list it in docs/reference/storage-formats.md. Check the
// gate where the format is written, not at the API, because loops and other services write too. Reject a request with
// [NotEnabled].
package formats
