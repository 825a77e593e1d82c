// Package storecheck verifies the files of the embedded NATS server's streams, and moves damaged copies aside.
//
// The server does not protect its clients from a damaged file. It answers "no message found" for a record with a bad
// checksum, and when it rebuilds its index it truncates the file at that record. It does not compare replicas. So the
// files are verified here before the server opens them (Store.Verify) and while it runs (Scrubber), and "not found" is
// confirmed against the server's index (node.GuardReads).
//
// # Files
//
// Below the server's store directory:
//
//	jetstream/$G/streams/<stream>/msgs/<n>.blk  the server's records; block.go has their format
//	jetstream/$G/streams/<stream>/damage.json   damage that the files may no longer show
//	closed.json                                 the sizes of all blocks after a clean stop
//	started                                     in a cluster; its time is that of the server's last start
//	damaged/<stream>-<time>/                    a copy that was moved aside, with its damage.json
//
// # Crashes
//
// Without closed.json the server may have been killed during a write. A record that is cut short, or that has a
// sector of zeros, is then a torn write and no damage, in the places where the server had not yet synced.
//
// A stream's Raft log is verified before the server starts, and when another node asks about the stream. Damage in it
// makes the copy damaged, unless only its blocks are read, as for a backup.
package storecheck
