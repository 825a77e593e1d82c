// Package queuelog stores the messages of SQS queues and of the internal work queues.
//
// All queues share four replicated JetStream streams, "spinifex-log-sqs-0" to "-3". The account selects the log, so a
// move to a dead-letter queue is part of one record. A log is created, and its lease taken, on first use.
//
// The daemon that holds a log's lease is its owner. It keeps the state of the messages in memory (state.go), changes
// it with the functions of commands.go, and appends the changes of all concurrent calls as one record (owner.go).
// Bodies stay in the log and are read through a cache (store.go). The owner copies old messages forward and trims the
// log (clean.go). Other daemons forward their calls to the owner (route.go).
//
// No response leaves before everything that it depends on is in the log. Each append names the record that it follows,
// and a new owner begins with an empty record, so a former owner can neither write nor deliver a message.
//
// See docs/adr/0042-queue-logs.md.
package queuelog
