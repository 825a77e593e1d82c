// Package sqs measures how many messages a second pass through a queue of a one-node cloud, which syncs every send to
// disk, and how soon a waiting long poll gets a message. It also measures a node with a large backlog.
//
// The peers are a plain JetStream work queue that also syncs every write, and moto and ministack, which keep messages
// in memory. Those two are measured if moto_server and ministack are on the PATH. ministack also listens on port 8883
// of every interface, so run it in a network namespace or behind a firewall.
//
//	make bench
package sqs
