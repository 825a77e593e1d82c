// Package markers decides when the delete markers of buckets are retired, and runs the loop that does it (ADR 0022).
//
// A walk writes every message of its bucket once. It starts only when the markers outnumber both the live keys and
// Threshold, so a delete costs at most two more writes. Between walks a pass asks for the size of each bucket, and
// counts the markers only when there have been enough writes for a walk to be due.
//
// A fence keeps a deposed leader from starting a walk of a bucket that its successor has walked. The batches do not
// carry it: each write expects its key's revision and changes no value, so a late one is refused or harmless.
package markers
