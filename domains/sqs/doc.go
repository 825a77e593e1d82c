// Package sqs serves Amazon SQS.
//
// Queues and move tasks are records in the bucket spinifex-sqs, under "<account>.<kind>.<id>". Messages are in the logs
// of package queuelog, which gets a queue's settings with every call. A call on messages reads the queue from memory,
// and asks the store at most once a second whether that is current.
//
// Every acknowledged call survives a crash. Only the metrics of the last minute and the cached data keys are lost. A
// move task that is interrupted continues on the next leader, and may then move some messages twice.
package sqs
