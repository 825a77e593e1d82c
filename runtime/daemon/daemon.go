package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/telemetry"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/operator"
	"github.com/mulgadc/spinifex/runtime/roles/awsgw"
)

// connectTime bounds the way to a NATS server that is no cluster of this node's.
const connectTime = 5 * time.Minute

// hurriedStep bounds each step of a stop while the store is away: what waits for it waits in vain.
const hurriedStep = 2 * time.Second

// errNotDone is a step that has run out of time.
var errNotDone = errors.New("not done")

// Options say what a process runs.
type Options struct {
	// Config is complete and checked.
	Config *config.Config
	// Roles of the process; without Config.NATS.URL, RoleNATS runs the embedded server.
	Roles []node.Role
	// Version of the program.
	Version string
	Log     *slog.Logger
	// Ready is told once that everything works; nil is fine.
	Ready func(Info)
	// NotifySocket is where the service manager that started the process is told the same, as sd_notify(3) does; "" for none.
	NotifySocket string
}

// Info is what a person needs to use a process that is ready.
type Info struct {
	// Client is for the AWS clients; zero without the gateway.
	Client awsgw.ClientConfig
}

// process is a process between start and stop. Only the goroutine of Run uses it.
type process struct {
	opts Options
	cfg  *config.Config
	log  *slog.Logger
	name string // of the process, "<node>/<role>"
	// clock is what others are told of the time here.
	clock func() time.Time

	data     *node.DataDir
	tel      *telemetry.Telemetry
	loopRec  *telemetry.LoopRecorder
	readable telemetry.Readiness
	manager  notifier
	member   membership
	refusals refusals
	audit    *auditBacklog
	embedded *node.NATSServer
	size     clustersize.Size
	conn     *messaging.Conn // for everything but the sync bucket
	syncConn *messaging.Conn
	here     messaging.Here // where this process's gateway finds its daemon
	// operator may also change and delete the streams of locks; of a process with the NATS server.
	operator *messaging.Conn
	obsolete *obsoleteRemover
	sync     *kvstore.Bucket
	// buckets are the handles of those for records, by name; protected by bucketsMu.
	buckets   map[string]*kvstore.Bucket
	bucketsMu sync.Mutex
	locks     *daemonLocks
	formats   *formats.Gate
	network   *hostNetwork // of a process with vpcd
	leaders   *operator.LeaderWatch
	drain     *drainWatch
	domains   *domains
	disks     *disks
	// administrator is the first user, of a process with the gateway.
	administrator iam.Administrator

	objects blobStore

	info  Info
	stuck bool // a loop did not stop

	// undo is the way back, a line per thing that was started.
	undo []step
}

// step is a named part of the start or the stop with its own bound; a bound of 0 is none.
type step struct {
	name  string
	bound time.Duration
	run   func(context.Context) error
}

// Run starts the process, waits until ctx ends, and stops it. It returns nil after a stop without a
// fault. A start that fails is undone; one that ctx ends is no fault. When the cluster of the node forms the
// process stops and starts once more by itself.
func Run(ctx context.Context, opts Options) error {
	for {
		again, err := run(ctx, opts)
		if !again || err != nil {
			return err
		}
	}
}

func run(ctx context.Context, opts Options) (again bool, err error) {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	p := &process{
		opts: opts, cfg: opts.Config, log: opts.Log, name: processName(opts.Config.Node.Name, opts.Roles), clock: time.Now,
		buckets: map[string]*kvstore.Bucket{}, member: membership{forms: make(chan struct{}, 1), end: end}, refusals: newRefusals(),
		manager: notifier{opts.NotifySocket, opts.Log},
	}
	err = p.start(ctx)
	if err == nil {
		p.readable.SetReady()
		p.log.Info("ready", "process", p.name, "endpoint", p.info.Client.Endpoint)
		if opts.Ready != nil {
			opts.Ready(p.info)
		}
		p.manager.tell("READY=1\nSTATUS=ready")
		select {
		case <-ctx.Done():
		case <-p.member.forms:
			again = true
		}
	}
	p.readable.SetStep("stopping")
	if ctx.Err() != nil {
		p.manager.tell("STOPPING=1\nSTATUS=stopping")
		if errors.Is(context.Cause(ctx), cluster.ErrLeft) {
			p.log.Warn("the node has left its cluster and stops")
		}
		p.log.Info("stopping", "cause", context.Cause(ctx))
		err = nil
	}
	err = errors.Join(err, p.stop(context.WithoutCancel(ctx)))
	return again && ctx.Err() == nil, err
}

// start is the sequence of a process that starts. What runs on the node already is looked after first, before NATS, for
// which it may have to wait for other nodes.
func (p *process) start(ctx context.Context) error {
	for _, s := range []step{
		{"lock the data directory", 10 * time.Second, p.lockDataDir},
		{"start telemetry", 10 * time.Second, p.startTelemetry},
		{"serve this host's guests", time.Minute, p.startNetwork},
		{"find the cluster", 0, p.findCluster},
		{"verify the store", 0, p.verifyStore},
		{"start NATS", time.Minute, p.startNATS},
		{"connect to NATS", 0, p.connect},
		{"look for an interrupted restore", 0, p.checkRestored},
		{"form the cluster", 0, p.formCluster},
		{"remove obsolete buckets", 0, p.removeObsolete},
		{"build the leases", 5 * time.Minute, p.buildLocks},
		{"check the node's former name", 0, p.reportRename},
		{"claim the node's name", 0, p.claimName},
		{"load the storage formats", 0, p.loadFormats},
		{"construct the domains", time.Minute, p.constructDomains},
		{"start the object store", time.Minute, p.startBlobs},
		{"start loops and endpoints", time.Minute, p.startServing},
		{"wait for the first elections", time.Minute, p.waitElections},
		{"wait for the copies of the state", time.Minute, p.waitCopies},
	} {
		p.readable.SetStep(s.name)
		done := p.manager.begin(s)
		err := s.do(ctx, p.log, "start step done")
		done()
		if err != nil {
			return fmt.Errorf("start: %s: %w", s.name, err)
		}
	}
	return nil
}

// stop undoes what was started.
func (p *process) stop(ctx context.Context) error {
	return undo(ctx, p.undo, p.log, func() bool { return p.conn == nil || p.conn.Answered(ctx, answerWait) })
}

// undo runs steps, the last first. One that fails does not keep the others from running. While the store is unavailable
// a step that runs out of time is no fault: it was waiting for a last write, which nothing depends on.
func undo(ctx context.Context, steps []step, log *slog.Logger, storeAnswers func() bool) error {
	unavailable := func() bool {
		if storeAnswers() {
			return false
		}
		log.Warn("JetStream does not answer, as without a majority of its servers: nothing can be handed over, "+
			"and the leases of this node lapse by themselves", "bound_of_each_step", hurriedStep)
		return true
	}
	var errs []error
	alone := unavailable()
	for _, s := range slices.Backward(steps) {
		if alone || len(errs) > 0 { // what waits for the store would wait again
			s.bound = min(s.bound, hurriedStep)
		}
		err := s.do(ctx, log, "stop step done")
		if errors.Is(err, errNotDone) {
			// The majority may go during the stop, as when all nodes are stopped at once.
			if alone = alone || unavailable(); alone {
				log.Info("stop step cut short", "step", s.name, "reason", err)
				continue
			}
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("stop: %s: %w", s.name, err))
		}
	}
	return errors.Join(errs...)
}

// onStop adds to the way back.
func (p *process) onStop(name string, bound time.Duration, run func(context.Context) error) {
	p.undo = append(p.undo, step{name, bound, run})
}

func (s step) do(ctx context.Context, log *slog.Logger, done string) error {
	if s.bound > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, s.bound, fmt.Errorf("%w within %v", errNotDone, s.bound))
		defer cancel()
	}
	start := time.Now()
	if err := s.run(ctx); err != nil {
		return err
	}
	log.Info(done, "step", s.name, "duration_ms", time.Since(start).Milliseconds())
	return nil
}

// processName is the holder name of a process with several roles: that of the daemon if it is one.
func processName(nodeName string, roles []node.Role) string {
	if slices.Contains(roles, node.RoleDaemon) || len(roles) == 0 {
		return holderName(nodeName, node.RoleDaemon)
	}
	return holderName(nodeName, roles[len(roles)-1])
}

// clientRoles are the roles that use NATS.
func (p *process) clientRoles() []node.Role {
	return slices.DeleteFunc(slices.Clone(p.opts.Roles), func(r node.Role) bool { return r == node.RoleNATS })
}

func (p *process) runs(role node.Role) bool { return slices.Contains(p.opts.Roles, role) }

func (p *process) lockDataDir(context.Context) error {
	roles := slices.Clone(p.opts.Roles)
	if p.cfg.NATS.URL != "" {
		roles = slices.DeleteFunc(roles, func(r node.Role) bool { return r == node.RoleNATS })
	}
	var err error
	if p.data, err = node.OpenDataDir(p.cfg.Node.DataDir, roles...); err != nil {
		return fmt.Errorf("node.data_dir = %q: %w", p.cfg.Node.DataDir, err)
	}
	p.onStop("unlock the data directory", 10*time.Second, func(context.Context) error { return p.data.Close() })
	p.log.Info("node", "node", p.cfg.Node.Name, "node_id", p.data.NodeID(), "incarnation", p.data.Incarnation(),
		"data_dir", p.cfg.Node.DataDir, "version", p.opts.Version)
	return nil
}

func (p *process) startTelemetry(ctx context.Context) error {
	var err error
	if p.tel, err = telemetry.New(telemetry.Options{
		Service: string(p.opts.Roles[len(p.opts.Roles)-1]), Version: p.opts.Version, Node: p.cfg.Node.Name,
		OTLP: p.cfg.Telemetry.OTLP,
	}); err != nil {
		return err
	}
	p.onStop("stop metrics", 5*time.Second, p.tel.Shutdown)
	if p.loopRec, err = telemetry.NewLoopRecorder(p.tel.Meter("runtime/daemon")); err != nil {
		return err
	}
	var lc net.ListenConfig
	listener, err := lc.Listen(ctx, "tcp", p.cfg.Telemetry.Listen)
	if err != nil {
		return fmt.Errorf("telemetry.listen = %q: %w", p.cfg.Telemetry.Listen, err)
	}
	server := telemetry.NewServer(listener, p.tel, &p.readable, p.log)
	g := p.newGroup(ctx, "stop the telemetry endpoint", 5*time.Second)
	g.run("telemetry", server.Run)
	p.log.Info("telemetry endpoint listens", "addr", server.Addr())
	return nil
}

// newGroup makes a group of loops that the way back stops at this place.
func (p *process) newGroup(ctx context.Context, stop string, bound time.Duration) *group {
	g := newGroup(ctx, p.log, p.loopRec.Restarted)
	p.onStop(stop, bound, g.stop)
	return g
}

func (p *process) startNATS(ctx context.Context) error {
	if p.cfg.NATS.URL != "" || !p.runs(node.RoleNATS) {
		return nil
	}
	var err error
	p.embedded, err = node.StartNATS(ctx, node.NATSOptions{
		Listen: p.cfg.NATS.Listen, Node: p.cfg.Node.Name, Data: p.data, Log: p.log, Cluster: p.clusterOptions(),
		Rights: rights, Refused: p.refusals.add,
	})
	if err != nil {
		return err
	}
	p.onStop("stop NATS", 30*time.Second, func(context.Context) error { p.embedded.Stop(); return nil })
	p.log.Info("embedded NATS server runs", "url", p.embedded.Client().URL)
	return p.measureDamage()
}

// connect makes the connections. That of the sync bucket has no buffer for the time it is away.
func (p *process) connect(ctx context.Context) error {
	if !p.member.state.Clustered() { // a cluster's servers wait for each other as long as it takes
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, connectTime, fmt.Errorf("not done within %v", connectTime))
		defer cancel()
	}
	var err error
	if p.size, err = operator.DeclaredSize(p.cfg); err != nil {
		return err
	}
	target, err := p.natsTarget(ctx)
	if err != nil {
		return err
	}
	target.Log = p.log
	trusted := target
	if p.embedded != nil {
		client := p.embedded.Client(node.RoleOperator)
		trusted.User, trusted.Password = client.User, client.Password
	}
	for _, c := range []struct {
		conn     **messaging.Conn
		name     string
		opts     messaging.Options
		noBuffer bool
	}{{&p.conn, p.name, target, false}, {&p.syncConn, p.name + "/sync", target, true}, {&p.operator, p.name + "/operator", trusted, false}} {
		if c.conn == &p.operator && p.embedded == nil {
			continue
		}
		opts := c.opts
		opts.Name, opts.NoReconnectBuffer = c.name, c.noBuffer
		conn, err := messaging.Connect(ctx, opts)
		if err != nil {
			return fmt.Errorf("%w (nats.url = %q)", err, config.RedactURL(p.cfg.NATS.URL))
		}
		*c.conn = conn
		p.onStop("drain the connection "+c.name, 10*time.Second, conn.Drain)
	}
	if err := p.conn.WaitJetStream(ctx); err != nil {
		return err
	}
	p.audit = newAuditBacklog(auditlog.New(p.conn.JetStream(), p.size).Append, p.log)
	p.warnOfWideUser(ctx)
	return nil
}

// checkRestored refuses to serve what a restore has not finished.
func (p *process) checkRestored(ctx context.Context) error {
	var half error
	err := p.persist(ctx, "the state cannot be looked at yet", func(ctx context.Context) error {
		err := operator.CheckRestored(ctx, p.conn)
		if errors.Is(err, operator.ErrHalfRestored) {
			half, err = err, nil
		}
		return err
	})
	return errors.Join(err, half)
}

// natsTarget says where NATS is: in this process, at the URL, or where another process of this node
// has left it.
func (p *process) natsTarget(ctx context.Context) (messaging.Options, error) {
	if p.cfg.NATS.URL != "" {
		return operator.ExternalNATS(p.cfg)
	}
	if p.embedded != nil {
		client := p.embedded.Client(p.clientRoles()...)
		return messaging.Options{InProcess: p.embedded, User: client.User, Password: client.Password}, nil
	}
	for said := false; ; said = true {
		client, err := node.ReadClient(p.cfg.Node.DataDir, p.clientRoles()[0])
		if err == nil {
			return messaging.Options{URL: client.URL, User: client.User, Password: client.Password}, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return messaging.Options{}, err // waiting does not repair a file
		}
		if !said {
			p.log.Warn("waiting for this node's NATS server, which spinifex daemon runs; set nats.url to use another", "error", err)
		}
		select {
		case <-ctx.Done():
			return messaging.Options{}, fmt.Errorf("%w; last fault: %w", context.Cause(ctx), err)
		case <-time.After(time.Second):
		}
	}
}

// removeObsolete is for the daemon: it builds the leases that earlier releases had there.
func (p *process) removeObsolete(ctx context.Context) error {
	if !p.runs(node.RoleDaemon) {
		return nil
	}
	reappeared, err := p.tel.Meter("runtime/daemon").Int64Counter("spinifex.obsolete_buckets.reappeared")
	if err != nil {
		return err
	}
	for _, bucket := range obsoleteBuckets { // an increase from nothing to one is no increase to Prometheus
		reappeared.Add(ctx, 0, metric.WithAttributes(attribute.String("bucket", bucket)))
	}
	p.obsolete = &obsoleteRemover{
		store: natsBuckets{p.conn}, log: p.log,
		reappeared: func(bucket string) {
			reappeared.Add(context.Background(), 1, metric.WithAttributes(attribute.String("bucket", bucket)))
		},
	}
	return p.obsolete.removeAtStart(ctx)
}

// buildLocks makes the one handle of the sync bucket and all leases of the process, and opens the
// bucket if there are any: a cluster whose size nobody declared is a fault here, not later.
func (p *process) buildLocks(ctx context.Context) error {
	rec, err := telemetry.NewLeaseRecorder(p.tel.Meter("foundation/state/kvsync"), p.tel.Tracer("foundation/state/kvsync"), p.log)
	if err != nil {
		return err
	}
	opts := []kvstore.Option{
		kvstore.WithSize(p.size), kvstore.WithIdentity(p.data), kvstore.WithRecorder(rec), kvstore.WithLogger(p.log),
	}
	if p.embedded != nil {
		opts = append(opts, kvstore.WithSyncAlways())
	}
	if !p.runs(node.RoleDaemon) {
		opts = append(opts, kvstore.WithoutNotices())
	}
	p.sync = kvstore.OpenSyncBucket(p.syncConn.JetStream(), opts...)
	p.locks = newDaemonLocks(p.sync, p.cfg.Node.Name, p.opts.Roles, p.cfg.Locks.TTL)
	for _, lease := range p.locks.leases {
		rec.Begin(lease.Key())
	}
	p.leaders = operator.NewLeaderWatch(p.sync, p.locks.leases)
	if err := p.leaders.Measure(p.tel.Meter("runtime/daemon")); err != nil {
		return err
	}
	if len(p.locks.leases) == 0 {
		return nil
	}
	err = p.retry(ctx, "the sync bucket cannot be opened yet", func(ctx context.Context) error {
		err := p.checkLost(ctx)
		if err == nil {
			_, err = p.sync.KV(ctx)
		}
		if errors.Is(err, kvsync.ErrStoreRegressed) {
			return fmt.Errorf("%w: %w", kvsync.ErrUnavailable, err) // a rebuild needs this node's NATS server
		}
		return err
	})
	if errors.Is(err, clustersize.ErrUndeclared) {
		return fmt.Errorf("nats.servers is not set, the number of servers of the NATS cluster at nats.url: %w", err)
	}
	if err != nil {
		return err
	}
	p.onStop("release the leases", 10*time.Second, func(ctx context.Context) error {
		if p.stuck {
			return fmt.Errorf("%w: loops have not stopped, the leases lapse by themselves", errNotDone)
		}
		p.locks.release(ctx, p.log)
		return nil
	})
	return nil
}
