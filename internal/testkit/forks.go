package testkit

import (
	"os/exec"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
)

// KeepForking starts programs until the test ends, as a node's loops do. Each child has a copy of all open files until
// it executes, so a socket or lock that was just closed can still be in use.
func KeepForking(t testing.TB) {
	var forks sync.WaitGroup
	t.Cleanup(forks.Wait)
	for range 4 {
		forks.Go(func() {
			for t.Context().Err() == nil && assert.NoError(t, exec.Command("true").Run()) {
			}
		})
	}
}
