// Command run is "make bench". It builds the selected benchmarks, runs each on a quiet machine, compares it with the
// last release, and generates the pages that show the figures. bench/README.md describes its use.
package main
