package machines

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/url"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/machines/streams"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/runtime/node"
)

const proxyConfig = `global
  maxconn 100
  stats socket /run/admin.sock user haproxy mode 600
frontend health
  mode http
  timeout client 1m
  bind 127.0.0.1:8080
  http-request return status 200 if { path /health }
`

// hostSocket lets the test connect to a NATS server on a host's loopback.
type hostSocket func() (net.Conn, error)

func (dial hostSocket) InProcessConn() (net.Conn, error) { return dial() }

// connectAs connects to NATS with the rights of a role of the first node.
func (s *site) connectAs(role node.Role) *messaging.Conn {
	client, err := node.ReadClient(s.node.Dir, role)
	require.NoError(s.t, err)
	server, err := url.Parse(client.URL)
	require.NoError(s.t, err)
	conn, err := messaging.Connect(s.t.Context(), messaging.Options{
		Name: "test", User: client.User, Password: client.Password,
		InProcess: hostSocket(func() (net.Conn, error) { return s.Hosts[0].Dial("tcp", server.Host) }),
	})
	require.NoError(s.t, err)
	s.t.Cleanup(conn.Close)
	return conn
}

// proxy is an appliance that a gateway reaches.
type proxy struct {
	*site
	client  api.Streams
	spec    api.Spec
	account string
}

// TestStreams crosses NATS accounts and, with -full, nodes.
func TestStreams(t *testing.T) {
	o := machinelab.Options{Binary: binary, Apart: true, Appliances: [][]string{{"haproxy"}}}
	if testkit.Full() {
		o.Nodes = 3
	}
	s := &site{Lab: machinelab.Start(t, o), t: t}
	s.node = s.Nodes[0]
	p := proxy{site: s, spec: api.Spec{
		Name: "proxy", Driver: "container", Image: api.Image{Packages: o.Appliances[0]}, Helper: true, Gateway: true,
		Resources: api.Resources{MilliCPU: 2000, Memory: 256 << 20}, ScratchSize: 32 << 20,
		Command:   []string{"haproxy", "-W", "-db", "-f", "/etc/lb.cfg"},
		Files:     []api.File{{Path: "/etc/lb.cfg", Content: []byte(proxyConfig)}},
		Probe:     &api.Probe{Port: 8080, Path: "/health", Interval: 200 * time.Millisecond},
		Placement: api.Placement{Node: s.Nodes[len(s.Nodes)-1].Name()},
	}}
	s.apply(p.spec)
	m := s.machineThat("proxy", func(m api.Machine) bool { return m.Health == api.Healthy || m.State.AtRest() })
	require.Equal(t, api.Running, m.State, m.Message)
	p.account = m.Account
	p.client = streams.Client{Conn: s.connectAs(node.RoleAWSGW), Address: streams.RelayAddress(s.node.Name(), s.node.Name())}

	t.Run("large input and output", p.testBulk)
	t.Run("user, variables and helper", p.testProcess)
	t.Run("broken input", p.testBrokenInput)
	t.Run("terminal", p.testTerminal)
	t.Run("dial", p.testDial)
	t.Run("agent killed", p.testAgentKilled)

	p.spec.Gateway, p.spec.Probe.Path = false, "/other"
	s.apply(p.spec)
	s.machineThat("proxy", func(m api.Machine) bool { return strings.Contains(m.Message, "GET /other: status 503") })
	_, err := p.run(t, "true", api.Process{})
	assert.ErrorContains(t, err, "not open to gateways")
	p.spec.Probe.Path = ""
	s.apply(p.spec)
	s.machineThat("proxy", func(m api.Machine) bool { return m.Health == api.Healthy })
	s.finish()
}

func (p proxy) run(t *testing.T, script string, process api.Process) (int, error) {
	ctx, cancel := context.WithTimeout(t.Context(), machinelab.Patience)
	defer cancel()
	process.Args = []string{"bash", "-c", script}
	return p.client.Run(ctx, p.account, "proxy", process)
}

func (p proxy) testBulk(t *testing.T) {
	size := int64(16 << 20)
	if testkit.Full() {
		size = 1 << 30
	}
	sent, received, began := sha256.New(), sha256.New(), time.Now()
	var stderr strings.Builder
	code, err := p.run(t, "cat; echo done >&2; exit 3", api.Process{
		Stdin: io.LimitReader(rand.NewChaCha8([32]byte{}), size), Stdout: received, Stderr: &stderr,
	})
	require.NoError(t, err)
	t.Logf("%d MiB each way in %v", size>>20, time.Since(began))
	_, _ = io.CopyN(sent, rand.NewChaCha8([32]byte{}), size)
	assert.Equal(t, []any{3, "done\n", sent.Sum(nil)}, []any{code, stderr.String(), received.Sum(nil)})
}

func (p proxy) testProcess(t *testing.T) {
	var out strings.Builder
	code, err := p.run(t, "echo $UID $WORD; "+api.HelperPath+" --help", api.Process{
		User: "65534:65534", Env: []string{"WORD=hello"}, Stdout: &out, Stderr: &out,
		Stdin: rand.NewChaCha8([32]byte{}), // endless, and never read
	})
	require.NoError(t, err)
	assert.Zero(t, code)
	assert.Regexp(t, `(?s)^65534 hello\n.*machines`, out.String())
	assert.Contains(t, machinelab.Shell(t, p.node, "proxy", "! touch "+api.HelperPath+" 2>&1"), "touch")
	_, err = p.client.Run(t.Context(), "999999999999", "proxy", api.Process{Args: []string{"true"}})
	assert.ErrorIs(t, err, api.ErrNotFound)
}

func (p proxy) testBrokenInput(t *testing.T) {
	broken := errors.New("the backup is cut off")
	_, err := p.run(t, "echo $$ >/run/pid; cat >/dev/null; touch /run/restored", api.Process{
		Stdin: io.MultiReader(io.LimitReader(rand.NewChaCha8([32]byte{}), 4<<20), iotest.ErrReader(broken)),
	})
	assert.ErrorIs(t, err, broken)
	machinelab.Shell(t, p.node, "proxy", "while kill -0 $(cat /run/pid); do sleep 0.1; done; test ! -e /run/restored")
}

func (p proxy) testTerminal(t *testing.T) {
	var screen testkit.Buffer
	stdin, keys := io.Pipe()
	defer keys.Close()
	sizes, ended := make(chan api.WindowSize, 1), make(chan string, 1)
	go func() {
		ended <- fmt.Sprint(p.run(t, `trap "exit 7" INT; while sleep 0.1; do stty size; done`, api.Process{
			Terminal: &api.WindowSize{Rows: 24, Columns: 80}, Resize: sizes, Stdin: stdin, Stdout: &screen,
		}))
	}()
	shows := func(text string) {
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			return screen.Count(text) > 0, fmt.Sprintf("%.300q", screen.String())
		})
	}
	shows("24 80\r\n")
	sizes <- api.WindowSize{Rows: 50, Columns: 132}
	shows("50 132\r\n")
	_, _ = keys.Write([]byte("\x03"))
	assert.Equal(t, "7 <nil>", <-ended)
}

func (p proxy) testDial(t *testing.T) {
	ask := func(network, address, question string) (string, error) {
		conn, err := p.client.Dial(t.Context(), p.account, "proxy", network, address)
		if err != nil {
			return "", err
		}
		defer conn.Close()
		_, _ = io.WriteString(conn, question)
		answer, err := io.ReadAll(conn)
		return string(answer), err
	}
	answer, err := ask("unix", "/var/run/admin.sock", "show info\n") // through a link to the guest's /run
	assert.NoError(t, err)
	assert.Contains(t, answer, "Name: HAProxy")
	answer, err = ask("tcp", "127.0.0.1:8080", "GET /health HTTP/1.0\r\n\r\n")
	assert.NoError(t, err)
	assert.Contains(t, answer, "200 OK")
	for to, want := range map[[2]string]error{
		{"tcp", "127.0.0.1:8081"}: api.ErrRefused, {"unix", "/run/none"}: api.ErrRefused,
		{"tcp", machinelab.Router + ":80"}: api.ErrInvalid, {"unix", "admin.sock"}: api.ErrInvalid,
	} {
		_, err := ask(to[0], to[1], "")
		assert.ErrorIs(t, err, want, to)
	}
}

func (p proxy) testAgentKilled(t *testing.T) {
	var out testkit.Buffer
	ended := make(chan error, 1)
	go func() {
		_, err := p.run(t, "echo begun; sleep 1000", api.Process{Stdout: &out})
		ended <- err
	}()
	machinelab.Await(t, func() (bool, string) { return out.Count("begun") > 0, "no output" })
	if last := p.Nodes[len(p.Nodes)-1]; testkit.Full() {
		last.Kill()
		defer last.WaitReady()
		defer last.Start()
	} else {
		require.NoError(t, p.Roles["agent"].Kill())
		p.StartRole("agent")
	}
	assert.ErrorIs(t, <-ended, api.ErrUnreachable)
}
