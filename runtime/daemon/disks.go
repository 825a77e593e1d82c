package daemon

import (
	"context"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/lifecycle/cadence"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/diskguard"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/status"
)

const (
	diskPollInterval = 2 * time.Second
	// auditDiskDivisor limits the audit log to this fraction of the smallest disk.
	auditDiskDivisor = 20
)

// disks rations new data while the store's disks are full on so many nodes that the rest are no majority. Writes that
// must continue use the reserve; see node.Disk.
type disks struct {
	local      func() node.Disk // nil without an embedded server
	makeRoom   func()           // for a deletion on the local disk; set together with local
	standalone bool             // no other node has a copy of the store
	full       atomic.Bool
	nodesDown  atomic.Int64 // members that did not respond to the last poll
	polled     atomic.Value // the deciding node.Disk of the last poll
	rations    *diskguard.Guard
	pacer      *diskguard.Pacer
	follower   *diskguard.Follower // set in a gateway without a daemon
	// reconfiguring is held while the streams' limits change, because concurrent updates overwrite each other.
	reconfiguring sync.Mutex
}

func (p *process) makeDisks(endpoint rpc.Endpoint) error {
	p.disks = &disks{}
	p.disks.rations = diskguard.New(p.disks.deciding, p.disks.makeRoomIfFull)
	p.disks.pacer = diskguard.NewPacer(p.disks.deciding)
	p.shareDisk(endpoint)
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

// shareDisk adds the loop that passes the deciding disk from daemons to gateways in other processes.
func (p *process) shareDisk(endpoint rpc.Endpoint) {
	call := diskguard.DiskCall()
	switch {
	case p.runs(node.RoleDaemon):
		respond := func(context.Context, string, struct{}) (node.Disk, error) { return p.disks.deciding(), nil }
		p.addLoop("disks.serve", func(ctx context.Context) error { return call.Serve(ctx, endpoint, respond) })
	case p.runs(node.RoleAWSGW):
		p.disks.follower = diskguard.NewFollower(func(ctx context.Context) (node.Disk, error) {
			if !p.formats.Enabled(formats.FairShares) {
				return node.Disk{}, nil // an earlier release's server would report the request as a violation
			}
			return call.Call(ctx, endpoint, struct{}{})
		})
		p.addLoop("disks.follow", p.disks.follower.Run)
	}
}

// refuse reports whether all but small writes are being rejected.
func (d *disks) refuse() bool { return d.full.Load() || (d.standalone && d.local().Full()) }

// watchDisks polls the nodes' disks until ctx is done, and adjusts the streams' size limits.
func (p *process) watchDisks(ctx context.Context) error {
	var lastResize time.Time
	previous := &status.ClusterStatus{}
	for {
		status, err := p.pollDisks(ctx, previous)
		if p.embedded != nil {
			p.embedded.SetMajorityHasSpace(err == nil && !status.RejectsNewData())
		}
		if err == nil {
			previous = status
			p.disks.full.Store(status.RejectsNewData())
			p.disks.polled.Store(status.DecidingDisk())
			p.disks.nodesDown.Store(int64(len(status.Down)))
			due := time.Since(lastResize) > resizeInterval(status.DecidingDisk())
			if due && p.fitStreams(ctx, auditLogLimit(status.Nodes)) == nil {
				lastResize = time.Now()
			}
		}
		if !p.disks.standalone {
			p.disks.rations.PollRationed(ctx, p.conn)
		}
		if err := retry.Sleep(ctx, cadence.Wait(diskPollInterval)); err != nil {
			return err
		}
	}
}

// resizeInterval is short while space is, because a new stream has the largest limit until the next resize.
func resizeInterval(disk node.Disk) time.Duration {
	if disk.Size > 0 && disk.Free < node.BulkReserve(disk.Size) {
		return 5 * time.Second
	}
	return time.Minute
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

// deciding returns the disk that limits what the cloud can store, or the zero Disk.
func (d *disks) deciding() node.Disk {
	if d.standalone {
		return d.local()
	}
	if d.follower != nil {
		return d.follower.Disk()
	}
	disk, _ := d.polled.Load().(node.Disk)
	return disk
}

func (d *disks) makeRoomIfFull() {
	if d.local != nil && d.local().Full() {
		d.makeRoom()
	}
}

// guard wraps the operations so that they share the last free space.
func (d *disks) guard(operations []aws.Operation) []aws.Operation { return d.rations.Wrap(operations) }

// charging wraps a writer of audit events so that the pacer counts them.
func (d *disks) charging(
	write func(context.Context, auditlog.Event) error,
) func(context.Context, auditlog.Event) error {
	return func(ctx context.Context, e auditlog.Event) error {
		d.pacer.Charge(e)
		return write(ctx, e)
	}
}
