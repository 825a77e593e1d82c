// Package backlog measures what a million waiting messages, or 10,000 queues, cost the message engine.
//
//	go test -run '^$' -bench . -benchtime 1x ./bench/sqs/backlog
//
// The engine and a JetStream server that syncs every write share the benchmark's process, as they do on a node. The
// gateway and the other services are absent. Each case reports:
//
//	rss-MiB        the peak resident memory until the backlog is stored and has been read from
//	heap-MiB       the live heap with the backlog
//	receive-us     the median time of a receive of ten messages from the backlog
//	slowdown       that time divided by the time on another engine with 5,000 messages; the two alternate
//	wake-us        the median time from a send to the return of a waiting long poll
//	takeover-s     the time that a new owner needs to replay the log
package backlog
