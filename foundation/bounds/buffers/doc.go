// Package buffers bounds the memory of bodies that are read piece by piece. Only what has arrived counts, so a slow
// sender delays nobody.
package buffers
