// Package diskguard decides which writes a nearly full disk still accepts.
//
// The object store stops bulk data at node.BulkReserve. A [Guard] rations the rest by what each account has recently
// tried to write, so the fastest writers stop first. It keeps that in memory, separately in each process. Deletions and
// calls that remove access pass even when nothing is left. A [Pacer] slows down floods of audit events.
package diskguard
