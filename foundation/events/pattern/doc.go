// Package pattern matches JSON events against EventBridge event patterns and SNS filter policies.
//
// [Compile] validates a pattern once. [ParseEvent] or [FromAttributes] prepares an event once, and any number of
// patterns can then match it. Patterns and events are immutable and safe for concurrent use.
//
// # Semantics
//
//   - A pattern matches if all of its fields match. A field matches if any of its alternatives matches any of the
//     event's values at that path.
//   - "a.b" and {"a": {"b": ...}} name the same path, in patterns and in events. If a pattern names a path twice, the
//     last one counts.
//   - Arrays are transparent, but fields below an array of objects must all match in the same element.
//   - Only strings, numbers, booleans and null are values. For "exists", an object or an empty array is absent.
//   - Numbers are compared as float64, so 300 equals 3.0e2. A number never equals a string.
//   - "anything-but" needs a value. It matches values of other types, including null.
//
// # Cost
//
// A match compares each value of the event at most once with each alternative of its field, however many
// combinations "$or" produces. Exact values are looked up in a set, and wildcards do not backtrack.
package pattern
