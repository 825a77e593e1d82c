package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/runtime/storecheck"
)

// MaxPayload is the largest message that the embedded server carries, in bytes.
const MaxPayload = 8 << 20

// A client process that hangs is dropped after pingInterval * maxPings, and with it its place among
// those who serve calls.
const (
	pingInterval = 5 * time.Second
	maxPings     = 2
)

// routeTLSTimeout bounds the handshake between two servers, also on a busy machine.
const routeTLSTimeout = 5 * time.Second

// routeReports is how often it is told that a server which is down cannot be reached, in tries of about a second each.
const routeReports = 30

// noPort is the port of a server that only its own process uses.
const noPort = -2

// lameDuck is how long the clients of a clustered server that stops have for going elsewhere.
const lameDuck = 2 * time.Second

// readyPoll is how often a server that starts is asked whether it is ready.
const readyPoll = 20 * time.Millisecond

// NATSOptions say how the embedded server runs.
type NATSOptions struct {
	// Listen is host:port; port 0 takes any that is free.
	Listen string
	// Node is the node's name, and the server's unless it is one of a cluster.
	Node string
	// Data is the node's directory, with the lock of RoleNATS.
	Data *DataDir
	// Log gets what the server warns about.
	Log *slog.Logger
	// Rights are those of the roles that connect, from which node; nil trusts each.
	Rights func(node string, role Role) Rights
	// Refused is told, from the server's goroutines, what the server has refused to whom; nil is fine. It must not
	// block.
	Refused func(what string)
	// Cluster makes the server one of a cluster, with a store of its own; nil runs it alone.
	Cluster *ClusterOptions
	// Inspector is told about the server before it starts. It may be nil.
	Inspector *Inspector
}

// ClusterOptions say how a server finds the other ones of its cluster.
type ClusterOptions struct {
	// Name is that of the cluster, Server the server's in it. Nobody else may ever have had that one.
	Name, Server string
	// Listen is host:port for the other servers, Advertise the one under which they reach it.
	Listen, Advertise string
	// Routes are the addresses, host:port, of the servers, this one included.
	Routes []string
	// RoundTrip is how long a message to the farthest of them takes there and back; 0: measured.
	RoundTrip time.Duration
	// New is a cluster that forms: no server is of an earlier release.
	New bool
	// TLS is for connections with other servers in both directions, ClientTLS for clients.
	TLS, ClientTLS *tls.Config
	// Yield keeps a new server from standing in the first election at once. When all but one of a new cluster
	// yield, and that one starts last, it wins in less than a second; when several stand, each with a vote for
	// itself, the next try is a second later or more.
	Yield bool
	// Copies asks the other nodes about their copies of a stream that is damaged on this one.
	Copies func(ctx context.Context, stream string) storecheck.Copies
}

// NATSServer is a running embedded server. Every acknowledged write to it is on disk.
type NATSServer struct {
	opts  NATSOptions
	host  string
	guard *guard
	url   string // for other processes
	store storecheck.Store
	// scrubber is nil for a server that only its own process uses.
	scrubber *storecheck.Scrubber
	// unsynced is set by OpenUnsynced and in a throwaway cloud, the only exceptions to durable writes.
	unsynced bool

	mu   sync.Mutex
	srv  *server.Server // the running one, or the last
	port int            // fixed once the first server has one
	down bool           // srv is stopped and is to be replaced
	// restarted is when srv was last replaced. Only the goroutine that restarts it uses this.
	restarted time.Time
	// majorityHasSpace is false while unknown.
	majorityHasSpace atomic.Bool
	// stuck is what Stuck says. Protected by mu.
	stuck string
	// paused is set by PauseStore, and cleared by ResumeStore or a restart.
	paused atomic.Bool
	// needsRestart is set by PauseStore, and cleared only by a restart.
	needsRestart atomic.Bool
	// closing is held while the server or its JetStream shuts down, so that one shutdown waits for the other.
	closing sync.Mutex
	// damage is what Damage returns. Protected by mu.
	damage []storecheck.Report
	// opened is true from a successful start until the server has stopped.
	opened bool

	// fault and room are what look asks; see mendstore.go.
	fault   func() error
	room    func() error
	reserve *reserve
	probe   syncProbe
	// endWatch ends the watch over the store, and waits for it.
	endWatch func()
}

// StartNATS starts the server and returns when it accepts connections and JetStream runs, or ctx ends.
// A port that is taken is an error that names the setting, a stream that cannot be read one that names
// the stream. The server outlives ctx; end it with Stop.
func StartNATS(ctx context.Context, opts NATSOptions) (*NATSServer, error) {
	host, port, err := probeListen(ctx, opts.Listen)
	if err != nil {
		return nil, fmt.Errorf("nats.listen = %q: %w", opts.Listen, err)
	}
	if opts.Cluster != nil {
		if _, _, err := probeListen(ctx, opts.Cluster.Listen); err != nil {
			return nil, fmt.Errorf("nats.cluster = %q: %w", opts.Cluster.Listen, err)
		}
	}
	if ctx.Err() != nil {
		return nil, fmt.Errorf("embedded NATS server: %w", context.Cause(ctx))
	}
	n := &NATSServer{opts: opts, host: host, port: port, endWatch: func() {}}
	n.store = Store(opts.Data, opts.Cluster != nil)
	n.scrubber = storecheck.NewScrubber(n.store, n.recovering, opts.Log)
	if n.guard, err = newGuard(opts, n.running); err != nil {
		return nil, err
	}
	n.fault, n.room = n.writeFault, n.diskTakesWrites
	n.reserve = newReserve(opts.Data.Path(), opts.Log)
	n.reserve.off = opts.Data.Throwaway()
	n.unsynced = opts.Data.Throwaway()
	n.reserve.keep()
	n.opts.setTimers(ctx)
	n.reserve.makeRoom(forStart)
	if opts.Inspector != nil {
		opts.Inspector.server.Store(n)
	}
	if err := n.startInTurn(ctx); err != nil {
		n.Stop()
		return nil, fmt.Errorf("embedded NATS server on %s: %w", opts.Listen, n.explainFullDisk(err))
	}
	n.url = "nats://" + config.DialAddr(n.srv.Addr().String())
	if err := n.writeClients(); err != nil {
		n.Stop()
		return nil, err
	}
	n.beginWatch()
	return n, nil
}

// startInTurn starts the server; one that yields has been started before: only the very first start of a server
// stands for election without waiting.
func (n *NATSServer) startInTurn(ctx context.Context) error {
	if n.opts.Cluster != nil && n.opts.Cluster.Yield {
		if err := n.start(ctx); err != nil {
			return err
		}
		n.srv.Shutdown()
		n.srv.WaitForShutdown()
		awaitRelease(ctx, net.JoinHostPort(n.host, strconv.Itoa(n.port)), n.opts.Cluster.Listen)
	}
	return n.start(ctx)
}

// OpenAlone opens the store that the node's server had before it was one of a cluster, for this process only:
// the server listens nowhere. Its Client has no URL. A node that had none gets an empty one.
func OpenAlone(ctx context.Context, data *DataDir, log *slog.Logger) (*NATSServer, error) {
	store := Store(data, false)
	if err := store.CheckComplete(ctx); err != nil {
		return nil, err
	}
	return openQuiet(ctx, data, store, log)
}

// OpenUnsynced is OpenAlone for loading many records: nothing is durable until Sync.
func OpenUnsynced(ctx context.Context, data *DataDir, log *slog.Logger) (*NATSServer, error) {
	store := Store(data, false)
	if err := store.CheckComplete(ctx); err != nil {
		return nil, err
	}
	n := newQuiet(data, store, log)
	n.unsynced = true
	return n.open(ctx)
}

// Sync makes the writes to a server from OpenUnsynced durable. Call it before Stop, which would only log a failure that
// the kernel reports once.
func (n *NATSServer) Sync() error { return errors.Join(n.store.Sync(), n.writeFault()) }

// openQuiet opens a store for this process only.
func openQuiet(ctx context.Context, data *DataDir, store storecheck.Store, log *slog.Logger) (*NATSServer, error) {
	return newQuiet(data, store, log).open(ctx)
}

func newQuiet(data *DataDir, store storecheck.Store, log *slog.Logger) *NATSServer {
	opts := NATSOptions{Node: "alone", Data: data, Log: log}
	return &NATSServer{opts: opts, store: store, port: noPort, endWatch: func() {}}
}

func (n *NATSServer) open(ctx context.Context) (*NATSServer, error) {
	var err error
	if n.guard, err = newGuard(n.opts, n.running); err != nil {
		return nil, err
	}
	if err := n.start(ctx); err != nil {
		n.Stop()
		return nil, fmt.Errorf("open the store %s: %w", n.store.Dir, err)
	}
	return n, nil
}

// RemoveAlone deletes that store.
func RemoveAlone(data *DataDir) error { return os.RemoveAll(data.Path("nats", "jetstream")) }

// HasStandaloneStore reports whether the node may have state from running alone.
func HasStandaloneStore(data *DataDir) bool {
	_, err := os.Stat(data.Path("nats", "jetstream"))
	return !errors.Is(err, os.ErrNotExist)
}

// start makes a server and returns when it serves. It keeps the server also when that fails, for Stop.
func (n *NATSServer) start(ctx context.Context) error {
	if err := n.completeMetaWrites(); err != nil {
		return err
	}
	if err := n.store.MarkOpen(); err != nil {
		return err
	}
	opts := &server.Options{
		ServerName:                 n.opts.Node,
		Host:                       n.host,
		Port:                       n.port,
		CustomClientAuthentication: n.guard,
		MaxPayload:                 MaxPayload,
		JetStream:                  true,
		StoreDir:                   n.store.Dir,
		JetStreamMaxStore:          storeLimit,
		SyncAlways:                 !n.unsynced,
		PingInterval:               pingInterval,
		MaxPingsOut:                maxPings,
		NoSigs:                     true,
		DisableJetStreamBanner:     true,
		LameDuckDuration:           lameDuck,
		LameDuckGracePeriod:        lameDuck / 4,
		DontListen:                 n.port == noPort,
	}
	if err := n.opts.Cluster.apply(opts); err != nil {
		return err
	}
	srv, err := server.NewServer(opts)
	if err != nil {
		return err
	}
	n.mu.Lock()
	n.srv = srv
	n.mu.Unlock()
	catchups := &catchupWatcher{srv: srv}
	warned := func(text string) {
		n.noteWarning(text)
		catchups.noteWarning(text)
	}
	log := &serverLog{log: n.opts.Log.With("component", "nats"), refused: n.opts.Refused, warned: warned}
	srv.SetLoggerV2(log, false, false, false)
	srv.Start() // returns once all is started, or with a message to log.Fatalf
	for {
		if err := log.fatal(); err != nil {
			return err
		}
		if srv.ReadyForConnections(readyPoll) && srv.JetStreamEnabled() {
			break
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("not ready: %w", context.Cause(ctx))
		case <-time.After(readyPoll):
		}
	}
	log.setStarted()
	if addr, ok := srv.Addr().(*net.TCPAddr); ok {
		n.port = addr.Port
	}
	n.opened = true
	return n.lostStreams()
}

// apply adds the settings of a clustered server.
func (c *ClusterOptions) apply(opts *server.Options) error {
	if c == nil {
		return nil
	}
	host, text, err := net.SplitHostPort(c.Listen)
	if err != nil {
		return err
	}
	port, err := strconv.Atoi(text)
	if err != nil {
		return err
	}
	// Clients of this machine need no certificate, see guard.
	opts.TLSConfig, opts.AllowNonTLS, opts.TLSTimeout = c.ClientTLS, true, routeTLSTimeout.Seconds()
	opts.ReconnectErrorReports = routeReports
	opts.ServerName = c.Server
	opts.Cluster = server.ClusterOpts{
		Name: c.Name, Host: host, Port: port, Advertise: c.Advertise, TLSConfig: c.TLS, TLSTimeout: routeTLSTimeout.Seconds(),
		NoAdvertise: true, // a node's clients have no access to other nodes' servers
	}
	for _, addr := range c.Routes {
		opts.Routes = append(opts.Routes, &url.URL{Scheme: "nats-route", Host: addr})
	}
	return nil
}

// InProcessConn connects without a socket; it makes the server a provider for messaging.Connect.
func (n *NATSServer) InProcessConn() (net.Conn, error) {
	return n.running().InProcessConn()
}

// Client is how processes of this node reach the server as somebody with all of those roles.
func (n *NATSServer) Client(roles ...Role) Client {
	c := n.guard.client(roles...)
	c.URL = n.url
	return c
}

func (n *NATSServer) running() *server.Server {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.srv
}

// Stop gives leadership of streams to other servers, closes connections and stops. It returns when the
// store is closed. Stopping twice is fine.
func (n *NATSServer) Stop() {
	n.endWatch()
	n.shutdown()
}

// shutdown stops the server, and records the state of its files for the next verification.
func (n *NATSServer) shutdown() {
	n.closing.Lock()
	defer n.closing.Unlock()
	srv := n.running()
	if srv == nil {
		return
	}
	// After a failed write, the files may end in a part of a record.
	clean := n.opened && n.writeFault() == nil
	n.opened = false
	if n.opts.Cluster != nil && srv.JetStreamIsCurrent() {
		// Other servers lead within milliseconds; after a shutdown they would notice after a second or more. It ends with
		// a shutdown, once the clients that are left have been told to go elsewhere.
		srv.LameDuckShutdown()
	}
	srv.Shutdown()
	srv.WaitForShutdown()
	if !clean {
		return
	}
	if err := n.store.MarkClosed(); err != nil {
		n.opts.Log.Warn("cannot record the clean stop of the store; the next start treats it as a crash", "error", err)
	}
}
