// Package markers kills NATS servers with SIGKILL while keys are created and deleted and their delete markers are
// retired, and checks that no deleted key comes back and no live one is lost (ADR 0022).
//
//	go test ./tests/e2e/markers -args -full
package markers
