package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/fault"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/operator"
)

// membership is what a process has to do with the cluster of its node.
type membership struct {
	// state is nil for a node that is in none, and while an external NATS server is used.
	state *cluster.State
	// port is where others join; nil in a process without the NATS server.
	port *cluster.Server
	// forms gets one value when the process has to start again as one of a cluster.
	forms chan struct{}
	// end ends the process, for a reason.
	end context.CancelCauseFunc
}

// memberLook is how often a node that starts asks whether it is still a member.
const memberLook = 2 * time.Second

// leave makes the node one that has left its cluster, and ends the process.
func (m *membership) leave() error {
	if err := m.port.Leave(); err != nil {
		return err
	}
	m.end(cluster.ErrLeft)
	return nil
}

// findCluster reads which cluster the node belongs to, waits until it forms, and opens the join port.
func (p *process) findCluster(ctx context.Context) error {
	if p.cfg.NATS.URL != "" {
		return nil
	}
	var err error
	if p.member.state, err = cluster.ReadState(p.cfg.Node.DataDir); err != nil || !p.runs(node.RoleNATS) {
		return err
	}
	if p.member.state == nil {
		return operator.CheckStateKept(p.data, nil)
	}
	if name := p.member.state.Node; name != p.cfg.Node.Name {
		return fmt.Errorf("node.name = %q: this node has joined its cluster as %s", p.cfg.Node.Name, name)
	}
	if err := p.member.state.Renew(p.cfg.Node.DataDir, time.Now()); err != nil {
		return err
	}
	if p.member.state.Stage == cluster.Formed && !operator.HasCopies(p.data) {
		p.log.Warn("this node has lost its copies of the cluster's streams, and gets them anew")
		if p.member.state, err = p.member.state.Renamed(p.cfg.Node.DataDir); err != nil {
			return err
		}
	}
	me, _ := p.member.state.Member(p.cfg.Node.Name)
	if host, _, _ := net.SplitHostPort(me.Route); !node.OwnAddress(net.ParseIP(host)) {
		p.log.Warn("the other nodes know this one by an address that is not this machine's; unless something forwards it, stop and tell the new one with spinifex cluster address", "address", host)
	}
	if p.member.state, err = p.awaitMembership(ctx, p.member.state); err != nil {
		return err
	}
	if p.member.port, err = cluster.NewServer(p.cfg.Node.DataDir, p.member.state, p.clusterHooks(), p.log); err != nil {
		return err
	}
	var lc net.ListenConfig
	listener, err := lc.Listen(ctx, "tcp", p.cfg.Cluster.Listen)
	if err != nil {
		return fmt.Errorf("cluster.listen = %q: %w", p.cfg.Cluster.Listen, err)
	}
	g := p.newGroup(ctx, "close the join port", 5*time.Second)
	g.run("join port", func(ctx context.Context) error { return p.member.port.Run(ctx, listener) })
	p.log.Info("join port listens", "addr", listener.Addr().String(), "cluster", p.member.state.ID, "stage", p.member.state.Stage)
	if p.member.state.First {
		if p.member.state.Stage == cluster.Forming {
			p.awaitServers(ctx)
		}
		return nil
	}
	g.run("membership", p.askMembership)
	return nil
}

// awaitMembership returns once the node's NATS server may start, with what the node remembers then.
func (p *process) awaitMembership(ctx context.Context, state *cluster.State) (*cluster.State, error) {
	dir := p.cfg.Node.DataDir
	next, err := state, error(nil)
	switch {
	case state.Stage == cluster.Left:
		return nil, cluster.ErrLeft
	case state.Stage == cluster.Joined:
		next, err = cluster.AwaitForming(ctx, dir, state, p.log)
	case !state.First:
		err = cluster.CheckMember(ctx, dir, state)
	}
	if errors.Is(err, cluster.ErrLeft) {
		err = errors.Join(err, state.Leave(dir))
	}
	return next, err
}

// askMembership asks the other nodes whether this one is still a member for as long as it cannot read the records: when
// all nodes start at once nobody could tell before, and the others' NATS servers let in none that was taken out.
func (p *process) askMembership(ctx context.Context) error {
	for !p.member.port.HasBook() {
		err := cluster.CheckMember(ctx, p.cfg.Node.DataDir, p.member.state)
		if errors.Is(err, cluster.ErrLeft) {
			if err := p.member.leave(); err != nil {
				return err
			}
			break
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(memberLook):
		}
	}
	<-ctx.Done()
	return context.Cause(ctx)
}

func (p *process) clusterHooks() cluster.Hooks {
	return cluster.Hooks{
		Form:     func() { p.member.forms <- struct{}{} },
		Revoked:  func(host string) { p.embedded.Disconnect(host) },
		Replaced: p.removeServer,
		Inspect:  node.Store(p.data, true).Inspect,
		Asked: func(m cluster.Member, from string, refused error) {
			host, _, _ := net.SplitHostPort(from)
			p.refusals.record(auditlog.Event{
				Action: "JoinCluster", Principal: "node/" + m.Name, Resources: []string{"node/" + m.NodeID}, SourceIP: host, Code: cluster.Code(refused),
			})
		},
	}
}

// awaitServers waits a while for the NATS servers of the other nodes, so that the first node can be elected as soon
// as it starts.
func (p *process) awaitServers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, settleWait)
	defer cancel()
	for _, m := range p.member.state.Members {
		for m.Name != p.member.state.Node {
			dialer := net.Dialer{Timeout: time.Second}
			conn, err := dialer.DialContext(ctx, "tcp", m.Route)
			if err == nil {
				_ = conn.Close()
				break
			}
			select {
			case <-ctx.Done():
				p.log.Warn("a node's NATS server cannot be reached yet", "node", m.Name, "addr", m.Route, "error", err)
				return
			case <-time.After(settlePoll):
			}
		}
	}
}

// clusterOptions are for the embedded server; nil when it runs alone.
func (p *process) clusterOptions() *node.ClusterOptions {
	state := p.member.state
	if !state.Clustered() {
		return nil
	}
	me, _ := state.Member(state.Node)
	id := p.member.port.Identity()
	return &node.ClusterOptions{
		Name: state.ID, Server: me.ServerName(), Listen: p.cfg.NATS.Cluster, Advertise: me.Route, Routes: state.Routes(),
		RoundTrip: p.cfg.NATS.RoundTrip, New: state.Stage == cluster.Forming && !state.Late,
		TLS: id.Server(false), ClientTLS: id.Server(true), Copies: p.member.port.Copies,
		// In a cluster that has formed there is no first election, and a server that stops while it gets its first
		// copies may fail for good.
		Yield: state.Stage == cluster.Forming && !state.First && !state.Late,
	}
}

// formCluster brings the state of the first node to the cluster, or waits until that has been done.
func (p *process) formCluster(ctx context.Context) error {
	if p.member.port == nil {
		return nil
	}
	if p.member.state.Stage == cluster.Forming {
		begin := time.Now()
		form := p.awaitState
		if p.member.state.First {
			form = p.bringState
		}
		if err := p.persist(ctx, "the cluster is not formed yet", form); err != nil {
			return err
		}
		if err := p.member.port.Done(); err != nil {
			return err
		}
		p.log.Info("cluster formed", "nodes", p.member.state.Nodes, "duration_ms", time.Since(begin).Milliseconds())
	}
	p.member.port.SetBook(cluster.NewBook(p.bucket))
	if p.member.state.Clustered() {
		return node.RemoveAlone(p.data) // what it held is in the cluster
	}
	return nil
}

// persist calls try until it succeeds or ctx ends. Why it does not is told when it goes on for othersWait.
func (p *process) persist(ctx context.Context, msg string, try func(context.Context) error) error {
	begin := time.Now()
	for said := ""; ; {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err.Error() != said && time.Since(begin) > othersWait {
			p.log.Warn(msg, "error", err)
			said = err.Error()
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(settlePoll):
		}
	}
}

// bringState copies every stream that this node has had alone to the cluster. The others wait for the secrets, so
// they come last; once they are there the others serve, and nothing is copied again over what they have written.
func (p *process) bringState(ctx context.Context) error {
	alone, err := node.OpenAlone(ctx, p.data, p.log)
	if err != nil {
		return err
	}
	defer alone.Stop()
	from, err := messaging.Connect(ctx, operator.Within(alone, messaging.Options{Name: p.name + "/alone", Log: p.log}))
	if err != nil {
		return err
	}
	defer from.Close()
	// Finish an interrupted migration, so that the nodes' keys are in one bucket only.
	book := cluster.NewBook(func(bucket string) *kvstore.Bucket { return kvstore.Open(from.JetStream(), bucket) })
	if err := book.Migrate(ctx); err != nil {
		return err
	}
	streams, err := kvstore.StreamNames(ctx, from.JetStream())
	if err != nil {
		return err
	}
	if brought, err := p.stateBrought(ctx); err != nil || brought {
		return err
	}
	last := kvstore.BucketStream(cluster.Bucket)
	if !slices.Contains(streams, last) {
		last = kvstore.BucketStream(cluster.LegacyBucket)
	}
	if !slices.Contains(streams, last) {
		return errors.New("the store of the time before the cluster has no secrets")
	}
	streams = append(slices.DeleteFunc(streams, func(s string) bool { return s == last }), last)
	for _, stream := range streams {
		fault.Point(ctx, "cluster.bring")
		if err := kvstore.CopyStream(ctx, from.JetStream(), p.operator.JetStream(), stream, p.size.Replicas()); err != nil {
			return err
		}
	}
	return nil
}

// awaitState returns once the first node has brought the state.
func (p *process) awaitState(ctx context.Context) error {
	brought, err := p.stateBrought(ctx)
	if err == nil && !brought {
		err = errors.New("the first node has not brought the state yet")
	}
	return err
}

// stateBrought reports whether the cluster has this node's secrets, and with them all of the state.
func (p *process) stateBrought(ctx context.Context) (bool, error) {
	for _, name := range []string{cluster.Bucket, cluster.LegacyBucket} {
		exists, err := kvstore.Exists(ctx, p.conn.JetStream(), name) // opening the bucket would create it
		if err != nil {
			return false, err
		}
		if !exists {
			continue
		}
		// Not the process's shared handle: the first node replaces the stream if it has to start over.
		brought, err := cluster.HasNodeSecrets(ctx, p.openBucket(name), p.cfg.Node.DataDir, p.cfg.Node.Name)
		if brought || err != nil {
			return brought, err
		}
	}
	return false, nil
}

// tendCluster keeps the node's part of the cluster in order: every stream has the replicas of the declared size once
// there are servers for them, the node knows all others for its next start, its certificate is renewed in time, and
// revoked ones are refused.
func (p *process) tendCluster(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	wake, woken := reconciler.NewWake()
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel(nil)
	watching.Go(func() { p.watchCluster(ctx, cluster.LegacyBucket, "revoked.", wake) })
	watching.Go(func() {
		select {
		case <-ctx.Done():
		case <-p.formats.Opened(formats.ClusterBucket):
			wake() // the pass migrates the records
			p.watchCluster(ctx, cluster.Bucket, "revoked.", wake)
		}
	})
	watching.Go(func() { p.watchCluster(ctx, messaging.NodesBucket, "member.", wake) })
	return reconciler.New(reconciler.Options{Name: "cluster", Log: p.log, Wake: woken, Resync: time.Minute, Observe: func(_ reconciler.Result, err error, took time.Duration) {
		p.loopRec.Pass("cluster", err, took)
	}}, func(ctx context.Context) (reconciler.Result, error) {
		if err := p.member.port.Refresh(ctx); err != nil {
			if errors.Is(err, cluster.ErrLeft) { // while it could reach nobody
				err = errors.Join(err, p.member.leave())
			}
			return reconciler.Result{}, err
		}
		size, err := operator.DeclaredSize(p.cfg) // has grown when a node has joined
		if err != nil {
			return reconciler.Result{}, err
		}
		raised, err := kvstore.RaiseReplicas(ctx, p.operator.JetStream(), size)
		if len(raised) > 0 {
			p.log.Info("replicas raised", "streams", raised, "replicas", size.Replicas())
		}
		return reconciler.Result{}, err
	}).Run(ctx)
}

// watchCluster calls wake when the records below a prefix change: a node has joined or left, a certificate was revoked.
func (p *process) watchCluster(ctx context.Context, bucket, prefix string, wake func()) {
	for {
		changes, err := p.bucket(bucket).Follow(ctx, prefix)
		if err == nil { // otherwise the pass says why not
			for range changes {
				wake()
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(watchAgain):
		}
	}
}

// processInfo describes this process.
func (p *process) processInfo() operator.ProcessInfo {
	info := operator.ProcessInfo{
		Process: p.name, Node: p.cfg.Node.Name, Version: p.opts.Version, Started: time.Now().UTC(),
		Formats:      formats.Supported(),
		ChecksHealth: p.runs(node.RoleDaemon),
	}
	for _, role := range p.opts.Roles {
		info.Roles = append(info.Roles, string(role))
	}
	return info
}

// tellCluster answers questions about this process until ctx ends.
func (p *process) tellCluster(ctx context.Context) error {
	info := p.processInfo()
	return p.conn.Answer(ctx, operator.ClusterSubject, func(question []byte) ([]byte, error) {
		info := info
		if p.embedded != nil && len(question) > 0 {
			var streams []string
			if err := json.Unmarshal(question, &streams); err != nil {
				return nil, err
			}
			info.Copying = p.embedded.Incomplete(streams)
		}
		if p.embedded != nil {
			info.Stuck, info.Disk = p.embedded.Stuck(), new(p.embedded.Disk())
			info.Damage = p.embedded.Damage()
		}
		info.Clock, info.Drained = p.clock().UTC(), p.drain.isDrained()
		if p.member.port != nil {
			info.CertificateExpires = p.member.port.Identity().Expires()
		}
		return json.Marshal(info)
	})
}

// answerLeaving lets this node, or a member that is gone, be taken out of the cluster until ctx ends.
func (p *process) answerLeaving(ctx context.Context) error {
	return operator.AnswerLeaving(ctx, p.conn, p.cfg.Node.Name, p.member.leave, p.removeServer)
}

// removeServer takes the NATS server of a member that is gone for good out of the cluster.
func (p *process) removeServer(ctx context.Context, gone cluster.Member) error {
	ctx, cancel := context.WithTimeout(ctx, operator.LeaveAnswer)
	defer cancel()
	if err := p.embedded.RemovePeer(ctx, gone.ServerName()); err != nil {
		return err
	}
	p.refusals.record(auditlog.Event{
		Action: "LeaveCluster", Principal: "node/" + p.cfg.Node.Name, Resources: []string{"node/" + gone.Name},
	})
	return nil
}
