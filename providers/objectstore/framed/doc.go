// Package framed stores blobs in chunks that are verified on every read, on top of any engine.
//
// A framed blob is stored under its key plus objectstore.FramedSuffix. The name alone says that it is framed: content
// is never inspected to find out, so neither a user's bytes nor a damaged header can change how a blob is read.
//
//	header   64 bytes: magic (8), version (1), suite (1), parameters of the suite (50), CRC-32C of the above (4)
//	chunk    64 KiB of content, then a tag of 16 bytes
//	...
//	chunk    less than 64 KiB of content, possibly none, then its tag
//
// A tag covers the chunk's content and index, the header and the blob's key. Only the last chunk is short, so a blob
// cannot be truncated, extended, reordered or swapped with another without failing verification.
//
// The only suite so far is an unkeyed checksum, which detects accidents and not tampering. An AEAD has the same tag
// size, and its key id and salt fit the parameters.
package framed
