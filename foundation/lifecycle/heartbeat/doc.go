// Package heartbeat lets a process say that it lives and what it can do, and others see who is silent.
//
// Beat writes the same record again and again, and deletes it at the end. A Watch follows the records of
// others and tells who lives.
//
// # Who is silent
//
// Time is what the store has heard of: the clock of a Watch goes on only while somebody's beats arrive, and
// not by more than the time between two of them for each. While the store is away, or elects a leader,
// the clock stands, and nobody becomes silent. So a Watch with a single process in it never loses that one:
// who must know of it asks the process itself.
//
// # What survives a crash
//
// The record of a process that was killed stays. It counts as silent for everybody who sees newer ones.
package heartbeat
