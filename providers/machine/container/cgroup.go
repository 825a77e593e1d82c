package container

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/opencontainers/runtime-spec/specs-go"
)

const (
	cgroupRoot = "/sys/fs/cgroup"
	// freezeTime bounds the wait for processes that are in the kernel.
	freezeTime  = time.Minute
	freezePause = 5 * time.Millisecond
)

// cgroup is the control group that a guest's init manages. The files with its limits stay the host's.
type cgroup struct {
	name string
	// dir is in the hierarchy of version 2 or, if v1 because the host has none, in systemd's named one.
	dir string
	v1  bool
	// controllers are further hierarchies of version 1, such as "cpu,cpuacct", for a guest that runs containers.
	controllers []string
}

// otherHierarchies returns the host's further ones of version 1. A guest's containerd measures nothing unless it has
// them all.
func (c cgroup) otherHierarchies() (names []string) {
	entries, _ := os.ReadDir(cgroupRoot) // delegate reports a host without cgroups
	for _, e := range entries {
		if e.IsDir() && exists(filepath.Join(cgroupRoot, e.Name(), "tasks")) && c.in(e.Name()).dir != c.dir {
			names = append(names, e.Name())
		}
	}
	return names
}

// thawNested thaws what a guest has frozen below its cgroup of version 1, where frozen processes survive SIGKILL. It
// goes on until ctx ends, because the guest runs for a moment after the signal.
func (c cgroup) thawNested(ctx context.Context) {
	for root := c.in("freezer").dir; ctx.Err() == nil && exists(root); time.Sleep(askPause) {
		_ = filepath.WalkDir(root, func(dir string, e fs.DirEntry, err error) error {
			if err == nil && e.IsDir() && dir != root {
				_ = os.WriteFile(dir+"/freezer.state", []byte("THAWED"), 0) // it may be gone
			}
			return ctx.Err()
		})
	}
}

func (c cgroup) in(hierarchy string) cgroup {
	return cgroup{name: c.name, dir: filepath.Join(cgroupRoot, hierarchy, c.name), v1: true}
}

func (d *Driver) cgroup(id string) cgroup {
	name := d.runc.Cgroup(id)
	for _, root := range []string{cgroupRoot, cgroupRoot + "/unified"} {
		if exists(root + "/cgroup.controllers") {
			return cgroup{name: name, dir: root + name}
		}
	}
	return cgroup{name: name, dir: cgroupRoot + "/systemd" + name, v1: true}
}

// delegate creates the cgroup and lets the guest's root make others below it.
func (c cgroup) delegate(owner int) error {
	if err := os.Mkdir(c.dir, 0o755); err != nil {
		return fmt.Errorf("create the cgroup, which needs a cgroup v2 or systemd hierarchy: %w", err)
	}
	files, err := []string{".", "cgroup.procs", "tasks"}, os.Chmod(c.dir, 0o755)
	if !c.v1 {
		files = []string{".", "cgroup.procs", "cgroup.threads", "cgroup.subtree_control"}
		err = errors.Join(err, os.WriteFile(c.dir+"/cgroup.max.descendants", []byte("4096"), 0))
	}
	for _, name := range files {
		err = errors.Join(err, os.Chown(filepath.Join(c.dir, name), owner, owner))
	}
	for _, hierarchy := range c.controllers {
		err = errors.Join(err, c.in(hierarchy).delegate(owner))
	}
	return err
}

func (c cgroup) mounts() []specs.Mount {
	if !c.v1 && len(c.controllers) == 0 {
		return []specs.Mount{bind(c.dir, cgroupRoot)}
	}
	out := []specs.Mount{virtual("tmpfs", cgroupRoot, "nosuid,nodev,noexec,mode=755,size=1m")}
	if c.v1 {
		out = append(out, bind(c.dir, cgroupRoot+"/systemd"))
	}
	for _, hierarchy := range c.controllers {
		out = append(out, bind(c.in(hierarchy).dir, filepath.Join(cgroupRoot, hierarchy)))
	}
	return out
}

// removeCgroups also finds those of a runc that was killed before it had saved its state.
func (d *Driver) removeCgroups(ctx context.Context, id string) error {
	if err := d.runc.Forget(ctx, id); err != nil {
		return err
	}
	c := d.cgroup(id)
	dirs, err := filepath.Glob(cgroupRoot + "/*" + c.name)
	for _, dir := range append(dirs, c.dir) {
		err = errors.Join(err, removeCgroup(dir))
	}
	return err
}

func removeCgroup(dir string) error {
	children, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, child := range children {
		if child.IsDir() {
			err = errors.Join(err, removeCgroup(filepath.Join(dir, child.Name())))
		}
	}
	return errors.Join(err, os.Remove(dir))
}

// freezer is how one version of cgroups freezes: what is written to control, and what state has once it is done.
type freezer struct{ control, on, off, state, done string }

func (c cgroup) freezer() freezer {
	if c.v1 {
		file := cgroupRoot + "/freezer" + c.name + "/freezer.state"
		return freezer{file, "FROZEN", "THAWED", file, "FROZEN"}
	}
	return freezer{c.dir + "/cgroup.freeze", "1", "0", c.dir + "/cgroup.events", "frozen 1"}
}

// freezing reports whether the guest is frozen or about to be.
func (c cgroup) freezing() bool {
	text, err := os.ReadFile(c.freezer().control)
	return err == nil && strings.TrimSpace(string(text)) != c.freezer().off
}

func (c cgroup) freeze(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, freezeTime)
	defer cancel()
	for f := c.freezer(); ctx.Err() == nil; time.Sleep(freezePause) {
		if err := os.WriteFile(f.control, []byte(f.on), 0); err != nil {
			return err
		}
		if text, err := os.ReadFile(f.state); err != nil || strings.Contains(string(text), f.done) {
			return err
		}
	}
	return fmt.Errorf("freeze the guest: %w", context.Cause(ctx))
}

func (c cgroup) thaw() error {
	if !c.freezing() {
		return nil
	}
	return os.WriteFile(c.freezer().control, []byte(c.freezer().off), 0)
}
