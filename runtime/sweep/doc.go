// Package sweep collects a cloud's garbage. Sweep and PeriodicSweep send the requests, and each process runs a Sweeper.
//
// Processes of other releases respond too, so a message may gain fields, but existing fields keep their meaning.
package sweep
