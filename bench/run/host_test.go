package main

import (
	"context"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestCommand_LastRelease(t *testing.T) {
	h := newHost("/repo", options{})
	h.binaries = map[version]string{thisTree: "/new", lastRelease: "/old"}
	b := benchmark{id: "dns/Changes", releaseArgs: []string{"-fewer"}}
	current := h.command(b, thisTree, "/out")
	release := h.command(b, lastRelease, "/out")
	assert.Contains(t, current.Environ(), "CURRENT_BINARY=/new")
	assert.Contains(t, release.Environ(), "CURRENT_BINARY=/old")
	assert.Equal(t, append(current.Args, "-fewer"), release.Args)

	b.baseline = releaseSource
	assert.Regexp(t, `^/repo/.tools/bench/source-\w+/`, h.command(b, lastRelease, "/out").Path)
}

func TestRunAdopting(t *testing.T) {
	// The script fails unless this process adopts the orphan, and ends only once that is reaped.
	const orphan = `pid=$(tail -f /dev/null >/dev/null & echo $!)
		parent=$(cut -d' ' -f4 /proc/$pid/stat)
		kill -9 $pid
		[ $parent = $PPID ] || exit 1
		while [ -e /proc/$pid ]; do :; done`
	assert.NoError(t, runAdopting(t.Context(), exec.Command("sh", "-c", orphan)))
	assert.EqualError(t, runAdopting(t.Context(), exec.Command("sh", "-c", "exit 3")), "exit status 3")

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	assert.ErrorIs(t, runAdopting(ctx, exec.Command("tail", "-f", "/dev/null")), context.Canceled)
}
