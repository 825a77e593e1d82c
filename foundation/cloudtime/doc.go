// Package cloudtime keeps a process whose wall clock is wrong from acting on it.
//
// A Clock holds the time that the nodes last agreed on, and advances it with the monotonic clock. So a step of the wall
// clock shows in the very next Check, without any communication. Package runtime/clocks sets the Clock.
//
// Services go on reading time.Now. They are protected by where they run:
//
//   - Every loop with a lease runs under Guard with Tolerance. A loop without a lease that deletes by time must be
//     wrapped in Guard by its service.
//   - Guard only stops writes to the store with the loop's context. Code that drops a message or skips a record by its
//     age must use Clock.Remaining or Clock.Expired.
//   - API calls are rejected beyond RequestTolerance. A handler that must be more exact than that uses Clock.Now.
//
// A single node cannot tell a clock that is far ahead from a long downtime, and keeps serving in both cases. Code that
// destroys or unlocks users' data by time must therefore pass that time through Clock.Hold.
//
// See docs/adr/0048-cloud-time.md.
package cloudtime
