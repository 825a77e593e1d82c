// Command store measures what a bucket costs at size: how long a follower takes to have all of 10,000 to 1,000,000
// keys, and the processor time and memory of its process, beside the KV watch of NATS's own client.
//
// The NATS server and each follower are processes of their own. A follower has a memory limit and ends after five
// minutes. Both kinds take turns, and medians are compared.
//
//	make bench ARGS=store
package main
