package daemon

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	iamapi "github.com/mulgadc/spinifex/foundation/aws/api/iam"
	route53api "github.com/mulgadc/spinifex/foundation/aws/api/route53"
	s3api "github.com/mulgadc/spinifex/foundation/aws/api/s3"
	sqsapi "github.com/mulgadc/spinifex/foundation/aws/api/sqs"
	"github.com/mulgadc/spinifex/foundation/lifecycle/cadence"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/status"
)

const (
	diskPollInterval = 2 * time.Second
	// auditDiskDivisor limits the audit log to this fraction of the smallest disk.
	auditDiskDivisor = 20
)

// disks rejects new data while the store's disks are full on so many nodes that the rest are no majority. Writes that
// must continue use the reserve; see node.Disk.
type disks struct {
	local      func() node.Disk // nil without an embedded server
	makeRoom   func()           // for a deletion on the local disk; set together with local
	standalone bool             // no other node has a copy of the store
	full       atomic.Bool
	nodesDown  atomic.Int64 // members that did not respond to the last poll
}

func (p *process) makeDisks() error {
	p.disks = &disks{}
	if p.embedded == nil {
		return nil
	}
	p.disks.local = p.embedded.Disk
	p.disks.makeRoom = p.embedded.MakeRoomForDeletion
	p.disks.standalone = !p.member.state.Clustered()
	if err := p.embedded.MeasureDisk(p.tel.Meter("runtime/daemon"), p.disks.refuse); err != nil {
		return fmt.Errorf("register the disk metrics: %w", err)
	}
	return nil
}

// refuse reports whether new data is being rejected.
func (d *disks) refuse() bool { return d.full.Load() || (d.standalone && d.local().Full()) }

// watchDisks polls the nodes' disks until ctx is done, and adjusts the streams' size limits once a minute.
func (p *process) watchDisks(ctx context.Context) error {
	var lastResize time.Time
	previous := &status.ClusterStatus{}
	for {
		status, err := p.pollDisks(ctx, previous)
		if err == nil {
			previous = status
			p.disks.full.Store(status.RejectsNewData())
			p.disks.nodesDown.Store(int64(len(status.Down)))
			if time.Since(lastResize) > time.Minute && p.fitStreams(ctx, auditLogLimit(status.Nodes)) == nil {
				lastResize = time.Now()
			}
		}
		if err := retry.Sleep(ctx, cadence.Wait(diskPollInterval)); err != nil {
			return err
		}
	}
}

// pollDisks returns the disk of this node, or the disks of all nodes in its cluster.
func (p *process) pollDisks(ctx context.Context, previous *status.ClusterStatus) (*status.ClusterStatus, error) {
	if p.disks.local == nil {
		return &status.ClusterStatus{}, nil
	}
	if p.disks.standalone {
		self := status.NodeStatus{Node: p.cfg.Node.Name, Up: true, Disk: new(p.disks.local())}
		return &status.ClusterStatus{Nodes: []status.NodeStatus{self}}, nil
	}
	state, err := cluster.ReadState(p.cfg.Node.DataDir) // read again, because nodes join and leave
	if err != nil {
		return nil, err
	}
	cloud, err := status.InspectDisks(ctx, p.conn, state)
	if err != nil {
		return nil, err
	}
	servers, err := p.embedded.ConnectedServers()
	if err != nil {
		return nil, err
	}
	var connected []string
	for _, server := range servers {
		connected = append(connected, cluster.ServerNode(server))
	}
	cloud.IncludeSlowNodes(previous, connected)
	return cloud, nil
}

// auditLogLimit returns the audit log's size limit in bytes. It fits the smallest disk, and is the same on every node.
func auditLogLimit(nodes []status.NodeStatus) int64 {
	smallest := int64(math.MaxInt64)
	for _, n := range nodes {
		if n.Disk != nil && n.Disk.Size > 0 {
			smallest = min(smallest, n.Disk.Size)
		}
	}
	return min(smallest/auditDiskDivisor, auditlog.MostBytes)
}

// guard wraps the mutating operations so that they reject new data while the disks are full. Clients do not retry
// this error, so users see it immediately.
func (d *disks) guard(operations []aws.Operation) []aws.Operation {
	guarded := slices.Clone(operations)
	for i, op := range operations {
		if !op.Mutating {
			continue
		}
		guarded[i].Handler = func(ctx context.Context, call *aws.Call, in any) (any, error) {
			refusing := d.refuse()
			localFull := d.local != nil && d.local().Full()
			removal := (refusing || localFull) && isRemoval(op.Name, in)
			if removal && localFull {
				d.makeRoom()
			}
			if refusing && !removal && !storesNoData(op.Name, in) {
				return nil, aws.Errorf("InsufficientCapacity", "The disk of the cloud is full, and %s needs space. "+
					"Reads and deletions work. Try again when the cloud's operator has freed some space.", op.Name)
			}
			return op.Handler(ctx, call, in)
		}
	}
	return guarded
}

// storesNoData reports whether a call continues on a full disk although it is no removal. Clients repeat these calls
// without end, so they must not spend the reserve for deletions.
func storesNoData(operation string, in any) bool {
	switch in.(type) {
	case *sqsapi.ReceiveMessageRequest, *sqsapi.ChangeMessageVisibilityRequest,
		*sqsapi.ChangeMessageVisibilityBatchRequest:
		return true // consumers must be able to empty a queue
	}
	// A synchronous invocation stores nothing, and the queue of the others checks the disks itself.
	return operation == "Invoke" || operation == "InvokeWithResponseStream"
}

// isRemoval reports whether a call removes something or revokes access.
func isRemoval(operation string, in any) bool {
	verbs := []string{
		"BatchDelete", "Delete", "Deregister", "Detach", "Disassociate", "Reject", "Release", "Remove", "Revoke",
		"Stop", "Terminate", "Unassign", "Unsubscribe", "Untag",
	}
	for _, verb := range verbs {
		if strings.HasPrefix(operation, verb) {
			return true
		}
	}
	switch in := in.(type) {
	case *route53api.ChangeResourceRecordSetsRequest:
		adds := func(c route53api.Change) bool { return c.Action == nil || *c.Action != route53api.ChangeActionDelete }
		return in.ChangeBatch != nil && !slices.ContainsFunc(in.ChangeBatch.Changes, adds)
	case *route53api.ChangeTagsForResourceRequest:
		return len(in.AddTags) == 0
	case *iamapi.UpdateAccessKeyRequest, *s3api.AbortMultipartUploadRequest, *s3api.PutPublicAccessBlockRequest:
		return true
	case *sqsapi.PurgeQueueRequest, *sqsapi.CancelMessageMoveTaskRequest:
		return true
	}
	return false
}
