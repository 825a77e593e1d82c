// Package retry provides the waits of retry loops: a cancellable sleep, and exponential backoff with optional jitter.
// Callers keep their own loops, because each decides differently which errors to retry and for how long.
package retry
