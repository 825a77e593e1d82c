// Package backup takes consistent snapshots of streams, writes those of a cloud into one file, and restores them.
//
// # Consistency
//
// Every stream is as it was at one moment, with all revisions and times, and not the same moment for all. What
// one bucket says of another may be a little older or newer there, as it may be while the cloud runs.
//
// # Format
//
// The line "spinifex-backup 1", then frames: a byte for the kind, the length of the payload (4 octets, big
// endian), the payload, and the CRC-32C of all three (4 octets, big endian).
//
//	H  the Header as JSON, first
//	S  a kvstore.StreamSnapshot as JSON: a stream begins
//	D  a piece of its content, in the NATS server's own format
//	E  the stream ends
//	Z  the SHA-256 of everything before this frame, last
//
// Reading and writing need the memory of one frame. A file is read to its end before anything is made of it.
package backup
