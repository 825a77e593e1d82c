package machinelab

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/internal/testkit/hostimage"
	"github.com/mulgadc/spinifex/internal/testnet"
	"github.com/mulgadc/spinifex/providers/machine/appliance"
)

const (
	// Router is the address of the test process, and the guests' upstream DNS server.
	Router = "10.77.0.1"
	// Patience bounds what must happen, on a busy machine.
	Patience = 3 * time.Minute
	// PreparedImages names a variable with the absolute path of a file from "spinifex images prepare --to". If it is
	// set, labs run those real images in place of Options.Appliances.
	PreparedImages = "PREPARED_IMAGES"
	// HostRoot names a variable with an absolute path for Options.Root, to run a suite on another system.
	HostRoot = "HOST_ROOT"

	publicPool = "198.18.0.0/16"
	pollEvery  = 250 * time.Millisecond
	// benchmarkPollEvery is the resolution of a benchmark that times a wait. It must be well below the tenth by which
	// a figure may be worse than the last release's.
	benchmarkPollEvery = 25 * time.Millisecond
)

// Options describe a cloud.
type Options struct {
	Binary string
	// Nodes is 1 (the default) or 3.
	Nodes int
	// Env has further settings, such as SPINIFEX_MACHINES_HEARTBEAT=2s.
	Env []string
	// Apart runs each role of a single node as a process of its own; the process of Nodes[0] is the gateway.
	Apart bool
	// Appliances are lists of Image.Packages that the nodes have at once, made of the host's installed packages.
	Appliances [][]string
	// BuildImages leaves the nodes without images, whatever Appliances and PreparedImages say.
	BuildImages bool
	// OwnBinaries gives each node a copy of Binary, which Lab.Install replaces.
	OwnBinaries bool
	// Disk gives each node a file system of its own with so many bytes, for FillDisk and ThrottleDisk.
	Disk int64
	// Root is a directory of scripts/host-root in which the nodes run. The default is the variable HostRoot, and then
	// the root of this host.
	Root string
}

// Lab is a running cloud. Its machines are removed at the end of the test.
type Lab struct {
	// Nodes are n1, n2, …; Hosts are where they run.
	Nodes []*cloud.Node
	Hosts []*testnet.Host
	// Roles are the other processes of Options.Apart.
	Roles map[string]*process.Process

	t     testing.TB
	nodes []cloud.Options
	// appliances are the images that the nodes were given.
	appliances [][]string
	ownDisks   bool
}

// newLab creates the hosts and the options of their nodes.
func newLab(t testing.TB, o Options) *Lab {
	t.Helper()
	l := &Lab{t: t, Hosts: testnet.New(t, max(o.Nodes, 1)), Roles: map[string]*process.Process{}}
	l.ownDisks = o.Disk > 0
	for i, h := range l.Hosts {
		l.ip("-n", h.Name, "route", "add", "default", "via", Router)
		node := cloud.Options{
			Name:   fmt.Sprint("n", i+1),
			Binary: o.Binary, Addr: h.Addr, Dir: filepath.Join(t.TempDir(), "data"),
			// Unlike "ip netns exec", nsenter keeps the mounts, so networks and machines outlive a process.
			Command: []string{"nsenter", "--net=/run/netns/" + h.Name},
			Env: append([]string{
				"SPINIFEX_NETWORK_DRIVER=linux", "SPINIFEX_NETWORK_UNDERLAY=" + h.Addr, "SPINIFEX_LOG_LEVEL=info",
				"SPINIFEX_NETWORK_RESOLVERS=" + Router,
				"SPINIFEX_OUTBOUND_ALLOWED_NETWORKS=" + Router + "/32", // the tests' registries
			}, o.Env...),
		}
		if l.ownDisks {
			l.mountDisk(filepath.Dir(node.Dir), o.Disk)
		}
		if root := cmp.Or(o.Root, os.Getenv(HostRoot)); root != "" {
			node.Command = append(node.Command, "--mount="+enterRoot(t, root))
		}
		if o.OwnBinaries {
			node.Binary = filepath.Join(t.TempDir(), "spinifex")
		}
		l.nodes = append(l.nodes, node)
		if o.OwnBinaries {
			l.Install(i, o.Binary)
		}
		l.haltIfAbandoned(node)
		t.Cleanup(func() { l.clean(node) }) // after the nodes have been killed
	}
	l.Route(publicPool, 0)
	return l
}

// New creates the hosts and their nodes, and starts nothing. The caller forms the cloud and calls ProvideImages.
func New(t testing.TB, o Options) *Lab {
	t.Helper()
	l := newLab(t, o)
	for _, node := range l.nodes {
		l.Nodes = append(l.Nodes, cloud.New(t, node))
	}
	return l
}

// Start starts a cloud and waits until it is ready.
func Start(t testing.TB, o Options) *Lab {
	t.Helper()
	l := newLab(t, o)
	all := slices.Clone(l.nodes)
	switch {
	case len(all) > 1:
		l.Nodes = cloud.FormOf(t, all)
	case o.Apart:
		all[0].Role = "awsgw"
		l.Nodes = []*cloud.Node{cloud.New(t, all[0])}
		for _, role := range []string{"daemon", "vpcd", "agent"} {
			l.StartRole(role)
		}
		l.Nodes[0].Start()
		l.Nodes[0].WaitReady()
	default:
		l.Nodes = []*cloud.Node{cloud.Start(t, all[0])}
	}
	if !o.BuildImages && len(o.Appliances) > 0 {
		l.ProvideImages(o.Appliances...)
	}
	return l
}

// ProvideImages gives each node the images of Options.Appliances.
func (l *Lab) ProvideImages(appliances ...[]string) {
	l.t.Helper()
	l.appliances = append(l.appliances, appliances...)
	for node := range l.Nodes {
		l.provideTo(node, appliances)
	}
}

func (l *Lab) provideTo(node int, appliances [][]string) {
	l.t.Helper()
	if file := os.Getenv(PreparedImages); file != "" {
		l.load(node, file)
		return
	}
	for _, packages := range appliances {
		l.provide(node, packages)
	}
}

// load loads a file of prepared images on a node.
func (l *Lab) load(i int, file string) {
	l.t.Helper()
	out, err := l.LongCommand(i, "images", "prepare", "--from", file).CombinedOutput()
	require.NoError(l.t, err, "%s", out)
}

// provide puts the image of a list of packages into the cache of a node, as if apt had built it for every suite.
func (l *Lab) provide(node int, packages []string) {
	l.t.Helper()
	dir, err := hostimage.Build(l.t.Context(), packages)
	require.NoError(l.t, err)
	cache := filepath.Join(l.Nodes[node].Dir, "machines", "images")
	require.NoError(l.t, os.MkdirAll(cache, 0o700))
	for _, suite := range []string{"", "bookworm", "trixie"} {
		key := appliance.SuiteKey(suite, packages)
		require.NoError(l.t, os.Symlink(dir, filepath.Join(cache, key+".image")))
	}
}

func (l *Lab) ip(args ...string) {
	l.t.Helper()
	out, err := exec.Command("ip", args...).CombinedOutput()
	require.NoError(l.t, err, "ip %v: %s", args, out)
}

// Route sends the test's packets for a public address or prefix to the host of that number. At first all go to host 0.
func (l *Lab) Route(to string, host int) { l.ip("route", "replace", to, "via", l.Hosts[host].Addr) }

// StartRole starts a role of the first node as a process of its own, and waits until it is ready.
func (l *Lab) StartRole(role string) {
	l.t.Helper()
	first := l.nodes[0]
	line := slices.Concat(first.Command, []string{first.Binary, role, "--config", l.Nodes[0].ConfigFile()})
	p, err := process.Start(process.Options{
		Path: line[0], Args: line[1:], Env: append(slices.Clone(first.Env), "SPINIFEX_TELEMETRY_LISTEN=127.0.0.1:0"),
	})
	require.NoError(l.t, err)
	l.Roles[role] = p
	l.t.Cleanup(func() {
		_ = p.Kill()
		assert.NotRegexp(l.t, `(?i)panic|permissions violation`, p.Output())
		if out := p.Output(); l.t.Failed() {
			l.t.Logf("the log of %s ends with:\n%s", role, out[max(0, len(out)-4000):])
		}
	})
	testkit.Eventually(l.t, Patience, func() (bool, string) {
		require.True(l.t, p.Running(), p.Output())
		return strings.Contains(p.Output(), "msg=ready"), p.Output()
	})
}

// runStopped runs a command of a node that is not running. A failure is reported, and the test continues.
func (l *Lab) runStopped(node cloud.Options, args ...string) {
	l.t.Helper()
	line := slices.Concat(node.Command, []string{node.Binary}, args)
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Env = slices.Concat(process.CleanEnv(), node.Env, []string{"SPINIFEX_NODE_DATA_DIR=" + node.Dir})
	out, err := cmd.CombinedOutput()
	assert.NoError(l.t, err, "%v: %s", args, out)
}

func (l *Lab) clean(node cloud.Options) {
	l.runStopped(node, "machines", "halt", "--force", "--delete")
	l.runStopped(node, "network", "clean")
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	assert.NoError(l.t, err)
	assert.NotContains(l.t, string(mounts), node.Dir, "mounts are left")
}

// Await is testkit.Eventually for a look that starts a process or calls the API: tests poll a few times a second.
func Await(t testing.TB, look func() (done bool, state string)) {
	t.Helper()
	interval := pollEvery
	if _, isBenchmark := t.(*testing.B); isBenchmark {
		interval = benchmarkPollEvery
	}
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	testkit.Eventually(t, Patience, func() (bool, string) {
		done, state := look()
		if !done {
			<-ticker.C
		}
		return done, state
	})
}

// Machines returns all machines by name as a node sees them. It waits for a store that is unavailable.
func Machines(t testing.TB, n *cloud.Node) map[string]machinesapi.Machine {
	t.Helper()
	var r cloud.Result
	Await(t, func() (bool, string) {
		r = n.Spinifex("machines", "ls", "--all", "--output", "json")
		return r.Status == 0, r.Stderr
	})
	var list []machinesapi.Machine
	require.NoError(t, json.Unmarshal([]byte(r.Stdout), &list), r.Stdout)
	byName := map[string]machinesapi.Machine{}
	for _, m := range list {
		byName[m.Spec.Name] = m
	}
	return byName
}

// Shell runs a script in a machine, which must succeed, and returns its output.
func Shell(t testing.TB, n *cloud.Node, machine, script string) string {
	t.Helper()
	r := n.Spinifex("machines", "exec", machine, "--", "/bin/sh", "-c", script)
	require.Zero(t, r.Status, "%s in %s: %s%s", script, machine, r.Stdout, r.Stderr)
	return r.Stdout
}

// NoGarbage waits until "spinifex gc --dry-run" prints nothing.
func NoGarbage(t testing.TB, n *cloud.Node) {
	t.Helper()
	Await(t, func() (bool, string) {
		r := n.Spinifex("gc", "--dry-run")
		return r.Status == 0 && r.Stdout+r.Stderr == "", r.Stdout + r.Stderr
	})
}
