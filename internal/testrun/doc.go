// Command testrun runs the tests as their suite.toml files declare them. The Make targets call it.
//
// A unit is a suite and one of its variants, such as ceph:managed. The runner installs and builds what the units need
// once, runs several at a time, and continues after a failure. It appends each result to .tools/results.jsonl, and
// keeps the latest result of each long unit in tests/results.md, which is committed. A unit's output and node logs are
// in .tools/artifacts. docs/testing.md describes the flags.
package main
