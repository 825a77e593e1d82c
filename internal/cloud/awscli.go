package cloud

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

//go:embed awscli.py
var cliServer string

// cliClient is the program "aws" of Shell's scripts. For some services, version 1 of the CLI prefers Amazon's legacy
// host names to every configured endpoint, so it gets the endpoint as an argument.
const cliClient = `#!%s -IS
import json, os, socket, sys
legacy = {"docdb", "emr", "health", "neptune", "rds", "sqs"}
if legacy.intersection(sys.argv) and not any(arg.startswith("--endpoint-url") for arg in sys.argv):
    if not os.environ.get("AWS_ENDPOINT_URL"):
        sys.exit("aws: this command needs AWS_ENDPOINT_URL or --endpoint-url, or it would contact Amazon")
    sys.argv[1:1] = ["--endpoint-url", os.environ["AWS_ENDPOINT_URL"]]
s = socket.socket(socket.AF_UNIX)
if s.connect_ex("\0%s"):  # in another network namespace
    os.execv(%q, sys.argv)
socket.send_fds(s, [b" "], [0, 1, 2])
s.sendall(json.dumps({"args": sys.argv[1:], "env": dict(os.environ), "dir": os.getcwd()}).encode() + b"\n")
status = s.makefile().readline()
sys.exit(int(status) if status else "aws: the command crashed or timed out")
`

// cli is the AWS CLI, loaded once for all the commands of a test process, because loading takes most of a command's time.
type cli struct {
	// path of the program that people run.
	path string
	// python runs it, "" where the program is not Python's; then each command starts it anew.
	python string
	// address is the abstract socket of awscli.py.
	address string
}

// theCLI finds the AWS CLI and starts awscli.py, which ends with this process.
var theCLI = sync.OnceValues(func() (*cli, error) {
	c := &cli{path: "/usr/bin/aws"} // the package that scripts/apt-install installs
	if _, err := os.Stat(c.path); err != nil {
		if c.path, err = exec.LookPath("aws"); err != nil {
			return nil, fmt.Errorf("%w; run scripts/apt-install test", err)
		}
	}
	if filepath.Base(filepath.Dir(c.path)) == "shims" { // a shell script that stands for the program
		if program, err := exec.Command("pyenv", "which", "aws").Output(); err == nil {
			c.path = strings.TrimSpace(string(program))
		}
	}
	text, err := os.ReadFile(c.path)
	if err != nil {
		return nil, err
	}
	line, _, _ := strings.Cut(string(text[:min(len(text), 200)]), "\n")
	python, script := strings.CutPrefix(line, "#!")
	if !script || !strings.Contains(filepath.Base(python), "python") {
		return c, nil
	}
	c.python = python
	c.address = fmt.Sprintf("spinifex-awscli-%d", os.Getpid())
	_, err = process.Start(process.Options{Path: c.python, Args: []string{"-c", cliServer, c.address}})
	return c, err
})

// awsCLI is the AWS CLI, ready for commands.
func awsCLI(t testing.TB) *cli {
	t.Helper()
	c, err := theCLI()
	require.NoError(t, err)
	if c.python != "" {
		testkit.Eventually(t, StartTimeout, func() (bool, string) {
			conn, err := net.Dial("unix", "@"+c.address)
			if err != nil {
				return false, err.Error()
			}
			return conn.Close() == nil, ""
		})
	}
	return c
}

// run runs a command.
func (c *cli) run(t testing.TB, env []string, args ...string) Result {
	t.Helper()
	if c.python == "" {
		return run(t, env, c.path, args...)
	}
	request := struct {
		Args []string          `json:"args"`
		Env  map[string]string `json:"env"`
		Dir  string            `json:"dir"`
	}{args, map[string]string{}, "."}
	for _, entry := range append(process.CleanEnv(), env...) {
		name, value, _ := strings.Cut(entry, "=")
		request.Env[name] = value
	}
	stdin, stdout, stderr := scratchFile(t), scratchFile(t), scratchFile(t)
	defer stdin.Close()
	defer stdout.Close()
	defer stderr.Close()
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: "@" + c.address})
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(2*clientTimeout)))
	files := syscall.UnixRights(int(stdin.Fd()), int(stdout.Fd()), int(stderr.Fd()))
	_, _, err = conn.WriteMsgUnix([]byte(" "), files, nil)
	require.NoError(t, err)
	require.NoError(t, json.NewEncoder(conn).Encode(request))
	var r Result
	_, err = fmt.Fscanln(conn, &r.Status)
	r.Stdout, r.Stderr = contents(t, stdout), contents(t, stderr)
	require.NoError(t, err, "aws %s\n%s", strings.Join(args, " "), r.Stderr)
	return r
}

// scratchFile returns an empty file without a name.
func scratchFile(t testing.TB) *os.File {
	t.Helper()
	file, err := os.CreateTemp("", "aws-")
	require.NoError(t, err)
	require.NoError(t, os.Remove(file.Name()))
	return file
}

func contents(t testing.TB, file *os.File) string {
	t.Helper()
	text, err := io.ReadAll(io.NewSectionReader(file, 0, math.MaxInt64))
	require.NoError(t, err)
	return string(text)
}

// install puts a program "aws" into a directory of the test, which it returns.
func (c *cli) install(t testing.TB) string {
	t.Helper()
	if c.python == "" {
		return filepath.Dir(c.path)
	}
	dir := t.TempDir()
	client := fmt.Appendf(nil, cliClient, c.python, c.address, c.path)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "aws"), client, 0o700))
	return dir
}
