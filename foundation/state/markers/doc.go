// Package markers decides when the delete markers of buckets are retired, and runs the loop that does it (ADR 0022).
//
// A walk writes every message of its bucket once. It starts only when the markers outnumber both the live keys and
// Threshold, so a delete costs at most two more writes. Between walks a pass asks for the size of each bucket, and
// counts the markers only when there have been enough writes for a walk to be due.
//
// The loop stores nothing and needs no fence: each of its writes is conditional and changes no value.
package markers
