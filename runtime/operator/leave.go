package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/ceph"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/runtime/cluster"
)

const (
	// leaveSubject is where a node is told to leave its cluster, and a remaining node to remove the leaver's server.
	leaveSubject = "spinifex.cluster.leave"
	// leaveLeaseKey ensures that only one command at a time removes a node.
	leaveLeaseKey = "cluster.leave"
	// LeaveTimeout bounds each request on leaveSubject.
	LeaveTimeout = 20 * time.Second
	// leavePollInterval is the pause between checks and retries while a node leaves.
	leavePollInterval = 500 * time.Millisecond
)

// leaveRequest is sent to the process that runs the NATS server of node To.
type leaveRequest struct {
	To string `json:"to"`
	// Remove is the member whose server To must remove. If it is nil, To itself leaves and stops.
	Remove *cluster.Member `json:"remove,omitempty"`
}

// ServeLeave serves the leave requests for a node until ctx ends. leave marks this node as having left the
// cluster; remove removes the NATS server of another member.
func ServeLeave(
	ctx context.Context, conn *messaging.Conn, nodeName string,
	leave func() error, remove func(context.Context, cluster.Member) error,
) error {
	isOwner := func(r leaveRequest) bool { return r.To == nodeName }
	handle := func(ctx context.Context, r leaveRequest) (rpc.None, error) {
		if r.Remove == nil {
			return rpc.None{}, leave()
		}
		return rpc.None{}, remove(ctx, *r.Remove)
	}
	return rpc.ServeOwner(ctx, conn, leaveSubject, isOwner, handle)
}

func sendLeaveRequest(ctx context.Context, conn *messaging.Conn, request leaveRequest) error {
	fault.Point(ctx, fault.Write)
	_, err := rpc.CallOwner[rpc.None](ctx, conn, leaveSubject, request.To, request, LeaveTimeout)
	return err
}

// Leave permanently removes a node, running or dead, from the cluster. A running node hands over its leases and
// streams and stops. Its replicas are re-created on nodes that have none, and its records are deleted.
//
// Leave fails before it changes anything if the removal would lose data or the quorum. After an interruption, call
// it again to resume. It reports each step to progress.
func Leave(ctx context.Context, cfg *config.Config, conn *messaging.Conn, name string, progress func(string)) error {
	if name == cfg.Node.Name {
		return fmt.Errorf("%s cannot remove itself: run the command on a node that stays", name)
	}
	// Check before taking the lease too: without a quorum, the operator would otherwise get no explanation.
	if _, err := inspectForLeave(ctx, cfg, conn, name); err != nil {
		return err
	}
	// Two concurrent removals could each be safe alone, but not together.
	return withCommandLease(ctx, cfg, conn, leaveLeaseKey, "leave", progress, func(ctx context.Context) error {
		if err := checkBlobsSurvive(ctx, cfg, conn, name); err != nil {
			return err
		}
		if err := checkVolumesSurvive(ctx, conn, name, ceph.LeaveCall()); err != nil {
			return err
		}
		return removeNode(ctx, cfg, conn, name, progress)
	})
}

// inspectForLeave returns the cluster's status, and an error if the node cannot leave safely.
func inspectForLeave(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, name string,
) (*ClusterStatus, error) {
	status, err := InspectCluster(ctx, cfg, conn)
	if err != nil {
		return nil, err
	}
	return status, status.checkCanLeave(name)
}

func removeNode(
	ctx context.Context, cfg *config.Config, conn *messaging.Conn, name string, progress func(string),
) error {
	status, err := inspectForLeave(ctx, cfg, conn, name)
	if err != nil {
		return err
	}
	membership, err := OpenMembership(cfg, conn)
	if err != nil {
		return err
	}
	member, err := membership.Member(ctx, name)
	if err != nil {
		return err
	}
	if status.isUp(name) {
		onMove := func(m Moved) { progress(fmt.Sprintf("%s moved from %s to %s", m.Key, m.From, m.To)) }
		if _, err := NewNodeAdmin(conn).Drain(ctx, name, false, onMove); err != nil {
			return err
		}
		if err := sendLeaveRequest(ctx, conn, leaveRequest{To: name}); err != nil {
			return fmt.Errorf("tell %s to leave: %w", name, err)
		}
		progress("waiting until " + name + " has stopped")
		if err := waitUntilStopped(ctx, cfg, conn, name); err != nil {
			return err
		}
	}
	if status.Stage != string(cluster.Alone) {
		if err := sendLeaveRequest(ctx, conn, leaveRequest{To: cfg.Node.Name, Remove: &member}); err != nil {
			return err
		}
		progress(name + " no longer counts towards the majority")
	}
	for {
		err := membership.Forget(ctx, name)
		if !errors.Is(err, kvsync.ErrUnavailable) { // the store is unavailable while streams elect new leaders
			return err
		}
		select {
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), err)
		case <-time.After(leavePollInterval):
		}
	}
}

// waitUntilStopped waits until no process of a node responds.
func waitUntilStopped(ctx context.Context, cfg *config.Config, conn *messaging.Conn, name string) error {
	for {
		status, err := InspectCluster(ctx, cfg, conn)
		if err == nil && !status.isUp(name) {
			return nil
		}
		select {
		case <-ctx.Done():
			return errors.Join(fmt.Errorf("%s has not stopped: %w", name, context.Cause(ctx)), err)
		case <-time.After(leavePollInterval):
		}
	}
}

func (s *ClusterStatus) isUp(name string) bool {
	return slices.ContainsFunc(s.Nodes, func(n NodeStatus) bool { return n.Node == name && n.Up })
}

// checkCanLeave returns an error if the remaining nodes would lack a quorum or some of the node's data.
func (s *ClusterStatus) checkCanLeave(name string) error {
	switch {
	case s.Cluster == "":
		return errors.New("this node is not in a cluster")
	case s.Fault != "":
		return fmt.Errorf("cannot inspect the streams: %s; run spinifex doctor for details", s.Fault)
	case s.Stage != string(cluster.Formed) && s.Stage != string(cluster.Alone):
		return errors.New("the cluster is still forming: try again when it has formed")
	}
	var members, down []string
	for _, n := range s.Nodes {
		if n.Address == "" {
			continue // a host without a NATS server
		}
		members = append(members, n.Node)
		if n.Node != name && !n.Up {
			down = append(down, n.Node)
		}
	}
	if !slices.Contains(members, name) {
		return fmt.Errorf("the cluster has no node %q; its nodes are: %s", name, strings.Join(members, ", "))
	}
	if s.Stage == string(cluster.Alone) {
		return nil // the node has no data until the cluster forms
	}
	remaining := len(members) - 1
	if remaining < 2 {
		return errors.New("a cluster needs at least two nodes: " +
			"to continue with one, create a backup and restore it on a new node")
	}
	if running := remaining - len(down); running < majority(remaining) {
		return fmt.Errorf("without %s only %d of %d nodes would be running, and writes would stop: start %s first",
			name, running, remaining, strings.Join(down, ", "))
	}
	for _, bucket := range s.Buckets {
		if err := checkBucketSurvives(bucket, name); err != nil {
			return err
		}
	}
	return nil
}

// checkBucketSurvives returns an error unless a majority of the bucket's copies on other nodes is complete.
func checkBucketSurvives(bucket kvstore.BucketReport, leaving string) error {
	var remaining, complete int
	var offline []string
	for _, replica := range bucket.Copies {
		if replica.Server == leaving {
			continue
		}
		remaining++
		switch replica.State {
		case kvstore.Whole:
			complete++
		case kvstore.Offline:
			offline = append(offline, replica.Server)
		}
	}
	if complete >= majority(remaining) {
		return nil
	}
	remedy := "wait until spinifex bucket audit passes"
	if len(offline) > 0 {
		remedy = "start " + strings.Join(offline, ", ") + " first"
	}
	return fmt.Errorf("without %s only %d of %d copies of %s would be complete: %s",
		leaving, complete, remaining, bucket.Bucket, remedy)
}
