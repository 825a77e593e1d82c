// Package workqueue implements sqsapi.WorkQueues on the message engine.
//
// A work queue is one FIFO queue for each account, with the ID "work/<name>". An item without a group gets a group of
// its own. The daemon that owns an account's log runs that account's items, so an idle queue needs no polling, and each
// account has its own share of the handlers.
package workqueue
