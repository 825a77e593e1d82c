// Command markers measures what deleted keys cost: the processor time and requests of a list before and after 100,000
// creates and deletes below its prefix, and the memory and disk that a second 100,000 leave once the markers of both
// have been retired.
//
// The NATS server runs in this process, so processor time and heap are those of client and server together. Unlike
// wall time they change little on a busy machine.
//
//	make bench ARGS=markers
package main
