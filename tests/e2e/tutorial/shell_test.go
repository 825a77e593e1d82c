package tutorial

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const endOfCommand = "--- end of command ---"

// shell is a login shell of the user ann, who may use sudo. It exits at the first command that fails.
type shell struct {
	t      *testing.T
	host   *host
	stdin  io.Writer
	pipe   *os.File
	stdout *bufio.Scanner
}

// login starts a shell in the top directory of the user's clone.
func (h *host) login() *shell {
	reader, writer, err := os.Pipe()
	require.NoError(h.t, err)
	defer writer.Close()
	cmd := h.runc("exec", h.name, "su", "--login", "ann")
	cmd.Stdout = writer
	cmd.Stderr = writer
	stdin, err := cmd.StdinPipe()
	require.NoError(h.t, err)
	require.NoError(h.t, cmd.Start())
	h.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		_ = reader.Close()
	})
	s := &shell{t: h.t, host: h, stdin: stdin, pipe: reader, stdout: bufio.NewScanner(reader)}
	s.run("set -eo pipefail; trap 'printf \"\\nthe shell exited\\n\"' EXIT; cd spinifex")
	return s
}

// run runs commands, answers yes to their questions, and returns their output.
func (s *shell) run(commands string) string {
	s.t.Helper()
	start := time.Now()
	require.NoError(s.t, os.WriteFile(filepath.Join(s.host.root, "srv/commands"), []byte(commands), 0o644))
	require.NoError(s.t, s.pipe.SetReadDeadline(start.Add(timeToURL)))
	_, err := fmt.Fprintf(s.stdin, ". /srv/commands <<<yes 2>&1; printf '\\n%%s\\n' '%s'\n", endOfCommand)
	require.NoError(s.t, err)

	s.t.Logf("$ %s", commands)
	var lines []string
	for s.stdout.Scan() && s.stdout.Text() != "the shell exited" {
		if s.stdout.Text() == endOfCommand {
			const shownLines = 15
			shown := strings.Join(lines[max(0, len(lines)-shownLines):], "\n")
			s.t.Logf("took %s\n%s", time.Since(start).Round(time.Second), shown)
			return strings.Join(lines, "\n")
		}
		lines = append(lines, s.stdout.Text())
	}
	s.t.Fatalf("the command failed (read error: %v):\n%s", s.stdout.Err(), strings.Join(lines, "\n"))
	return ""
}

// await repeats a command until it succeeds, for up to three minutes.
func (s *shell) await(command string) {
	s.t.Helper()
	s.run("SECONDS=0; until " + command + "; do ((SECONDS < 180)); sleep 1; done")
}
