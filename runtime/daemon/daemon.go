package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/mulgadc/spinifex/domains/ceph"
	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/rafttimers"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/compat"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/telemetry"
	awsingress "github.com/mulgadc/spinifex/ingress/aws"
	"github.com/mulgadc/spinifex/runtime/audit"
	"github.com/mulgadc/spinifex/runtime/clocks"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/drain"
	"github.com/mulgadc/spinifex/runtime/lockadmin"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/pause"
	"github.com/mulgadc/spinifex/runtime/roles/awsgw"
)

// Options configure a process.
type Options struct {
	// Config must be complete and validated.
	Config *config.Config
	// Roles are the roles to run. RoleNATS runs the embedded server unless Config.NATS.URL is set.
	Roles   []node.Role
	Version string
	Log     *slog.Logger
	// Ready, if set, is called when the process is ready.
	Ready func(Info)
	// CAChanged, if set, is called after a rotation has changed the CA file of Info.Client.
	CAChanged func(Info)
	// NotifySocket, if set, is the service manager's socket for sd_notify(3) messages.
	NotifySocket string
	// InterceptGateway, if set, may change the options of the gateway's pipeline. Tests observe authorization with it.
	InterceptGateway func(*awsingress.Options)
	// DevPort is the endpoint of a throwaway cloud, and otherwise nil.
	DevPort *awsgw.DevPort
	// MayServe, if set, delays the loops and endpoints until it is closed.
	MayServe <-chan struct{}
	// Empty says that a throwaway cloud starts without any resources of its users.
	Empty bool
}

// Info says how to use a process that is ready.
type Info struct {
	// Client holds the settings for AWS clients. It is zero in a process without a gateway.
	Client awsgw.ClientConfig
}

// process holds what the start steps create. Only the goroutine of Run sets its fields.
type process struct {
	opts  Options
	cfg   *config.Config
	log   *slog.Logger
	name  string           // "<node>/<role>"
	clock func() time.Time // the time reported in the cluster status

	data          *node.DataDir
	tel           *telemetry.Telemetry
	loopRec       *telemetry.LoopRecorder
	readiness     telemetry.Readiness
	notifier      node.Notifier
	member        membership
	clusterEvents *audit.ClusterEvents
	audit         *audit.Backlog
	auditGaps     *audit.GapDetector // set if writesAudit

	embedded *node.NATSServer // nil in a process without the NATS server
	newStore bool             // the embedded server of a single node has started without any state
	size     clustersize.Size
	conn     *messaging.Conn // for everything but the sync bucket
	syncConn *messaging.Conn
	// adminConn may also change and delete the stream of the sync bucket. It is set only if embedded is.
	adminConn *messaging.Conn
	here      messaging.Here // lets the gateway call a daemon in the same process directly
	// renewer is set in a process that connects with nats.certificate.
	renewer *cluster.Renewer

	cloudTime *cloudtime.Clock
	clocks    *clocks.Monitor // keeps cloudTime set

	obsolete  *obsoleteRemover
	sync      *kvstore.Bucket
	buckets   map[string]*kvstore.Bucket // record buckets by name, protected by bucketsMu
	bucketsMu sync.Mutex
	locks     *daemonLocks
	leaders   *lockadmin.LeaderWatch
	drain     *drain.Watch
	pause     *pause.Gate
	deferral  *deferral // nil except in a throwaway cloud
	formats   *formats.Gate
	compat    *compat.Gate // nil in vpcd and the DNS server
	keys      keyFollower

	network       *hostNetwork   // set in a process with vpcd
	ceph          *ceph.Children // set in a daemon
	domains       *domains
	disks         *disks
	slowDisk      atomic.Bool // compared with the other nodes' disks
	objects       blobStore
	administrator iam.Administrator // the first user; set in a process with a gateway

	info       Info
	loopsStuck bool   // a loop did not stop in time
	stopSteps  []step // run in reverse order

	unregistered bool // the process could not register the node's name

	endHaltAnnouncement context.CancelFunc // set while the process stops because its host shuts down
}

// Run starts the process, waits until ctx is done, and stops it. A failed start is undone. Run returns nil after a
// clean stop, even if ctx interrupted the start. When the node's cluster forms, the process restarts automatically.
func Run(ctx context.Context, opts Options) error {
	for {
		restart, err := runOnce(ctx, opts)
		if !restart || err != nil {
			return err
		}
	}
}

func newProcess(opts Options, cancel context.CancelCauseFunc) *process {
	return &process{
		opts:          opts,
		cfg:           opts.Config,
		log:           opts.Log,
		name:          processName(opts.Config.Node.Name, opts.Roles),
		clock:         time.Now,
		deferral:      newDeferral(opts),
		buckets:       map[string]*kvstore.Bucket{},
		member:        membership{restart: make(chan struct{}, 1), stopProcess: cancel},
		clusterEvents: audit.NewClusterEvents(),
		notifier:      node.Notifier{Socket: opts.NotifySocket, Log: opts.Log},
	}
}

func runOnce(ctx context.Context, opts Options) (restart bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	p := newProcess(opts, cancel)
	err = p.start(ctx)
	if err == nil {
		p.readiness.SetReady()
		p.log.Info("ready", "process", p.name, "endpoint", p.info.Client.Endpoint)
		if opts.Ready != nil {
			opts.Ready(p.info)
		}
		p.notifier.Send("READY=1\nSTATUS=ready")
		select {
		case <-ctx.Done():
		case <-p.member.restart:
			restart = true
		}
	}
	p.readiness.SetStep("stopping")
	if ctx.Err() != nil {
		p.notifier.Send("STOPPING=1\nSTATUS=stopping")
		if errors.Is(context.Cause(ctx), cluster.ErrLeft) {
			p.log.Warn("this node has left its cluster; stopping")
		}
		p.log.Info("stopping", "cause", context.Cause(ctx))
		err = nil
	}
	err = errors.Join(err, p.stop(context.WithoutCancel(ctx)))
	return restart && ctx.Err() == nil, err
}

// start runs the start sequence. Guests that already run on this host are served before NATS starts, because NATS may
// have to wait for other nodes.
func (p *process) start(ctx context.Context) error {
	steps := []step{
		{"lock the data directory", 10 * time.Second, p.lockDataDir},
		{"unlock the sealing key", noTimeout, p.unlockKeys},
		{"start telemetry", 10 * time.Second, p.startTelemetry},
		{"check for an interrupted recovery", 10 * time.Second, p.checkRecovery},
		{"serve this host's guests", time.Minute, p.startNetwork},
		{"start Ceph", 10 * time.Second, p.startCeph},
		{"find the cluster", noTimeout, p.findCluster},
		{"verify the store", noTimeout, p.verifyStore},
		{"start NATS", time.Minute, p.startNATS},
		{"connect to NATS", noTimeout, p.connect},
		{"start comparing the clocks", time.Second, p.startClocks},
		{"prepare for the host's shutdown", time.Second, p.prepareHostShutdown},
		{"check for an interrupted restore", noTimeout, p.checkRestored},
		{"form the cluster", noTimeout, p.formCluster},
		{"remove obsolete buckets", noTimeout, p.removeObsolete},
		{"build the leases", 5 * time.Minute, p.buildLocks},
		{"check the node's former name", noTimeout, p.reportRename},
		{"claim the node's name", noTimeout, p.claimName},
		{"record the previous release", noTimeout, p.loadOrigin},
		{"load the storage formats", noTimeout, p.loadFormats},
		{"catch up with key rotations", noTimeout, p.catchUpKeys},
		{"check for a paused restore", noTimeout, p.loadPause},
		{"construct the domains", time.Minute, p.constructDomains},
		{"start the object store", time.Minute, p.startBlobs},
		{"wait for the cloud's time", time.Minute, p.waitClocks},
		{"wait for the turn to serve", noTimeout, p.waitTurn},
		{"start loops and endpoints", time.Minute, p.startServing},
		{"wait for the first elections", time.Minute, p.waitElections},
		{"wait for the cloud's defaults", time.Minute, p.waitDefaults},
		{"wait for the copies of the state", time.Minute, p.waitCopies},
	}
	for _, s := range steps {
		if err := p.runStartStep(ctx, s); err != nil {
			return fmt.Errorf("start: %s: %w", s.name, err)
		}
	}
	return nil
}

// processName returns the name of a process, which is its daemon's if it runs several roles.
func processName(nodeName string, roles []node.Role) string {
	if slices.Contains(roles, node.RoleDaemon) || len(roles) == 0 {
		return holderName(nodeName, node.RoleDaemon)
	}
	return holderName(nodeName, roles[len(roles)-1])
}

func (p *process) runs(role node.Role) bool { return slices.Contains(p.opts.Roles, role) }

func (p *process) lockDataDir(context.Context) error {
	roles := p.opts.Roles
	if p.cfg.NATS.URL != "" {
		roles = p.clientRoles()
	}
	open := node.OpenDataDir
	if p.cfg.IsDev() {
		open = node.OpenThrowaway
	}
	data, err := open(p.cfg.Node.DataDir, slices.Clone(roles)...)
	if err != nil {
		return fmt.Errorf("node.data_dir = %q: %w", p.cfg.Node.DataDir, err)
	}
	p.data = data
	p.onStop("unlock the data directory", 10*time.Second, func(context.Context) error { return data.Close() })
	p.log.Info("node", "node", p.cfg.Node.Name, "node_id", data.NodeID(), "incarnation", data.Incarnation(),
		"data_dir", p.cfg.Node.DataDir, "version", p.opts.Version)
	return nil
}

func (p *process) startTelemetry(ctx context.Context) error {
	var err error
	p.tel, err = telemetry.New(telemetry.Options{
		Service:  string(p.opts.Roles[len(p.opts.Roles)-1]),
		Version:  p.opts.Version,
		Node:     p.cfg.Node.Name,
		OTLP:     p.cfg.Telemetry.OTLP,
		Profiler: p.cfg.Telemetry.Profiler,
	})
	if err != nil {
		return err
	}
	p.onStop("stop metrics", 5*time.Second, p.tel.Shutdown)
	p.loopRec, err = telemetry.NewLoopRecorder(p.tel.Meter("runtime/daemon"))
	if err != nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", p.cfg.Telemetry.Listen)
	if errors.Is(err, syscall.EADDRINUSE) { // the first port that a second cloud on this host runs into
		return fmt.Errorf("telemetry.listen = %q: %w; stop the other cloud or program, or change this setting",
			p.cfg.Telemetry.Listen, err)
	}
	if err != nil {
		return fmt.Errorf("telemetry.listen = %q: %w", p.cfg.Telemetry.Listen, err)
	}
	server := telemetry.NewServer(listener, p.tel, &p.readiness, p.log)
	p.newGroup(ctx, "stop the telemetry endpoint", 5*time.Second).run("telemetry", server.Run)
	p.log.Info("telemetry endpoint listening", "addr", server.Addr())
	return nil
}

// buildLocks creates the only handle of the sync bucket and all leases of the process. If there are leases it opens
// the bucket, so that a NATS cluster of undeclared size fails the start instead of a later election.
func (p *process) buildLocks(ctx context.Context) error {
	const scope = "foundation/state/kvsync"
	recorder, err := telemetry.NewLeaseRecorder(p.tel.Meter(scope), p.tel.Tracer(scope), p.log)
	if err != nil {
		return err
	}
	opts := []kvstore.Option{
		kvstore.WithSize(p.size),
		kvstore.WithIdentity(p.data),
		kvstore.WithRecorder(recorder),
		kvstore.WithLogger(p.log),
	}
	if p.embedded != nil {
		opts = append(opts, kvstore.WithSyncAlways())
	}
	if !p.runs(node.RoleDaemon) {
		opts = append(opts, kvstore.WithoutNotices())
	}
	if p.hasRestrictedRights() {
		opts = append(opts, kvstore.WithoutCreate())
	}
	p.sync = kvstore.OpenSyncBucket(p.syncConn.JetStream(), opts...)
	p.locks = newDaemonLocks(p.sync, p.cfg.Node.Name, p.opts.Roles, newLeaseTTLs(p.cfg, rafttimers.Current()))
	for _, lease := range p.locks.leases {
		recorder.Begin(lease.Key())
	}
	p.leaders = lockadmin.NewLeaderWatch(p.sync, p.locks.leases)
	if err := p.leaders.Measure(p.tel.Meter("runtime/daemon")); err != nil {
		return err
	}
	if len(p.locks.leases) == 0 {
		return nil
	}
	err = p.retry(ctx, "cannot open the sync bucket yet", p.openSyncBucket)
	if errors.Is(err, clustersize.ErrUndeclared) {
		return fmt.Errorf("set nats.servers to the number of servers in the NATS cluster at nats.url: %w", err)
	}
	if err != nil {
		return err
	}
	p.onStop("release the leases", 10*time.Second, func(ctx context.Context) error {
		if p.loopsStuck {
			return fmt.Errorf("%w: some loops are still running, so the leases are left to expire", errStepTimeout)
		}
		p.locks.release(ctx, p.log)
		return nil
	})
	return nil
}

func (p *process) openSyncBucket(ctx context.Context) error {
	err := p.checkLost(ctx)
	if err == nil {
		_, err = p.sync.KV(ctx)
	}
	if errors.Is(err, kvsync.ErrStoreRegressed) {
		// Keep waiting instead of exiting: the operator's rebuild needs this node's NATS server.
		return fmt.Errorf("%w: %w", kvsync.ErrUnavailable, err)
	}
	return err
}
