// Package lockadmin inspects and repairs a cloud's locks. LockAdmin is the side of commands. LockReporter and
// ServeTransfers are the side of each process, and LeaderWatch measures how long its leases have had no leader.
//
// Processes of other releases respond too, so a message may gain fields, but existing fields keep their meaning.
package lockadmin
