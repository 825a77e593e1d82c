// Package report prints a benchmark's figures beside those of its peer and its targets. On request it also saves them
// for bench/run, which compares and publishes them.
//
// Compare figures only within one run on one machine: ratios carry over to other machines, times do not.
package report
