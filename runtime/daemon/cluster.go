package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/network"
	"github.com/mulgadc/spinifex/domains/network/networkapi"
	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

// membership is a process's view of its node's cluster.
type membership struct {
	// revokedKeys is set when the join port opens.
	revokedKeys *network.KeyRevocations
	// state is nil if the node is in no cluster or uses an external NATS server.
	state *cluster.State
	// server serves the join port. It is nil in a process without the NATS server.
	server *cluster.Server
	// inspector is set when the join port opens.
	inspector *node.Inspector
	// restart receives one value when the cluster forms and the process must restart as a member.
	restart     chan struct{}
	stopProcess context.CancelCauseFunc
}

// leave records that the node has left its cluster, and stops the process.
func (m *membership) leave() error {
	if err := m.server.Leave(); err != nil {
		return err
	}
	m.stopProcess(cluster.ErrLeft)
	return nil
}

// findCluster reads which cluster the node belongs to, waits until that cluster forms, and opens the join port.
func (p *process) findCluster(ctx context.Context) error {
	if p.cfg.NATS.URL != "" {
		return nil
	}
	state, err := cluster.ReadState(p.cfg.Node.DataDir)
	if err != nil {
		return err
	}
	p.member.state = state
	if !p.runs(node.RoleNATS) {
		return nil
	}
	if state == nil {
		return cluster.CheckClusterState(p.data, nil)
	}
	if state.Node != p.cfg.Node.Name {
		return fmt.Errorf("node.name = %q: this node has joined its cluster as %s", p.cfg.Node.Name, state.Node)
	}
	p.member.state, err = state.PrepareStart(ctx, cluster.LocalOf(p.cfg), cluster.HasReplicas(p.data), p.log)
	if err != nil {
		return err
	}
	return p.openJoinPort(ctx)
}

func (p *process) openJoinPort(ctx context.Context) error {
	state := p.member.state
	p.member.revokedKeys = &network.KeyRevocations{}
	p.member.inspector = node.NewInspector(p.data)
	disconnect := func(host string) {
		p.embedded.Disconnect(host)
		p.member.revokedKeys.Add(host)
	}
	server, err := cluster.NewServer(cluster.LocalOf(p.cfg), state, cluster.Hooks{
		Form:     func() { p.member.restart <- struct{}{} },
		Revoked:  disconnect,
		Replaced: p.removeServer,
		Inspect:  p.member.inspector.Inspect,
		Asked:    p.clusterEvents.RecordJoin,
	}, p.log)
	if err != nil {
		return err
	}
	p.member.server = server
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", p.cfg.Cluster.Listen)
	if err != nil {
		return fmt.Errorf("cluster.listen = %q: %w", p.cfg.Cluster.Listen, err)
	}
	g := p.newGroup(ctx, "close the join port", 5*time.Second)
	g.run("join port", func(ctx context.Context) error { return server.Run(ctx, listener) })
	g.run("certificate validity", server.KeepCertificateValid)
	p.log.Info("join port listening", "addr", listener.Addr().String(), "cluster", state.ID, "stage", state.Stage)
	if !state.First {
		g.run("membership", func(ctx context.Context) error {
			return server.WatchRemoval(ctx, p.cfg.Node.DataDir, state, p.member.leave)
		})
	} else if state.Stage == cluster.Forming {
		state.AwaitServers(ctx, p.log)
	}
	return nil
}

// clusterOptions returns the embedded server's cluster options, or nil if it runs standalone.
func (p *process) clusterOptions() *node.ClusterOptions {
	if !p.member.state.Clustered() {
		return nil
	}
	return p.member.server.NATSOptions(p.member.state, p.cfg)
}

// formCluster copies the first node's state into a cluster that is forming. The other nodes wait for that copy.
func (p *process) formCluster(ctx context.Context) error {
	if p.member.server == nil {
		return nil
	}
	state := p.member.state
	if state.Stage == cluster.Forming {
		start := time.Now()
		seed := &cluster.Seed{
			Node:  p.cfg.Node.Name,
			Data:  p.data,
			Keys:  p.keys.file,
			Conn:  p.conn,
			Admin: p.adminConn,
			Size:  p.size,
			Open:  p.openBucket,
			Log:   p.log,
		}
		form := func(ctx context.Context) error { return seed.Confirm(ctx, state) }
		if state.First {
			form = func(ctx context.Context) error { return seed.Copy(ctx, p.name+"/alone") }
		}
		if err := p.retryAnyError(ctx, "the cluster has not formed yet", form); err != nil {
			return err
		}
		fault.Point(ctx, "cluster.copied")
		if err := p.member.server.Done(); err != nil {
			return err
		}
		p.log.Info("cluster formed", "nodes", state.Nodes, "duration_ms", time.Since(start).Milliseconds())
	}
	p.member.server.SetMembership(cluster.NewMembership(p.bucket))
	if state.Clustered() {
		return node.RemoveAlone(p.data) // the standalone store has been copied into the cluster
	}
	return nil
}

// runClusterReconciler runs reconcileCluster when a node joins or leaves, when a certificate is revoked, when the
// CAs change, and every minute.
func (p *process) runClusterReconciler(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	wake, woken := reconciler.NewWake()
	var watchers sync.WaitGroup
	defer watchers.Wait()
	defer cancel(nil)
	watchers.Go(func() { p.wakeOnChange(ctx, cluster.LegacyBucket, "revoked.", wake) })
	watchers.Go(func() {
		select {
		case <-ctx.Done():
		case <-p.formats.Opened(formats.ClusterBucket):
			wake() // the pass migrates the records
			watchers.Go(func() { p.wakeOnChange(ctx, cluster.Bucket, cluster.AuthoritiesPrefix, wake) })
			p.wakeOnChange(ctx, cluster.Bucket, "revoked.", wake)
		}
	})
	watchers.Go(func() { p.wakeOnChange(ctx, messaging.NodesBucket, "member.", wake) })
	opts := reconciler.Options{
		Name:    "cluster",
		Log:     p.log,
		Wake:    woken,
		Resync:  time.Minute,
		Observe: func(_ reconciler.Result, err error, took time.Duration) { p.loopRec.Pass("cluster", err, took) },
	}
	return reconciler.New(opts, func(ctx context.Context) (reconciler.Result, error) {
		err := p.reconcileCluster(ctx)
		return reconciler.Result{}, errors.Join(err, p.member.revokedKeys.Apply(ctx, p.bucket(networkapi.Bucket)))
	}).Run(ctx)
}

// reconcileCluster saves the member list for the node's next start, renews its certificate in time, applies
// revocations, and gives every stream the declared number of replicas once the servers allow it.
func (p *process) reconcileCluster(ctx context.Context) error {
	if p.isDissolved(ctx) {
		p.log.Error(dissolvedMessage)
		return p.member.leave()
	}
	err := p.member.server.Refresh(ctx)
	if errors.Is(err, cluster.ErrLeft) { // the node was removed while it was unreachable
		return errors.Join(err, p.member.leave())
	}
	if err != nil {
		return err
	}
	size, err := cluster.DeclaredSize(p.cfg) // grows when a node joins
	if err != nil {
		return err
	}
	raised, err := kvstore.RaiseReplicas(ctx, p.adminConn.JetStream(), size)
	if len(raised) > 0 {
		p.log.Info("replicas raised", "streams", raised, "replicas", size.Replicas())
	}
	if err != nil {
		return err
	}
	lowered, err := kvstore.LowerReplicas(ctx, p.adminConn.JetStream(), size)
	if len(lowered) > 0 {
		p.log.Info("replicas lowered", "streams", lowered, "replicas", size.Replicas())
	}
	return err
}

// rewatchDelay is the pause before a broken watch is restarted.
const rewatchDelay = time.Second

// wakeOnChange calls wake whenever a key with the prefix changes, until ctx is done.
func (p *process) wakeOnChange(ctx context.Context, bucket, prefix string, wake func()) {
	for {
		changes, err := p.bucket(bucket).Follow(ctx, prefix)
		if err == nil { // otherwise the reconciler's pass reports the problem
			for range changes {
				wake()
			}
		}
		if retry.Sleep(ctx, rewatchDelay) != nil {
			return
		}
	}
}

func (p *process) processInfo() survey.ProcessInfo {
	info := survey.ProcessInfo{
		Process:      p.name,
		Node:         p.cfg.Node.Name,
		Version:      p.opts.Version,
		Started:      time.Now().UTC(),
		Formats:      formats.Supported(),
		ChecksHealth: p.runs(node.RoleDaemon),
	}
	for _, role := range p.opts.Roles {
		info.Roles = append(info.Roles, string(role))
	}
	if p.runs(node.RoleAWSGW) {
		info.Gateway = p.cfg.AWSGW.Listen
	}
	if p.runs(node.RoleDNS) {
		info.DNS = p.cfg.DNS.Listen
	}
	return info
}

// serveClusterStatus responds to status requests until ctx is done. A request may list streams whose copies to check.
func (p *process) serveClusterStatus(ctx context.Context) error {
	static := p.processInfo()
	account := &accountProbe{p: p}
	return p.conn.Answer(ctx, survey.ClusterSubject, func(request []byte) ([]byte, error) {
		info := static
		if account.outdated(ctx) {
			info.Formats = nil
		}
		if p.embedded != nil && len(request) > 0 {
			var streams []string
			if err := json.Unmarshal(request, &streams); err != nil {
				return nil, err
			}
			info.Copying = p.embedded.Incomplete(streams)
			info.Empty = p.embedded.Empty(info.Copying)
		}
		if p.embedded != nil {
			info.Stuck = p.embedded.Stuck()
			info.Disk = new(p.embedded.Disk())
			info.Damage = p.embedded.Damage()
		}
		info.Clock = p.clock().UTC()
		info.ClockFault = p.clockFault()
		info.ExpiryHold = p.cloudTime.JumpHold()
		info.Paused = p.cloudTime.Pause().Active()
		info.Drained = p.drain.IsDrained()
		info.Keys = p.keyStatus()
		info.Audit = p.auditStatus()
		if p.renewer != nil {
			info.RoleCertificate = new(p.renewer.Status())
		}
		if p.network != nil {
			info.NeighborLimits = p.network.NeighborLimits()
		}
		if p.member.server != nil {
			info.CertificateExpires = p.member.server.Identity().Expires()
		}
		return json.Marshal(info)
	})
}

// serveLeaveRequests handles requests to remove this node, or a dead member, from the cluster until ctx is done.
func (p *process) serveLeaveRequests(ctx context.Context) error {
	return cluster.ServeLeave(ctx, p.conn, p.cfg.Node.Name, p.member.leave, p.removeServer)
}

// removeServer removes the NATS server of a member that is permanently gone from the cluster.
func (p *process) removeServer(ctx context.Context, gone cluster.Member) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.LeaveTimeout)
	defer cancel()
	if err := p.embedded.RemovePeer(ctx, gone.ServerName()); err != nil {
		return err
	}
	p.clusterEvents.Record(auditlog.Event{
		Action:    "LeaveCluster",
		Principal: "node/" + p.cfg.Node.Name,
		Resources: []string{"node/" + gone.Name},
	})
	return nil
}
