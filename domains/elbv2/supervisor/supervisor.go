package supervisor

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/elbv2/auth"
	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	"github.com/mulgadc/spinifex/domains/machines/appliance/guest"
)

const (
	configFile = "config.json"
	healthFile = "health.json"
	// firstCheckWait is how long a change waits for the first checks of its new targets, so that a rule does not lead to
	// a group before that can serve.
	firstCheckWait = time.Second
)

// Supervisor runs one appliance.
type Supervisor struct {
	dir     string
	log     *slog.Logger
	checks  *checks
	outages *outages
	logs    *logs
	updates chan update
	fence   guest.Fence
	auth    *auth.Handler
	// authSocket is abstract, because HAProxy's workers run as a user that cannot enter dir.
	authSocket string
	functions  *functions

	// inForce is config for other goroutines.
	inForce atomic.Pointer[dataplane.Config]

	// Only the goroutine of keep uses these.
	proxy   *haproxy
	ruleSet string
	config  *dataplane.Config // in force
	digest  string
	fault   string

	mu      sync.Mutex // guards what follows
	report  dataplane.Report
	changed chan struct{} // closed when report.Sequence rises
}

// update is a configuration from the control plane. done is closed once it has been applied or rejected.
type update struct {
	encoded []byte
	done    chan struct{}
}

// New makes a Supervisor that keeps its state in dir.
func New(dir string, log *slog.Logger) *Supervisor {
	logs := newLogs(dir, log)
	checks := newChecks()
	checks.record = logs.addHealthCheck
	// The logs have a configuration from just before HAProxy does, and from before its first health check.
	functions := newFunctions(logs.config.Load)
	checks.functionSocket = functions.socket
	return &Supervisor{
		functions: functions,
		dir:       dir, log: log, checks: checks, logs: logs, updates: make(chan update), changed: make(chan struct{}),
		outages: newOutages(log), auth: auth.NewHandler(log), authSocket: "elbv2-auth-" + rand.Text(),
		proxy: &haproxy{dir: filepath.Join(dir, "haproxy"), log: log, output: logs.read, earlier: map[string]int64{}},
	}
}

// TuneNetwork prepares the network namespace of an appliance, and must not be called elsewhere. A connection that is
// closed with FIN holds its port for a minute, so a busy balancer would run out of ports without their reuse.
func (s *Supervisor) TuneNetwork() {
	if err := os.WriteFile("/proc/sys/net/ipv4/tcp_tw_reuse", []byte("1"), 0); err != nil {
		s.log.Warn("cannot enable the reuse of ports in TIME-WAIT", "error", err)
	}
}

// Run serves until ctx ends or HAProxy fails.
func (s *Supervisor) Run(ctx context.Context) error {
	err := errors.Join(os.RemoveAll(s.proxy.dir), os.MkdirAll(s.proxy.dir, 0o700), s.logs.createDirs())
	if err != nil {
		return err
	}
	authListener, err := listenAbstract(s.authSocket)
	if err != nil {
		return err
	}
	functionListener, err := listenAbstract(s.functions.socket)
	if err != nil {
		return errors.Join(err, authListener.Close())
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return guest.Serve(ctx, functionListener, s.functions) })
	group.Go(func() error { return guest.Serve(ctx, authListener, s.auth) })
	defer s.checks.running.Wait()
	defer s.proxy.stop()
	if err := s.restore(ctx); err != nil {
		s.log.Warn("cannot restore the last configuration", "error", err)
	}
	group.Go(func() error { return s.keep(ctx) })
	group.Go(func() error { return s.serve(ctx) })
	group.Go(func() error {
		s.outages.run(ctx, s.inForce.Load)
		return nil
	})
	return group.Wait()
}

func (s *Supervisor) restore(ctx context.Context) error {
	encoded, err := os.ReadFile(filepath.Join(s.dir, configFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if health, err := os.ReadFile(filepath.Join(s.dir, healthFile)); err == nil {
		s.checks.restore(health)
	}
	s.configure(ctx, encoded)
	return s.converge(ctx)
}

// keep makes every change to the engines.
func (s *Supervisor) keep(ctx context.Context) error {
	tick := time.NewTicker(dataplane.Heartbeat)
	defer tick.Stop()
	for {
		var err error
		select {
		case <-ctx.Done():
			return nil
		case <-s.proxy.master.Done():
			return errors.New("haproxy has exited")
		case u := <-s.updates:
			s.configure(ctx, u.encoded)
			err = s.converge(ctx)
			close(u.done)
		case <-s.checks.changed:
			err = s.converge(ctx)
		case <-s.outages.changed:
			err = s.converge(ctx)
		case <-tick.C:
			err = s.measure(ctx)
		}
		if err != nil && ctx.Err() == nil {
			return err
		}
	}
}

// configure puts a configuration in force. If the engines refuse it, the earlier one stays.
func (s *Supervisor) configure(ctx context.Context, encoded []byte) {
	s.digest, s.fault = dataplane.Digest(encoded), ""
	next := &dataplane.Config{}
	err := json.Unmarshal(encoded, next)
	if err == nil {
		err = s.auth.Configure(s.config, next) // workers with either configuration run during a reload
	}
	if err == nil {
		s.logs.config.Store(next)
		s.checks.add(ctx, next)
		err = s.apply(ctx, next, s.checks.health())
	}
	if err == nil {
		s.config = next
		s.inForce.Store(next)
		err = writeFile(filepath.Join(s.dir, configFile), encoded)
	}
	if err != nil {
		s.fault = err.Error()
		s.log.Error("configuration rejected", "error", err)
	}
	if s.config != nil {
		s.checks.keepOnly(s.config)
		s.logs.config.Store(s.config)
		_ = s.auth.Configure(s.config) // it has accepted this configuration before
	}
}

// converge gives the engines the targets' health and only then reports it: a target that is reported healthy is served.
func (s *Supervisor) converge(ctx context.Context) error {
	health := s.checks.health()
	if s.config != nil {
		if err := s.apply(ctx, s.config, health); err != nil {
			return err
		}
	}
	encoded, err := json.Marshal(health)
	if err == nil {
		err = writeFile(filepath.Join(s.dir, healthFile), encoded)
	}
	if err != nil {
		s.log.Warn("cannot save target health", "error", err)
	}
	s.logs.rotateIfDue()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.report.Config, s.report.Fault, s.report.Health = s.digest, s.fault, health
	s.report.Serving = s.config != nil
	s.report.Sequence++
	close(s.changed)
	s.changed = make(chan struct{})
	return nil
}

func (s *Supervisor) apply(ctx context.Context, c *dataplane.Config, health dataplane.Health) error {
	want := dataplane.Render(c, health, dataplane.Environment{
		Dir: s.proxy.dir, Root: os.Geteuid() == 0, Connections: maxConnections(c), AuthSocket: s.authSocket,
		FunctionSocket: s.functions.socket, Outages: s.outages.current(),
	})
	if want.Nftables != s.ruleSet {
		if err := loadRuleSet(ctx, want.Nftables); err != nil {
			return err
		}
		s.ruleSet = want.Nftables
	}
	if c.Network {
		if err := endFlows(want.Datagrams); err != nil {
			s.log.Warn("cannot terminate flows of removed targets", "error", err)
		}
	}
	s.proxy.gentle = !c.Network // a network load balancer passes its clients' resets on
	return s.proxy.apply(ctx, want)
}

// measure also finds a worker that hangs.
func (s *Supervisor) measure(ctx context.Context) error {
	s.logs.rotateIfDue()
	counters, err := s.proxy.counters(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.report.Counters = counters
	return err
}

func listenAbstract(name string) (net.Listener, error) {
	return net.Listen("unix", abstractAddress(name))
}

// abstractAddress returns HAProxy's address "abns@name", which is padded with zeros to the longest path.
func abstractAddress(name string) string {
	const length = 107
	return "@" + name + strings.Repeat("\x00", length-len(name))
}

// writeFile replaces a file at once. It does not sync: the control plane sends again what a power cut loses.
func writeFile(path string, content []byte) error {
	if err := os.WriteFile(path+".new", content, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}
