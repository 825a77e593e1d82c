// Package scheduler tests EventBridge Scheduler with the real binary. With -full it also kills, pauses and cuts off the
// leaders of a three-node cloud, which takes about five minutes.
package scheduler
