package daemon

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"

	"github.com/mulgadc/spinifex/foundation/aws"
	iamapi "github.com/mulgadc/spinifex/foundation/aws/api/iam"
	route53api "github.com/mulgadc/spinifex/foundation/aws/api/route53"
	s3api "github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/operator"
)

const (
	// disksEvery is how often a node of a cluster asks the others for their disks.
	disksEvery = 2 * time.Second
	// auditShare is the part of the smallest disk, one in so many, that the audit log may have.
	auditShare = 20
)

// disks keeps this process from taking anything new while the disks of the cloud's store are full: those of so many
// nodes that the others are no majority. What has to go on has the reserve; see node.Disk.
type disks struct {
	own   func() node.Disk // nil without an embedded server
	alone bool             // no other node has the store
	full  atomic.Bool
	// nodesDown counts the members of the cluster that did not answer the last request for their disks.
	nodesDown atomic.Int64
	// audit sets how much the audit log may keep.
	audit func(ctx context.Context, bytes int64) error
}

// measure makes the instruments:
//
//	spinifex.store.disk.used     gauge  part of the disk that is used, 0 to 1, with the reserve
//	spinifex.store.disk.free     gauge  bytes that are free beside the reserve
//	spinifex.store.disk.refuses  gauge  1 while nothing new is taken for lack of space
func (d *disks) measure(meter metric.Meter) error {
	if d.own == nil {
		return nil
	}
	used, err := meter.Float64ObservableGauge("spinifex.store.disk.used",
		metric.WithDescription("Part of the disk of the store that is used"))
	if err != nil {
		return err
	}
	free, err := meter.Int64ObservableGauge("spinifex.store.disk.free", metric.WithUnit("By"),
		metric.WithDescription("Free on the disk of the store beside the reserve"))
	if err != nil {
		return err
	}
	refuses, err := meter.Int64ObservableGauge("spinifex.store.disk.refuses",
		metric.WithDescription("1 while nothing new is taken for lack of space"))
	if err != nil {
		return err
	}
	_, err = meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		now, refusing := d.own(), int64(0)
		if d.refuse() {
			refusing = 1
		}
		o.ObserveFloat64(used, now.Used())
		o.ObserveInt64(free, now.Free)
		o.ObserveInt64(refuses, refusing)
		return nil
	}, used, free, refuses)
	return err
}

// refuse reports whether nothing new is taken.
func (d *disks) refuse() bool { return d.full.Load() || d.alone && d.own().Full() }

// watchDisks asks the nodes for their disks until ctx ends.
func (p *process) watchDisks(ctx context.Context) error {
	fitted := time.Time{}
	for {
		status, err := p.askDisks(ctx)
		if err == nil {
			p.disks.full.Store(status.RefusesNew())
			p.disks.nodesDown.Store(int64(len(status.Down)))
		}
		if err == nil && time.Since(fitted) > time.Minute && p.disks.audit(ctx, auditBytes(status.Nodes)) == nil {
			fitted = time.Now()
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(disksEvery):
		}
	}
}

// askDisks has the nodes with their disks: this one, or those of the cluster.
func (p *process) askDisks(ctx context.Context) (*operator.ClusterStatus, error) {
	if p.disks.own == nil {
		return &operator.ClusterStatus{}, nil
	}
	if p.disks.alone {
		here := operator.NodeStatus{Node: p.cfg.Node.Name, Up: true, Disk: new(p.disks.own())}
		return &operator.ClusterStatus{Nodes: []operator.NodeStatus{here}}, nil
	}
	state, err := cluster.ReadState(p.cfg.Node.DataDir) // nodes come and go
	if err != nil {
		return nil, err
	}
	return operator.LookAtDisks(ctx, p.conn, state)
}

// auditBytes is how much the audit log may keep: it must not fill any disk, and each node comes to the same.
func auditBytes(nodes []operator.NodeStatus) int64 {
	size := int64(math.MaxInt64)
	for _, n := range nodes {
		if n.Disk != nil && n.Disk.Size > 0 {
			size = min(size, n.Disk.Size)
		}
	}
	return min(size/auditShare, auditlog.MostBytes)
}

// guard has the operations refuse what makes something new while the disks are full. Clients do not try that again by
// themselves, and tell their user at once.
func (d *disks) guard(operations []aws.Operation) []aws.Operation {
	guarded := slices.Clone(operations)
	for i, op := range operations {
		if !op.Mutating {
			continue
		}
		guarded[i].Handler = func(ctx context.Context, call *aws.Call, in any) (any, error) {
			if d.refuse() && !frees(op.Name, in) {
				return nil, aws.Errorf("InsufficientCapacity", "The disk of the cloud is full, and %s needs space. "+
					"Reads and deletions work. Try again when the cloud's operator has freed some space.", op.Name)
			}
			return op.Handler(ctx, call, in)
		}
	}
	return guarded
}

// frees reports whether a call takes something away, or locks somebody out.
func frees(operation string, in any) bool {
	verbs := []string{"Delete", "Detach", "Disassociate", "Reject", "Release", "Remove", "Revoke", "Unassign", "Untag"}
	for _, verb := range verbs {
		if strings.HasPrefix(operation, verb) {
			return true
		}
	}
	switch in := in.(type) {
	case *route53api.ChangeResourceRecordSetsRequest:
		return in.ChangeBatch != nil && !slices.ContainsFunc(in.ChangeBatch.Changes, func(c route53api.Change) bool {
			return c.Action == nil || *c.Action != route53api.ChangeActionDelete
		})
	case *route53api.ChangeTagsForResourceRequest:
		return len(in.AddTags) == 0
	case *iamapi.UpdateAccessKeyRequest, *s3api.AbortMultipartUploadRequest, *s3api.PutPublicAccessBlockRequest:
		return true
	}
	return false
}

func (p *process) makeDisks() error {
	p.disks = &disks{audit: auditlog.New(p.conn.JetStream(), p.size).Fit}
	if p.embedded != nil {
		p.disks.own, p.disks.alone = p.embedded.Disk, !p.member.state.Clustered()
	}
	if err := p.disks.measure(p.tel.Meter("runtime/daemon")); err != nil {
		return fmt.Errorf("measure the disk: %w", err)
	}
	return nil
}
