// Package eventbridge serves Amazon EventBridge: buses, rules and their targets.
//
// PutEvents matches events on the daemon that handles the call, and responds once the deliveries are in a durable work
// queue. Package targets delivers them from there, on every daemon. The holder of the lease eventbridge.route fires
// scheduled rules and routes the stream spinifex-events to the accounts' default buses. It queues deliveries before it
// stores its progress, so a crash repeats an event, with the same ID, and never skips one.
package eventbridge
