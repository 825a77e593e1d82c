package runc

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// sandboxParent is the cgroup above all sandboxes. runc creates it with the kernel's default CPU weight, which is also
// the weight of systemd's system.slice. So busy sandboxes together get no more of a contended processor than the node's
// services, however many there are, and no quota keeps them from an idle one.
func (p *Program) sandboxParent() string { return p.Cgroup("sandboxes") }

// sandboxGroup is the path of a sandbox's cgroup in every hierarchy.
func (p *Program) sandboxGroup(id string) string { return p.sandboxParent() + "/" + id }

// sandboxCgroup controls the cgroup of a sandbox, in either version.
type sandboxCgroup struct {
	root, group string
	frozen      bool
	// peak stays open, because every invocation reads it.
	peak      *os.File
	peakBytes int64
	closed    bool
}

// freeze prefers version 2, whose frozen processes can be killed.
func (c *sandboxCgroup) freeze(frozen bool) error {
	if frozen == c.frozen {
		return nil
	}
	version2, version1 := "0", "THAWED"
	if frozen {
		version2, version1 = "1", "FROZEN"
	}
	err := c.write("", "cgroup.freeze", version2)
	if errors.Is(err, fs.ErrNotExist) {
		err = c.write("unified", "cgroup.freeze", version2)
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = c.write("freezer", "freezer.state", version1)
	}
	if err == nil {
		c.frozen = frozen
	}
	return err
}

func (c *sandboxCgroup) write(hierarchy, name, value string) error {
	file, err := os.OpenFile(filepath.Join(c.root, hierarchy, c.group, name), os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteString(value)
	return errors.Join(err, file.Close())
}

func (c *sandboxCgroup) peakMemory() int64 {
	if c.closed {
		return c.peakBytes
	}
	if c.peak == nil {
		c.peak, _ = os.Open(filepath.Join(c.root, "memory", c.group, "memory.max_usage_in_bytes"))
	}
	if c.peak == nil {
		c.peak, _ = os.Open(filepath.Join(c.root, c.group, "memory.peak"))
	}
	var text [32]byte
	n, _ := c.peak.ReadAt(text[:], 0)
	c.peakBytes = max(c.peakBytes, int64(counter(string(text[:n]))))
	return c.peakBytes
}

func (c *sandboxCgroup) killedForMemory() bool {
	version1 := readText(c.root, "memory", c.group, "memory.oom_control")
	version2 := readText(c.root, c.group, "memory.events")
	return counters(version1 + version2)["oom_kill"] > 0
}

// close keeps the last reading of peakMemory.
func (c *sandboxCgroup) close() {
	c.peakMemory()
	c.closed = true
	_ = c.peak.Close()
}

// remove waits for the processes of a sandbox whose holder has exited, and removes the cgroup.
func (c *sandboxCgroup) remove(ctx context.Context) error {
	const pause = 20 * time.Millisecond
	c.frozen = true
	_ = c.freeze(false)
	for {
		err := removeCgroup(c.group)
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("remove cgroup %s: %w", c.group, err)
		case <-time.After(pause):
		}
	}
}
