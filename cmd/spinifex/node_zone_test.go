package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNodeZone_UnknownNode(t *testing.T) {
	dir, _ := startStore(t)
	status, _, stderr := spinifex(t, "node", "zone", "n7", "b", "--data-dir", dir)
	require.Equal(t, exitFailed, status)
	require.Contains(t, stderr, `no node "n7"`)
}
