// Package repository stores complete backups of a cloud, deduplicated and encrypted, in a directory or an S3 bucket.
//
// # Files
//
// Everything is in the folder spinifex-repository of the target. Apart from the marker and the locks, a file is written
// once, atomically, and never changed.
//
//	marker          the format's version and the repository's ID
//	packs/XX/NAME   up to 8 MiB of chunks, then a trailer that lists them
//	index/NAME      copies of many trailers; a pack that no index file covers is read directly
//	backups/ID      a manifest. It is written last, and the backup exists once it does
//	damage/NAME     the copies of chunks that were found damaged; the next backup stores those chunks again
//	locks/NAME      empty files, so that a full target can still be pruned
//
// # Chunks
//
// A chunk's ID is a keyed hash of its content, and each ID is stored once. The state is cut at boundaries that depend
// on its content, so a changed record changes only the chunks around it. Blobs are immutable and already encrypted, and
// are cut at fixed offsets.
//
// The catalog of a backup's blobs is a list of segments, each with a bitmap of the entries that belong to the backup. A
// later backup reuses the segments, and reads only the blobs whose name, size or time of writing is new.
//
// # Encryption
//
// Each pack and each other file has a random AES-256-GCM key, which is sealed with the cloud's current sealing key and
// bound to the file's name. The target can see the number, sizes and times of files, and the ID of the sealing key.
package repository
