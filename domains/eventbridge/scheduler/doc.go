// Package scheduler implements EventBridge Scheduler.
//
// The handlers store groups and schedules, and a cursor with the next time of each schedule that will fire. The node
// that holds the lease [LeaseKey] enqueues a delivery for each time that is due, and only then advances the cursor. A
// crash between the two repeats the firing with the same ID, and never skips it. Every daemon consumes the queue
// through package targets.
package scheduler
