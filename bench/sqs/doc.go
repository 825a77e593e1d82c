// Package sqs measures how many messages a second pass through a queue of a one-node cloud, which syncs every send to
// disk, and how soon a waiting long poll gets a message. It also measures a node with a large backlog.
//
// The peers are a plain JetStream work queue that also syncs every write, and moto and ministack, which keep messages
// in memory. Everything runs in a network namespace without a way out.
//
//	make bench ARGS=sqs
package sqs
