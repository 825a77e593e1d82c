// Package inject stops or kills the process at the point of package fault that the variable SPINIFEX_FAULT names:
//
//	SPINIFEX_FAULT=<point>=stop:<file>[:after=N]   at the N-th hit (1) create <file>, then SIGSTOP the process, once
//	SPINIFEX_FAULT=<point>=exit[:after=N]          at the N-th hit (1) exit without any clean-up
//	SPINIFEX_FAULT=<name>=on                       enable the behaviour that asks fault.On for that name
//
// fault.Write is hit before each durable write of a record or a private file, so a test that tries every N ends a
// command between any two of them.
//
// After a stop, a test waits for the file, lets time pass and sends SIGCONT. The process then acts on what it had
// decided before.
package inject
