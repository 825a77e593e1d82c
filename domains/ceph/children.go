package ceph

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/supervise"
)

const (
	// StopTimeout bounds how long Children.Run takes to return after its context has ended.
	StopTimeout = 2*stopTimeout + peeringPause + 5*time.Second
	// peeringPause separates the stops of the OSDs and the monitor. The other OSDs need the monitors to take over,
	// and would otherwise have to wait for an election.
	peeringPause = 3 * time.Second
	// maxRestartPause is the longest pause before a child is restarted.
	maxRestartPause = 10 * time.Second

	manifestFile   = "children.json"
	monitorProgram = "ceph-mon"
	managerProgram = "ceph-mgr"
	osdProgram     = "ceph-osd"
)

// manifest lists what a node runs.
type manifest struct {
	Address netip.Addr `json:"address"`
	Monitor *monitor   `json:"monitor,omitzero"`
	// Manager is set once the manager beside Monitor has its key.
	Manager bool   `json:"manager,omitzero"`
	Disks   []disk `json:"disks,omitzero"`
}

// Children runs a node's Ceph daemons. It needs only the node's files, so guests that survive a restart of the daemon
// get their disks back even while the store has no quorum.
type Children struct {
	dir     directory
	log     *slog.Logger
	updates chan update

	mu     sync.Mutex
	faults map[string]childFault // by child, protected by mu
}

type update struct {
	// manifest replaces the current one unless it is nil.
	manifest *manifest
	// restart names children to restart.
	restart []string
	done    chan struct{}
}

type childFault struct {
	err error
	at  time.Time
}

// child is a supervised program.
type child struct {
	commandLine []string
	cancel      context.CancelFunc
	stopped     chan struct{}
}

// NewChildren returns the Children of the node with a data directory.
func NewChildren(dataDir string, log *slog.Logger) *Children {
	return &Children{
		dir:     directory(filepath.Join(dataDir, "ceph")),
		log:     log,
		updates: make(chan update),
		faults:  map[string]childFault{},
	}
}

// Run runs the children and restarts those that exit. When ctx ends, it stops them.
func (c *Children) Run(ctx context.Context) error {
	saved, err := c.readManifest()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		c.log.Error("cannot read the list of Ceph's daemons; waiting for the store", "error", err)
	}
	c.dir.killOrphanedManagers()
	running := map[string]child{}
	c.converge(ctx, running, saved)
	for {
		select {
		case next := <-c.updates:
			if next.manifest != nil {
				saved = *next.manifest
			}
			c.converge(ctx, running, saved, next.restart...)
			close(next.done)
		case <-ctx.Done():
			c.converge(ctx, running, manifest{})
			return context.Cause(ctx)
		}
	}
}

// Configured reports whether the node has a monitor or a disk.
func (c *Children) Configured() bool {
	saved, _ := c.readManifest() // Run reports an error
	return saved.Monitor != nil || len(saved.Disks) > 0
}

func (c *Children) readManifest() (manifest, error) {
	var saved manifest
	text, err := os.ReadFile(c.dir.path(manifestFile))
	if err == nil {
		err = json.Unmarshal(text, &saved)
	}
	return saved, err
}

// apply saves a manifest, and returns when the children that it does not list have stopped.
func (c *Children) apply(ctx context.Context, m manifest) error {
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	if err := writeIfChanged(c.dir.path(manifestFile), text); err != nil {
		return err
	}
	return c.send(ctx, update{manifest: &m})
}

// restart returns when the old processes of the named children have exited, or ctx has ended.
func (c *Children) restart(ctx context.Context, names ...string) error {
	return c.send(ctx, update{restart: names})
}

func (c *Children) send(ctx context.Context, next update) error {
	next.done = make(chan struct{})
	select {
	case c.updates <- next:
		<-next.done
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// commandLines returns the command line of each child, by its name in Ceph.
func (c *Children) commandLines(m manifest) map[string][]string {
	lines := map[string][]string{}
	if m.Monitor != nil {
		// Without the socket, a monitor does not list its sessions. An absolute path could be too long for one.
		program := []string{monitorProgram, "-f", "--admin-socket", "mon.asok"}
		lines["mon."+m.Monitor.Name] = append(program, c.dir.monitorArgs(*m.Monitor)...)
		if m.Manager {
			lines["mgr."+m.Monitor.Name] = append([]string{managerProgram, "-f"}, c.dir.managerArgs(*m.Monitor)...)
		}
	}
	for _, d := range m.Disks {
		lines[osdName(d.OSD)] = append([]string{osdProgram, "-f"}, c.dir.osdArgs(d, m.Address)...)
	}
	return lines
}

func (c *Children) converge(ctx context.Context, running map[string]child, m manifest, restart ...string) {
	wanted := c.commandLines(m)
	var osds, others []child
	for name, old := range running {
		if slices.Equal(old.commandLine, wanted[name]) && !slices.Contains(restart, name) {
			continue
		}
		delete(running, name)
		if old.commandLine[0] == osdProgram {
			osds = append(osds, old)
		} else {
			others = append(others, old)
		}
	}
	stopAll(osds)
	if len(osds) > 0 && len(others) > 0 {
		time.Sleep(peeringPause)
	}
	stopAll(others)

	for name, line := range wanted {
		if _, ok := running[name]; !ok {
			running[name] = c.start(ctx, name, line)
		}
	}
}

func stopAll(children []child) {
	for _, c := range children {
		c.cancel()
	}
	for _, c := range children {
		<-c.stopped
	}
}

// start starts a child that only its cancel function stops, so that converge decides the order.
func (c *Children) start(ctx context.Context, name string, line []string) child {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	started := child{commandLine: line, cancel: cancel, stopped: make(chan struct{})}
	options := supervise.Options{Name: "ceph " + name, Log: c.log, MaxBackoff: maxRestartPause}
	options.OnRestart = func(_ string, err error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.faults[name] = childFault{err: err, at: time.Now()}
	}
	// Debian's Ceph 20 has a relative osd_class_dir, and its OSDs serve no images from any other directory.
	dir := "/"
	if line[0] == monitorProgram {
		dir = string(c.dir) // for its socket
	}
	c.log.Info("starting a Ceph daemon", "name", name)
	go func() {
		defer close(started.stopped)
		run := func(ctx context.Context) error { return runProgramIn(ctx, dir, line[0], line[1:]...) }
		_ = supervise.Run(ctx, options, run) // it returns the cause of ctx
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.faults, name)
	}()
	return started
}

// fault describes the children that have recently exited, or returns nil.
func (c *Children) fault() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var recent []string
	for _, name := range slices.Sorted(maps.Keys(c.faults)) {
		if f := c.faults[name]; time.Since(f.at) < 2*maxRestartPause {
			recent = append(recent, fmt.Sprintf("%s exited: %v", name, f.err))
		}
	}
	if len(recent) == 0 {
		return nil
	}
	return errors.New(strings.Join(recent, "; "))
}
