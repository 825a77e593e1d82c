// Package volume keeps a node's volumes as sparse raw files, and their snapshots in the object store.
//
// # Snapshots
//
// A snapshot is a manifest blob that lists compressed chunks of 4 MiB with their SHA-256. Holes and chunks of zeros
// are left out, and a chunk that the parent snapshot has is named instead of stored again. Each manifest is complete,
// so any snapshot can be deleted: a chunk stays for as long as some manifest names it (Blobs).
// With UploadOptions.Patch, a chunk that has changed little is the parent's blobs and a patch to them.
//
// # Encryption
//
// The file of an encrypted volume is a LUKS file (package luks). Its snapshots have the ciphertext, so taking and
// restoring them needs no key, and blocks that were never written stay holes.
//
// # What survives a crash
//
// A file appears under its name only when it is complete and synced; Clean removes the others. An interrupted upload
// leaves blobs that no manifest names, for the object store's sweep.
package volume
