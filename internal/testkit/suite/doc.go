// Package suite reads suite.toml, the file beside a package's tests that declares what they need and in which variants
// they run. The test runner plans from these files, and a test binary checks its own when it starts.
// docs/testing.md lists the keys.
package suite
