// Package upgrade tests a rolling upgrade from the last release, with that release's real binary.
//
// It runs only with -full, because it builds the release from the repository's history.
package upgrade
