package daemon

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/otel/metric"

	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/events"
	"github.com/mulgadc/spinifex/foundation/lifecycle/cadence"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/foundation/metrics"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/runtime/clocks"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

const (
	// expireInterval is how often the streams with an age limit are checked, and expireTimeout bounds one check.
	expireInterval = time.Minute
	expireTimeout  = 30 * time.Second
)

// startClocks starts comparing this process's clock with the other nodes'. It runs early, because they may need this
// node's clock to start.
func (p *process) startClocks(ctx context.Context) error {
	topology := clocks.Unknown
	switch {
	case p.member.state.Clustered():
		topology = clocks.Clustered
	case p.embedded != nil:
		topology = clocks.Standalone
	}
	var checkpointFile string
	if expiresData := p.runs(node.RoleDaemon) || p.runs(node.RoleAWSGW); expiresData && topology != clocks.Clustered {
		_, role, _ := strings.Cut(p.name, "/")
		checkpointFile = p.data.Path("roles", role, "clock")
	}
	p.cloudTime = cloudtime.New()
	p.clocks = clocks.NewMonitor(clocks.Options{
		Clock:          p.cloudTime,
		RPC:            rpc.Endpoint{Conn: p.conn, Node: p.cfg.Node.Name, Log: p.log, Daemon: p.runs(node.RoleDaemon)},
		Topology:       topology,
		StatusSubject:  survey.ClusterSubject,
		CheckpointFile: checkpointFile,
		Synchronized:   clocks.KernelSynchronized,
		Log:            p.log,
	})
	g := p.newGroup(ctx, "stop comparing the clocks", 5*time.Second)
	g.run("clock", p.clocks.Run)
	if checkpointFile != "" {
		g.run("clock checkpoints", p.clocks.SaveCheckpoints)
	}
	if p.runs(node.RoleDaemon) {
		g.run("clock reports", p.clocks.Serve)
	}
	if p.embedded != nil && topology == clocks.Clustered {
		g.run("stream leadership", p.yieldStreams)
	}
	_, err := p.tel.Meter("runtime/daemon").Int64ObservableGauge("spinifex.clock.wrong",
		metric.WithDescription("1 while the process's clock is too far from the cloud's time"),
		metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
			var wrong int64
			if p.clockFault() != "" {
				wrong = 1
			}
			o.Observe(wrong)
			return nil
		}))
	return err
}

// waitClocks waits for the first comparison, without which the process would reject its first calls.
func (p *process) waitClocks(ctx context.Context) error {
	return p.settle(ctx, "the cloud's time is not known yet", func(context.Context) error {
		if _, known := p.cloudTime.Offset(); !known {
			return cloudtime.ErrUnknown
		}
		return nil
	})
}

// clockFault says why the process's clock keeps it from holding leases. It is empty if the clock is right.
func (p *process) clockFault() string {
	if err := p.cloudTime.Check(cloudtime.Tolerance); err != nil {
		return err.Error()
	}
	return ""
}

// refusesWork reports whether NAT gateways and invocations belong on other nodes. Their calls of the APIs go to this
// node's gateway, which rejects them while the clock is far off.
func (p *process) refusesWork() bool {
	offset, _ := p.cloudTime.Offset()
	return p.drain.IsDrained() || offset.Abs() > cloudtime.RequestTolerance
}

// expireStreams drops old messages from the audit log and the streams of events and metrics, until ctx ends. Until
// the format is enabled, the streams keep their own age limits. Only the daemon that retires markers does this work,
// because concurrent updates of a stream overwrite each other.
func (p *process) expireStreams(ctx context.Context) error {
	streams := []func(context.Context, func(context.Context) bool) error{
		p.auditLog().Expire,
		p.streamLog(events.StreamConfig()).Expire,
		p.streamLog(metrics.StreamConfig()).Expire,
	}
	for {
		if !p.formats.Enabled(formats.StreamExpiry) || !p.locks.markers.Held() {
			if err := retry.Sleep(ctx, cadence.Wait(time.Second)); err != nil {
				return err
			}
			continue
		}
		var errs []error
		for _, expire := range streams {
			p.disks.reconfiguring.Lock()
			attempt, cancel := context.WithTimeout(ctx, expireTimeout)
			errs = append(errs, expire(attempt, p.allClocksRight))
			p.disks.reconfiguring.Unlock()
			cancel()
		}
		if err := errors.Join(errs...); err != nil && ctx.Err() == nil {
			p.log.Info("cannot expire old messages of streams; will retry", "error", err)
		}
		if err := retry.Sleep(ctx, cadence.Wait(expireInterval)); err != nil {
			return err
		}
	}
}

// allClocksRight reports whether every member of the cluster has just shown a clock that is right.
func (p *process) allClocksRight(ctx context.Context) bool {
	members := 1
	if p.member.state.Clustered() {
		state, err := cluster.ReadState(p.cfg.Node.DataDir) // read again, because nodes join and leave
		if err != nil || state == nil {
			return false
		}
		members = len(state.Members)
	}
	err := p.clocks.Confirm(ctx, members)
	if err != nil {
		p.log.Debug("old messages of streams are kept", "reason", err)
	}
	return err == nil
}

// guardCollectors makes the collectors fail while a clock is wrong. That includes the clocks of other nodes, because
// the age of a blob comes from the node that stores it.
func (p *process) guardCollectors(collectors []machinesapi.Collector) []machinesapi.Collector {
	guarded := slices.Clone(collectors)
	for i, c := range collectors {
		guarded[i].Find = func(ctx context.Context) ([]machinesapi.Garbage, error) {
			if err := p.clocks.Check(); err != nil {
				return nil, err
			}
			found, err := c.Find(ctx)
			if fault := p.clocks.Check(); fault != nil { // the clock was stepped meanwhile
				return nil, fault
			}
			return found, err
		}
	}
	return guarded
}

// correctedLogs dates the events that a node collects by the cloud's time. A log group's retention would otherwise
// drop the events of a node whose clock is behind.
type correctedLogs struct {
	logsapi.Writer
	clock *cloudtime.Clock
}

// Write implements logsapi.Writer.
func (w correctedLogs) Write(ctx context.Context, batch logsapi.Batch) error {
	if w.clock.Check(cloudtime.Tolerance) != nil {
		batch.Events = slices.Clone(batch.Events)
		for i, e := range batch.Events {
			batch.Events[i].Time = w.clock.Correct(time.UnixMilli(e.Time)).UnixMilli()
		}
	}
	return w.Writer.Write(ctx, batch)
}
