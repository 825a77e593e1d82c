// Package index records which objects, versions and multipart uploads an S3 bucket has, and which blobs hold their
// bytes. It knows nothing of HTTP, permissions or bucket names, and never touches a blob.
//
// Each bucket is one tree of package btree, in the KV bucket named Bucket. Its rows are:
//
//	e <sequence>                 an event in the outbox, written in the transaction of its change
//	f                            the sequence of the last event
//	o <key> <stamp>              a version or delete marker, a key's newest first
//	m <manifest> <chunk>         the parts of an object that has too many for its own row
//	u <key> <upload>             a multipart upload
//	u <key> <upload> <number>    a part of it
//
// # Consistency
//
// Operations on one key are linearizable, across processes. A listing is not a snapshot: it shows every write that was
// acknowledged before it began, and every key that exists while it runs exactly once.
//
// # Object Lock
//
// A version's retention and legal hold are in its row. Every transaction that deletes the row checks them first, so
// of a new lock and a concurrent deletion only one succeeds.
//
// # Failures
//
// If btree.MayHaveCommitted is true for the error of a write, its blobs must be kept. After any other error nothing has
// changed. A crash can leave the part rows of a finished upload and the pages of a dropped bucket; neither is visible,
// and Blobs removes both.
package index
