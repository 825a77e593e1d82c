package cephadmin

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/ceph"
	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
)

const (
	cephStatusTimeout = 10 * time.Second
	cephPollInterval  = 500 * time.Millisecond
	// cephProblemDelay is how long a problem must last before a waiting command mentions it.
	cephProblemDelay = 30 * time.Second
)

type (
	// CephDisk names a block device, or a file to create.
	CephDisk = ceph.DiskSpec
	// CephStatus describes the pool of replicated volumes.
	CephStatus = ceph.Status
)

// CephAdmin manages the pool of replicated volumes through the daemon of one node.
type CephAdmin struct {
	from rpc.Endpoint
}

// NewCephAdmin returns a CephAdmin that uses the daemon of the node that cfg describes.
func NewCephAdmin(cfg *config.Config, conn *messaging.Conn) CephAdmin {
	return CephAdmin{from: rpc.Endpoint{Conn: conn, Node: cfg.Node.Name}}
}

func callCeph[In, Out any](ctx context.Context, from rpc.Endpoint, method rpc.Method[In, Out], in In) (Out, error) {
	ctx, cancel := context.WithTimeout(ctx, ceph.CallTimeout+time.Second)
	defer cancel()
	out, err := method.CallNode(ctx, from, from.Node, in)
	if errors.Is(err, messaging.ErrNoResponders) {
		err = fmt.Errorf("no daemon of this release responds on %s; start or upgrade it: %w", from.Node, err)
	}
	return out, err
}

// Status returns the pool's health and capacity.
func (c CephAdmin) Status(ctx context.Context) (CephStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, cephStatusTimeout)
	defer cancel()
	return callCeph(ctx, c.from, ceph.StatusCall(), rpc.None{})
}

// AddDisks adds disks, and waits until they run and volumes can be replicated. With create, it first creates the
// cluster if there is none. The daemons finish the work even if ctx ends.
func (c CephAdmin) AddDisks(
	ctx context.Context, disks []CephDisk, create bool, progress func(string),
) (CephStatus, error) {
	disks, err := callCeph(ctx, c.from, ceph.AddCall(), ceph.AddRequest{Disks: disks, Create: create})
	if err != nil {
		return CephStatus{}, err
	}
	if create {
		// An older daemon does not respond, and Ceph's health checks report weak keys too.
		if warning, _ := callCeph(ctx, c.from, ceph.KeyWarningCall(), rpc.None{}); warning != "" {
			progress(warning)
		}
	}
	status, err := c.await(ctx, progress, func(status CephStatus) string {
		if status.Mode == ceph.ModeOff {
			return ""
		}
		if !slices.ContainsFunc(status.Monitors, func(m ceph.MonitorStatus) bool { return m.InQuorum }) {
			return "the monitors' quorum"
		}
		var starting []string
		for _, want := range disks {
			isUp := func(d ceph.DiskStatus) bool {
				return d.Node == want.Node && d.Path == want.Path && d.State == ceph.DiskUp
			}
			if !slices.ContainsFunc(status.Disks, isUp) {
				starting = append(starting, want.Node+"="+want.Path)
			}
		}
		switch {
		case len(starting) > 0:
			return strings.Join(starting, ", ")
		case create && (!status.Enabled || !status.Groups.AllActive()):
			return "the pool"
		}
		return ""
	})
	if err == nil && status.Mode == ceph.ModeOff {
		err = errors.New("another command has disabled Ceph")
	}
	return status, err
}

// RemoveDisk removes a disk, and waits until its data is safe on the others. The daemons finish even if ctx ends.
func (c CephAdmin) RemoveDisk(ctx context.Context, disk CephDisk, progress func(string)) (CephStatus, error) {
	if _, err := callCeph(ctx, c.from, ceph.RemoveCall(), disk); err != nil {
		return CephStatus{}, err
	}
	return c.await(ctx, progress, func(status CephStatus) string {
		isRemoving := func(d ceph.DiskStatus) bool {
			return d.Node == disk.Node && d.Path == filepath.Clean(disk.Path) && d.State == ceph.DiskRemoving
		}
		if !slices.ContainsFunc(status.Disks, isRemoving) {
			return ""
		}
		return fmt.Sprintf("the other disks: %d of %d placement groups are in place",
			status.Groups.Clean, status.Groups.Total)
	})
}

// Disable ends replication, and waits until the running nodes have released their disks. The daemons finish even if ctx
// ends, and a node that is down does its part when it starts.
func (c CephAdmin) Disable(ctx context.Context, force bool, progress func(string)) (CephStatus, error) {
	begun, err := callCeph(ctx, c.from, ceph.DisableCall(), ceph.DisableRequest{Force: force})
	if err != nil {
		return CephStatus{}, err
	}
	return c.await(ctx, progress, func(status CephStatus) string {
		if status.Mode != ceph.ModeOff && status.Generation == begun.Generation {
			return "the removal of the cluster"
		}
		isDown := func(node string) bool { return !slices.Contains(begun.Running, node) }
		if running := slices.DeleteFunc(slices.Clone(status.Releasing), isDown); len(running) > 0 {
			return "the release of the disks on " + strings.Join(running, ", ")
		}
		return ""
	})
}

// RotateKeys replaces Ceph's keys, or continues to. It waits until that has finished, or only attached volumes keep
// their old key. The daemons finish even if ctx ends.
func (c CephAdmin) RotateKeys(ctx context.Context, assumeUpgraded bool, progress func(string)) (CephStatus, error) {
	remark, err := callCeph(ctx, c.from, ceph.RotateCall(), ceph.RotateRequest{AssumeUpgraded: assumeUpgraded})
	if err != nil {
		return CephStatus{}, err
	}
	if remark != "" {
		progress(remark)
	}
	return c.await(ctx, progress, func(status CephStatus) string {
		switch r := status.Rotation; {
		case r == nil || len(r.OldKeyHolders) > 0:
			return ""
		case len(r.Nodes) > 0:
			return "the daemons on " + r.Nodes[0]
		}
		return "the removal of the old keys"
	})
}

// await polls the status until waitingFor returns "". It reports each step, and each problem that lasts, once.
func (c CephAdmin) await(
	ctx context.Context, progress func(string), waitingFor func(CephStatus) string,
) (CephStatus, error) {
	since := map[string]time.Time{}
	reported := map[string]bool{}
	reportOnce := func(key, message string) {
		if !reported[key] {
			reported[key] = true
			progress(message)
		}
	}
	for {
		status, err := c.Status(ctx) // it fails while the store elects a leader
		if err == nil {
			step := waitingFor(status)
			if step == "" {
				return status, nil
			}
			reportOnce(step, "waiting for "+step)
		}
		for _, p := range status.Problems {
			if first, ok := since[p.Resource]; !ok {
				since[p.Resource] = time.Now()
			} else if time.Since(first) > cephProblemDelay {
				reportOnce(p.Resource, p.Resource+" "+p.Detail)
			}
		}
		select {
		case <-ctx.Done():
			return status, errors.Join(context.Cause(ctx), err)
		case <-time.After(cephPollInterval):
		}
	}
}

// CheckVolumesSurvive returns an error if replicated volumes need a node. The first of the checks that a
// daemon's release has decides that.
func CheckVolumesSurvive(
	ctx context.Context, conn *messaging.Conn, name string, checks ...rpc.Method[string, string],
) error {
	exists, err := kvstore.Exists(ctx, conn.JetStream(), cephapi.Bucket)
	if err != nil || !exists {
		return err
	}
	nodes, err := ceph.ReadNodes(ctx, kvstore.Open(conn.JetStream(), cephapi.Bucket))
	if err != nil || !slices.Contains(nodes, name) {
		return err
	}
	// The operator's own node may have neither a running daemon nor Ceph's packages.
	failure := errors.New("no other node with a part of Ceph is running")
	for _, node := range nodes {
		if node == name {
			continue
		}
		var reason string
		for _, check := range checks {
			reason, err = callCeph(ctx, rpc.Endpoint{Conn: conn, Node: node}, check, name)
			if !errors.Is(err, messaging.ErrNoResponders) {
				break
			}
		}
		switch {
		case errors.Is(err, messaging.ErrNoResponders):
		case err != nil:
			failure = err
		case reason != "":
			return fmt.Errorf("replicated volumes need %s: %s; see spinifex ceph status", name, reason)
		default:
			return nil
		}
	}
	return fmt.Errorf("cannot check that replicated volumes survive without %s: %w", name, failure)
}

// CephNodes returns ceph.Deps.Nodes for the daemon of the node self.
func CephNodes(bucket *kvstore.Bucket, self string) func(context.Context) ([]ceph.Node, error) {
	return func(ctx context.Context) ([]ceph.Node, error) {
		names, err := cluster.NodeNames(ctx, bucket)
		if err != nil {
			return nil, err
		}
		drained := map[string]bool{}
		for entry, err := range bucket.List(ctx, cluster.DrainedPrefix) {
			if err != nil {
				return nil, err
			}
			drained[entry.Key] = true
		}
		names = append(names, self) // a node outside a cluster is not registered
		slices.Sort(names)
		var nodes []ceph.Node
		for _, name := range slices.Compact(names) {
			nodes = append(nodes, ceph.Node{Name: name, Drained: drained[cluster.DrainedKey(name)]})
		}
		return nodes, nil
	}
}
