// Package targets delivers payloads to the targets of EventBridge rules and of schedules.
//
// [Dispatcher.Enqueue] stores deliveries in a durable work queue, and [Dispatcher.Run] consumes that queue on every
// daemon. Each attempt is authorized as the target's role or, without one, by the target's resource policy. A
// temporary failure is retried within the target's limits. Any other failure goes to the dead-letter queue.
//
// Delivery is at least once. A repeat has the same Delivery.ID, which is the client token of an ECS task, so it starts
// no second task.
package targets
