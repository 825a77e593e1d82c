package node

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

const mib = 1 << 20

// A disk of 100 MiB that fills up: what is told, and how much of the reserve is given back.
func TestTheReserveIsGivenBackAsADiskFillsUp(t *testing.T) {
	for _, tc := range []struct {
		available     int64 // in MiB, with what the reserve has
		held          int64
		filling, full bool
	}{
		{100, 10, false, false},
		{31, 10, false, false},
		{30, 10, true, false},
		{20, 10, true, false},
		{19, 10, true, true},
		{13, 10, true, true},
		{6, 3, true, true}, // 2.5 are kept free for what goes on
		{2, 0, true, true},
		{0, 0, true, true},
	} {
		d := newDisk(100*mib, tc.available*mib)
		assert.Equal(t, tc.held, d.Held/mib, "%d MiB available", tc.available)
		assert.Equal(t, tc.filling, d.Filling(), "%d MiB available", tc.available)
		assert.Equal(t, tc.full, d.Full(), "%d MiB available", tc.available)
	}
	assert.EqualValues(t, maxReserve, newDisk(1<<40, 1<<40).Reserve)
	assert.False(t, Disk{}.Full(), "a disk of which nothing is known")
}

func TestADiskAtTheEdgeIsNotToldAgainAndAgain(t *testing.T) {
	level := diskIsWell
	var told []int
	for _, available := range []int64{50, 29, 31, 29, 19, 20, 19, 23, 33} {
		if now := diskLevel(newDisk(100*mib, available*mib), level); now != level {
			level = now
			told = append(told, now)
		}
	}
	assert.Equal(t, []int{diskFills, diskIsFull, diskFills, diskIsWell}, told)
}

// The file takes its space from everybody else, whatever the last process has left of it.
func TestTheReserveIsAFileWithBlocks(t *testing.T) {
	dir := t.TempDir()
	var log strings.Builder
	r := newReserve(dir, slog.New(slog.NewTextHandler(&log, nil)))
	r.keep()
	d := r.state()
	assert.Positive(t, d.Size)
	info, err := os.Stat(filepath.Join(dir, "nats", "reserve"))
	require.NoError(t, err)
	assert.Equal(t, d.Held, info.Size())
	stat, ok := info.Sys().(*syscall.Stat_t)
	require.True(t, ok)
	assert.GreaterOrEqual(t, stat.Blocks*512, d.Held)
	require.NoError(t, r.resize(info.Size(), mib))
	r.keep()
	assert.Equal(t, d.Held, r.state().Held)

	r.dir = filepath.Join(dir, "absent")
	r.keep()
	r.keep()
	assert.Equal(t, 1, strings.Count(log.String(), "cannot monitor the store's disk"), log.String())
	assert.False(t, r.state().Full())
}

// A stream's next writes have their space already, and what it has written stays as it is.
func TestStreamsHaveSpaceInAdvance(t *testing.T) {
	dir := t.TempDir()
	messages := filepath.Join(dir, "nats", "jetstream", "$G", "streams", "s", "msgs")
	require.NoError(t, os.MkdirAll(messages, 0o700))
	for _, name := range []string{"9.blk", "10.blk"} {
		require.NoError(t, os.WriteFile(filepath.Join(messages, name), []byte(name), 0o600))
	}
	r := newReserve(dir, slog.New(slog.DiscardHandler))
	r.disk = newDisk(1<<40, 1<<40)
	r.reachAhead()
	allocated := func(name string) int64 {
		text, err := os.ReadFile(filepath.Join(messages, name))
		require.NoError(t, err)
		assert.Equal(t, name, string(text))
		var stat unix.Stat_t
		require.NoError(t, unix.Stat(filepath.Join(messages, name), &stat))
		return stat.Blocks * 512
	}
	assert.GreaterOrEqual(t, allocated("10.blk"), int64(ahead))
	assert.Less(t, allocated("9.blk"), int64(ahead), "nothing is written there any more")
}
