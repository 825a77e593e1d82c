// Package async stores asynchronous invocations and runs them with retries.
//
// It has no bucket and no lease. An event is an item of the work queue "lambda-events", and is removed only after the
// items that follow from it are stored: a retry in the same queue, or the reports for destinations and dead-letter
// queues in "lambda-reports". A crash in between runs the event again, with the same request ID.
//
// An event carries the number of times that its function has failed. Throttles, outages and crashes only redeliver
// the item, so they use up no retries.
package async
