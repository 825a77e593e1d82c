package shim

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/providers/container"
)

// logOf returns the lines of a log. Those of standard error begin with "stderr: ", and pieces end with "...".
func logOf(t *testing.T, dir string) (lines []string) {
	for line, err := range container.ReadLog(dir, time.Time{}, nil) {
		require.NoError(t, err)
		if line.Stderr {
			line.Text = "stderr: " + line.Text
		}
		if line.Partial {
			line.Text += "..."
		}
		lines = append(lines, line.Text)
	}
	return lines
}

func newTestLogger(t *testing.T, dir string, most int64) *logger {
	l, err := openLog(dir, most, nil)
	require.NoError(t, err)
	t.Cleanup(func() {
		for _, fd := range []int{l.pipes[0], l.pipes[1], l.end[0], l.end[1]} {
			_ = unix.Close(fd)
		}
		_ = l.file.Close()
	})
	return l
}

// withLimit lowers a resource limit of the process while do runs. Unlike permissions, it also applies to root.
func withLimit(t *testing.T, resource int, limit uint64, do func()) {
	var before unix.Rlimit
	require.NoError(t, unix.Getrlimit(resource, &before))
	require.NoError(t, unix.Setrlimit(resource, &unix.Rlimit{Cur: limit, Max: before.Max}))
	defer func() { require.NoError(t, unix.Setrlimit(resource, &before)) }()
	do()
}

func TestLogger_LinesAndPieces(t *testing.T) {
	l := newTestLogger(t, t.TempDir(), 0)
	require.NoError(t, l.write("stdout", []byte("one\n\n \xff\x00\r\nbegun")))
	require.NoError(t, l.write("stderr", []byte("two\n")))
	assert.Equal(t, []string{"one", "", " \xff\x00\r", "begun...", "stderr: two"}, logOf(t, l.dir))
}

func TestLogger_Encrypts(t *testing.T) {
	dir := t.TempDir()
	key := filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.Symlink(key, filepath.Join(dir, container.LogKeyFile)))
	_, err := openLog(dir, 0, nil)
	require.Error(t, err, "without its key, the log must not be written in plain text")

	require.NoError(t, os.WriteFile(key, make([]byte, container.LogKeySize), 0o600))
	require.NoError(t, newTestLogger(t, dir, 0).write("stdout", []byte("a secret\nbegun")))
	stored, err := os.ReadFile(filepath.Join(dir, "log"))
	require.NoError(t, err)
	assert.NotContains(t, string(stored), "a secret")
	assert.Equal(t, []string{"a secret", "begun..."}, logOf(t, dir))
}

func TestLogger_KeepsTwoFiles(t *testing.T) {
	dir := t.TempDir()
	long := strings.Repeat("x", 100)
	for _, line := range []string{"1" + long, "2" + long, "3" + long, "4" + long, "5"} {
		l := newTestLogger(t, dir, 200) // a new shim continues with the size of the file
		require.NoError(t, l.write("stdout", []byte(line+"\n")))
	}
	assert.Equal(t, []string{"3" + long, "4" + long, "5"}, logOf(t, dir))
}

func TestLogger_ReportsLostOutput(t *testing.T) {
	l := newTestLogger(t, t.TempDir(), 0)
	require.NoError(t, l.write("stdout", []byte("before\n")))
	var err error
	withLimit(t, unix.RLIMIT_FSIZE, uint64(l.size)+10, func() { err = l.write("stdout", []byte("lost\n")) })
	require.Error(t, err)
	require.NoError(t, l.write("stdout", []byte("after\n")))
	require.NoError(t, l.write("stdout", []byte("last\n")))
	const notice = "stderr: (5 bytes of output could not be written to the log)"
	assert.Equal(t, []string{"before", notice, "after", "last"}, logOf(t, l.dir))
}

// A full disk refuses the new file, but may have room later.
func TestLogger_RecoversFromAFailedRotation(t *testing.T) {
	l := newTestLogger(t, t.TempDir(), 200)
	long := strings.Repeat("x", 200)
	var err error
	withLimit(t, unix.RLIMIT_NOFILE, 0, func() { err = l.write("stdout", []byte(long+"\n")) })
	require.Error(t, err)
	require.NoError(t, l.write("stdout", []byte("next\n")))
	require.NoError(t, l.write("stdout", []byte("last\n")))
	assert.Equal(t, []string{long, "next", "last"}, logOf(t, l.dir))
	assert.FileExists(t, filepath.Join(l.dir, "log"))
}

func TestLogger_ContinuesAfterATornLine(t *testing.T) {
	const start = "2026-01-02T03:04:05Z stdout F "
	for stored, want := range map[string][]string{
		start + "whole\n" + start + "ha":                   {"whole", "stderr: restarted"},
		start + "whole\n" + strings.Repeat("\x00", 10_000): {"whole", "stderr: restarted"},
		start + "ha": {"stderr: restarted"},
	} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, "log"), []byte(stored), 0o600))
		require.NoError(t, newTestLogger(t, dir, 0).write("stderr", []byte("restarted\n")))
		assert.Equal(t, want, logOf(t, dir))
	}
}
