// Package images runs real Debian images, from a file of "spinifex images prepare", on a host without internet. It
// needs the build tag "debian", and the file's path in PREPARED_IMAGES.
package images
