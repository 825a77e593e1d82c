// Package image makes machine images, and keeps them unpacked on a host.
//
// An image is one stream that describes itself: a tar archive of a root file system, or a raw disk, compressed with
// zstd. Import, BuildDebian, PackTree and PackDisk write such a stream; a Cache unpacks it for a machine.Driver. After
// an error, what has been written is not an image and must be discarded.
//
// A Builder installs the root file systems of appliances directly into a Cache, on a base layer that they share. A
// bundle carries several images and programs to another host in one file.
package image
