// Package quiet measures the CPU time that other work takes before and during a benchmark. Unlike the load average,
// this does not include the benchmark itself, and falls as soon as the work ends.
//
// It does not detect load on the disks. Of a virtual machine's host it sees only the steal time. In a container, it
// detects processes outside only before a benchmark.
package quiet
