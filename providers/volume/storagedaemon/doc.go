// Package storagedaemon runs one qemu-storage-daemon for each disk, and presents the disk as a file through FUSE. The
// process outlives its caller, and everything that a later caller needs to know about it is in its directory.
//
// QEMU 7.2's FUSE export reuses a write's buffer for the next request. The first driver below the export that can wait
// must therefore copy the data before it does. "luks" and librbd do; "file" does not.
package storagedaemon
