// Package replog is the protocol by which competing writers share a log of numbered records.
//
// A writer applies the log's records to its state with [Replay], derives the next record from that state, and appends
// it with [Commit]. The append names the record that it follows, so it succeeds only if the state was current. That
// also fences a former owner of the log.
//
// The package keeps no state. Encoding, encryption and trimming belong to its users. It does not import the NATS
// client, because the control planes of EKS reach their logs over HTTP.
package replog
