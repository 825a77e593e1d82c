package ceph

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/privatefile"
)

// updateMonitorKey restarts the node's monitor if the monitors' key has been replaced. All nodes do that together:
// before 19.2.6, monitors with different keys cannot form a quorum. Reads and writes do not need one meanwhile.
func (n *nodePass) updateMonitorKey(ctx context.Context) error {
	m := n.record.monitorOn(n.name)
	if n.record.Rotations == 0 || m == nil || !m.Created || !exists(n.dir.monitor(m.Name)) {
		return nil
	}
	monitors, err := n.service.access(n.record, monitorsName, n.record.SealedMonitorKey)
	if err != nil {
		return err
	}
	path := filepath.Join(n.dir.monitor(m.Name), "keyring")
	if old, err := os.ReadFile(path); err == nil && strings.Contains(string(old), monitors.Key) {
		return nil
	}
	if err := privatefile.Write(path, []byte(keyringEntry(monitorsName, monitors.Key, monitorCaps()))); err != nil {
		return err
	}
	return n.service.deps.Children.restart(ctx, "mon."+m.Name)
}

// rotateDaemonKeys replaces the keys of the node's manager and OSDs when it is the node's turn, and restarts them.
// After a crash it starts again with other keys.
func (n *nodePass) rotateDaemonKeys(ctx context.Context) error {
	r := n.record.Rotation
	if r == nil || len(r.Nodes) == 0 || r.Nodes[0] != n.name {
		return nil
	}
	seen, err := observe(ctx, &n.admin, n.record)
	if err != nil || !n.mayRestart(ctx, seen) {
		return err
	}
	var daemons []string
	replace := func(entity, path string, caps []string) error {
		if !exists(path) {
			return nil // Ceph will generate a key of the new type
		}
		daemons = append(daemons, entity)
		return n.replaceKey(ctx, entity, path, caps)
	}
	if m := n.record.monitorOn(n.name); m != nil {
		if err := replace("mgr."+m.Name, n.dir.managerKeyring(m.Name), managerCaps()); err != nil {
			return err
		}
	}
	var osds []int
	for _, d := range n.record.disksOn(n.name) {
		osds = append(osds, d.OSD)
		if err := replace(osdName(d.OSD), n.osdKeyring(d), osdCaps()); err != nil {
			return err
		}
	}
	if err := n.service.deps.Children.restart(ctx, daemons...); err != nil {
		return err
	}
	// The next node must not take the old processes for running ones. A new one that is already up boots again.
	if len(osds) > 0 {
		if _, err := n.admin.run(ctx, command{"prefix": "osd down", "ids": osdNames(osds...)}); err != nil {
			return err
		}
	}
	return n.update(ctx, func(c *cluster) {
		if c.Rotation != nil {
			c.Rotation.Nodes = slices.DeleteFunc(c.Rotation.Nodes, func(node string) bool { return node == n.name })
		}
	})
}

// mayRestart reports whether volumes keep working while the node's manager and OSDs restart. It ignores the node's own
// disks that are down, because an interrupted turn can have left them without a valid key.
func (n *nodePass) mayRestart(ctx context.Context, seen *report) bool {
	self := []string{n.name}
	if len(seen.Quorum) < len(seen.Monitors) {
		return false
	}
	if slices.ContainsFunc(downElsewhere(n.record, seen, self), seen.holdsData) {
		return false
	}
	return stopBlocker(ctx, &n.admin, n.record, seen, self) == ""
}

func (n *nodePass) replaceKey(ctx context.Context, entity, path string, caps []string) error {
	key, err := generateKey(ctx, typeOfKey(n.admin.access.Key))
	if err != nil {
		return err
	}
	keyring := keyringEntry(entity, key, caps)
	if err := n.admin.importKeys(ctx, keyring); err != nil {
		return err
	}
	return privatefile.Write(path, []byte(keyring))
}
