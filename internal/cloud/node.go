package cloud

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws/credentials"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// StartTimeout bounds a node's way to ready, on a busy machine and with the race detector.
const StartTimeout = 60 * time.Second

// stopTimeout bounds a clean shutdown.
const stopTimeout = 30 * time.Second

// Options describe a node.
type Options struct {
	// Binary is the path of spinifex.
	Binary string
	// Name of the node; empty means "n1".
	Name string
	// NATS is the URL of a server that exists; empty uses the embedded one.
	NATS string
	// SealingKey is the file that nodes of one cloud share; empty takes the node's own.
	SealingKey string
	// TTL of the locks; empty takes the default.
	TTL string
	// Env is added to the node's environment at each start.
	Env []string
	// Addr is the address that the node listens on; empty means 127.0.0.1.
	Addr string
	// Dir is the data directory; empty takes one of the test.
	Dir string
	// Command is what the command lines of the node begin with, to run on another host (see testnet.Host).
	Command []string
	// Role is the command that Start runs; empty means "up".
	Role string
}

// Node is one node of a cloud. Its data and its ports stay the same over restarts.
type Node struct {
	opts Options
	t    testing.TB

	// Dir is the data directory.
	Dir string
	// Account is the one that clients act for: the first of the cloud, or that of As.
	Account string
	// Gateway, DNS, Telemetry and NATS are the addresses it listens on; NATS only when the server is
	// the node's own. Routes and Join are for other nodes of its cluster.
	Gateway, DNS, Telemetry, NATS, Routes, Join string

	config string
	logs   *os.File
	proc   *process.Process

	mu      sync.Mutex
	printed map[string]string        // protected by mu: the settings that the current process has printed
	keys    *credentials.Credentials // protected by mu: what Send signs with
	client  *http.Client             // protected by mu: what it sends with
}

// Start makes a node and waits until it is ready.
func Start(t testing.TB, opts Options) *Node {
	t.Helper()
	n := New(t, opts)
	n.Start()
	n.WaitReady()
	return n
}

// New makes a node that is not started yet.
func New(t testing.TB, opts Options) *Node {
	t.Helper()
	if opts.Name == "" {
		opts.Name = "n1"
	}
	if opts.Addr == "" {
		opts.Addr = "127.0.0.1"
	}
	addrs := freeAddrs(t, opts.Addr, 6)
	n := &Node{
		opts: opts, t: t, Dir: filepath.Join(t.TempDir(), "data"), Account: "000000000001",
		Gateway: addrs[0], DNS: addrs[1], Telemetry: addrs[2], NATS: addrs[3], Routes: addrs[4], Join: addrs[5],
	}
	if opts.Dir != "" {
		n.Dir = opts.Dir
	}
	n.config = filepath.Join(t.TempDir(), "spinifex.toml")
	n.WriteConfig(n.defaultConfig())
	// One test may have several nodes of one name, and each needs its own log.
	logs, err := os.CreateTemp(t.ArtifactDir(), opts.Name+"-*.log")
	require.NoError(t, err)
	n.logs = logs
	t.Cleanup(n.cleanUp)
	return n
}

func (n *Node) defaultConfig() string {
	var b strings.Builder
	section := func(name string, pairs ...string) {
		fmt.Fprintf(&b, "[%s]\n", name)
		for i := 0; i < len(pairs); i += 2 {
			if pairs[i+1] != "" {
				fmt.Fprintf(&b, "%s = %q\n", pairs[i], pairs[i+1])
			}
		}
	}
	section("node", "name", n.opts.Name, "data_dir", n.Dir, "sealing_key", n.opts.SealingKey)
	section("awsgw", "listen", n.Gateway)
	section("dns", "listen", n.DNS)
	section("telemetry", "listen", n.Telemetry)
	section("nats", "listen", n.NATS, "url", n.opts.NATS, "cluster", n.Routes)
	section("cluster", "listen", n.Join)
	section("locks", "ttl", n.opts.TTL)
	section("network", "driver", "none") // a test that wants packets sets another one in its environment
	section("log", "level", "debug")
	return b.String()
}

// FreeAddr returns a loopback address whose port is free for TCP and UDP at this moment.
func FreeAddr(t testing.TB) string {
	t.Helper()
	return freeAddrs(t, "127.0.0.1", 1)[0]
}

func freeAddrs(t testing.TB, host string, n int) []string {
	t.Helper()
	var addrs []string
	for _, port := range testkit.FreePorts(t, n) {
		addrs = append(addrs, fmt.Sprintf("%s:%d", host, port))
	}
	return addrs
}

// WriteConfig replaces the configuration file; it is read at the next start.
func (n *Node) WriteConfig(toml string) {
	n.t.Helper()
	require.NoError(n.t, os.WriteFile(n.config, []byte(toml), 0o600))
}

// ConfigFile is the path of the configuration file.
func (n *Node) ConfigFile() string { return n.config }

// Config is the text of the configuration file.
func (n *Node) Config() string {
	n.t.Helper()
	text, err := os.ReadFile(n.config)
	require.NoError(n.t, err)
	return string(text)
}

// command is the command line of the node's binary, on its host.
func (n *Node) command(args ...string) []string {
	return append(append(append([]string{}, n.opts.Command...), n.opts.Binary), args...)
}

// Start starts the node's process without waiting for it.
func (n *Node) Start(env ...string) {
	n.t.Helper()
	line := n.command(cmp.Or(n.opts.Role, "up"), "--config", n.config)
	proc, err := process.Start(process.Options{
		Path: line[0], Args: line[1:],
		Env: append(append([]string{}, n.opts.Env...), env...), Log: n.logs,
	})
	require.NoError(n.t, err)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.proc, n.printed, n.keys, n.client = proc, map[string]string{}, nil, nil
}

var startError = regexp.MustCompile(`(?m)^(spinifex|panic): .*`)

// WaitReady waits until the node has printed its settings and answers on its ports.
func (n *Node) WaitReady() {
	n.t.Helper()
	testkit.Eventually(n.t, StartTimeout, func() (bool, string) {
		if !n.proc.Running() {
			// The error follows the lines of the shutdown, where a shortened report would omit it.
			output := n.Output()
			n.t.Fatalf("node %s ended instead of becoming ready: %s\n%s", n.opts.Name, startError.FindString(output),
				tail(output))
		}
		if _, ok := n.setting("AWS_PROFILE"); !ok {
			return false, "no settings printed yet; log:\n" + tail(n.Output())
		}
		conn, err := net.DialTimeout("tcp", n.Gateway, time.Second)
		if err != nil {
			return false, err.Error()
		}
		return conn.Close() == nil, ""
	})
}

// setting finds a variable among the settings that the node prints for its user. A log is long, and is searched once.
func (n *Node) setting(name string) (string, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if v, ok := n.printed[name]; ok {
		return v, true
	}
	m := regexp.MustCompile(`(?m)^\s*export ` + name + `=(.*)$`).FindStringSubmatch(n.Output())
	if m == nil {
		return "", false
	}
	n.printed[name] = strings.Trim(m[1], `"'`)
	return n.printed[name], true
}

// Settings are the variables that the node printed for AWS clients, as NAME=value.
func (n *Node) Settings() []string {
	n.t.Helper()
	var out []string
	for _, name := range []string{"AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE", "AWS_PROFILE", "AWS_ENDPOINT_URL"} {
		value, ok := n.setting(name)
		require.True(n.t, ok, "the node did not print %s", name)
		out = append(out, name+"="+value)
	}
	if file := n.caFile(); file != "" {
		out = append(out, "AWS_CA_BUNDLE="+file)
	}
	return out
}

// caFile has the certificate that clients are to trust, "" where the gateway speaks HTTP.
func (n *Node) caFile() string {
	if !strings.HasPrefix(n.Endpoint(), "https:") {
		return ""
	}
	file, ok := n.setting("AWS_CA_BUNDLE")
	require.True(n.t, ok, "the node did not print AWS_CA_BUNDLE")
	return file
}

// Endpoint is the URL of the node's gateway as it printed it.
func (n *Node) Endpoint() string {
	n.t.Helper()
	value, ok := n.setting("AWS_ENDPOINT_URL")
	require.True(n.t, ok, "the node did not print AWS_ENDPOINT_URL")
	return value
}

// Name is the node's name.
func (n *Node) Name() string { return n.opts.Name }

// Output is what the current process has written.
func (n *Node) Output() string { return n.proc.Output() }

// Log is what all processes of the node have written so far.
func (n *Node) Log() string {
	n.t.Helper()
	text, err := os.ReadFile(n.logs.Name())
	require.NoError(n.t, err)
	return string(text)
}

// Process is the current or last process.
func (n *Node) Process() *process.Process { return n.proc }

// Kill ends the node as a power cut of its process would.
func (n *Node) Kill() {
	n.t.Helper()
	require.NoError(n.t, n.proc.Kill())
}

// Freeze stops the process where it is; Thaw lets it go on.
func (n *Node) Freeze() {
	n.t.Helper()
	require.NoError(n.t, n.proc.Signal(syscall.SIGSTOP))
}

// Thaw lets a frozen process go on.
func (n *Node) Thaw() {
	n.t.Helper()
	require.NoError(n.t, n.proc.Signal(syscall.SIGCONT))
}

// Stop shuts the node down cleanly.
func (n *Node) Stop() {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	require.NoError(n.t, n.proc.Stop(ctx), "the log ends with:\n%s", tail(n.Output()))
}

// trouble is what no log may contain.
var trouble = regexp.MustCompile(`(?m)^(panic: .*|fatal error: .*|WARNING: DATA RACE.*|goroutine \d+ \[running\]:)|level=\w+ msg="[^"]*panic[^"]*".*`)

func (n *Node) cleanUp() {
	if n.proc != nil && n.proc.Running() {
		_ = n.proc.Signal(syscall.SIGCONT) // a stopped process cannot even report
		_ = n.proc.Kill()
	}
	_ = n.logs.Close()
	text, err := os.ReadFile(n.logs.Name())
	if !assert.NoError(n.t, err) {
		return
	}
	if found := trouble.FindIndex(text); found != nil {
		end := min(len(text), found[0]+4000)
		n.t.Errorf("the log of %s has:\n%s", n.opts.Name, text[found[0]:end])
	}
	if n.t.Failed() {
		n.t.Logf("the log of %s ends with:\n%s", n.opts.Name, tail(string(text)))
	}
}

// tail is the end of a log.
func tail(text string) string {
	const lines = 60
	all := strings.Split(text, "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
