package awsgw

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.opentelemetry.io/otel/metric"

	"github.com/mulgadc/spinifex/domains/iam/iamapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/aws/sigv4"
	"github.com/mulgadc/spinifex/foundation/aws/throttle"
	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/pki"
	"github.com/mulgadc/spinifex/foundation/seats"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/compat"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	awsingress "github.com/mulgadc/spinifex/ingress/aws"
)

// Bounds of the server.
const (
	headerTime     = 10 * time.Second // reading a request's header
	requestTime    = 60 * time.Second // reading a request to its end
	answerTime     = 2 * time.Minute  // from the header to the end of the answer; more than reading and a call take
	idleTime       = 2 * time.Minute
	maxHeaderBytes = 64 << 10
)

// How the public key is published.
const (
	publishTime  = 5 * time.Second // one attempt
	publishRetry = time.Second     // pause after one that failed
	publishAgain = time.Minute     // pause after one that succeeded
)

// DevPort is the endpoint of a throwaway cloud, which speaks plain HTTP on any address.
type DevPort struct {
	Listener net.Listener
	// Configure may wrap the handler and the hooks of the gateway's server.
	Configure func(*http.Server)
}

// Options make a Gateway.
type Options struct {
	// Node is the node's name, under which daemons know the gateway; required.
	Node string
	// Listen is the address, "host:port", from awsgw.listen; required. Port 0 takes a free one.
	Listen string
	// HTTPS is a second address, "host:port", that always speaks TLS; "" for none. The gateway runs without it if it
	// cannot be opened.
	HTTPS string
	// DevPort is nil in a real cloud.
	DevPort *DevPort
	// CA certifies the gateway to its clients where it speaks HTTPS: on every address but loopback. Required.
	CA *pki.CA
	// Names are the host names and addresses under which clients reach it, besides the address that they connect to.
	Names []string
	// Websites is the address at which only S3's websites are served, over HTTP; "" is none.
	Websites string
	// EndpointNames are what guests call VPC endpoints.
	EndpointNames []string
	// DataDir is the node's data directory, which has keys/gateway.ed25519; required.
	DataDir string
	// Region is the cloud's; required.
	Region string
	// Conn is the connection to NATS; required.
	Conn *messaging.Conn
	// Here is where the daemon of the same process is found; nil looks for daemons over NATS alone.
	Here *messaging.Here
	// Admit stands before the daemons and may refuse calls, such as (*quota.Service).Gate; nil refuses none.
	Admit func(awsingress.Dispatcher) awsingress.Dispatcher
	// Nodes is the bucket messaging.NodesBucket; required.
	Nodes *kvstore.Bucket
	// Lookup finds access keys, such as (*iam.Directory).SigningKey; required.
	Lookup func(ctx context.Context, accessKeyID, sessionToken string) (*sigv4.Credentials, error)
	// Authorize decides who may do what, such as (*iam.Directory).Authorize; required.
	Authorize awsingress.Authorizer
	// Suspended reports whether an account is suspended or deleted. It may be nil.
	Suspended func(account string) bool
	// Active reports whether an account exists and is not suspended. It may be nil.
	Active func(account string) bool
	// Organization identifies the cloud's organization. It may be nil.
	Organization iamapi.OrganizationSource
	// Compat has the behaviors of an earlier release that the cloud keeps. It may be nil.
	Compat *compat.Gate
	// Intercept may change the options of the pipeline. It may be nil.
	Intercept func(*awsingress.Options)
	// Sees says why the users and policies cannot be seen at present, nil that they can; nil is never.
	Sees func() error
	// Clock is that of awsingress.Options.
	Clock *cloudtime.Clock
	// Operations is the metadata of what is served, such as all.Operations(); required.
	Operations []aws.Operation
	// S3 is required where Operations has those of S3, with their handlers.
	S3 *awsingress.S3Options
	// Mounts are served beside the operations, and BodyLimits raise the body limit of services by signing name.
	Mounts     []hosted.Mount
	BodyLimits map[string]int64
	// Sites are served under their own host names.
	Sites awsingress.Sites
	// AuditData also keeps the events of calls that change objects.
	AuditData bool
	// Endpoint finds the VPC endpoint that a call has come through; nil serves none.
	Endpoint func(ctx context.Context, from awsingress.Origin) (*aws.Endpoint, error)
	// Audit keeps the events of mutating calls, such as (*auditlog.Log).Append; nil keeps none.
	Audit func(context.Context, auditlog.Event) error
	// Pace slows down floods of such events. It may be nil.
	Pace awsingress.Pace
	// Throttle limits how often accounts may call; the zero value does not.
	Throttle throttle.Options
	// MaxRequests is that of awsingress.Options.
	MaxRequests int
	// Connections is how many clients may be connected at once; the quietest makes room for one more.
	// The default follows from MaxRequests, and is at least 2048.
	Connections int
	// DrainTimeout is how long requests under way have when Run ends; default 20 s.
	DrainTimeout time.Duration
	// Meter makes the instruments; nil measures nothing.
	Meter metric.Meter
	// Log gets the access log and the rest; nil discards.
	Log *slog.Logger
}

func (o Options) withDefaults() (Options, error) {
	if o.Node == "" || o.DataDir == "" || o.Region == "" || o.Conn == nil || o.Nodes == nil || o.Lookup == nil || o.Authorize == nil || o.CA == nil {
		return o, errors.New("awsgw: Node, CA, DataDir, Region, Conn, Nodes, Lookup and Authorize are required")
	}
	if _, _, err := net.SplitHostPort(o.Listen); err != nil {
		return o, fmt.Errorf("awsgw.listen = %q: expected host:port: %w", o.Listen, err)
	}
	if o.Connections < 0 {
		return o, fmt.Errorf("awsgw: Connections %d must not be negative", o.Connections)
	}
	if o.Connections == 0 {
		o.Connections = awsingress.Connections(o.MaxRequests)
	}
	if o.DrainTimeout == 0 {
		o.DrainTimeout = 20 * time.Second
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return o, nil
}

// Gateway is the gateway of one node.
type Gateway struct {
	opts      Options
	public    ed25519.PublicKey
	handler   *awsingress.Pipeline
	room      *seats.Room
	published atomic.Bool

	mu       sync.Mutex
	listener net.Listener // open and not yet taken by Run
	addr     net.Addr     // of the last listener
	https    httpsPort
}

// New makes a Gateway. It reads or makes the gateway's key file and does no other I/O.
func New(opts Options) (*Gateway, error) {
	opts, err := opts.withDefaults()
	if err != nil {
		return nil, err
	}
	key, err := messaging.LoadOrCreateKey(filepath.Join(opts.DataDir, "keys", "gateway.ed25519"))
	if err != nil {
		return nil, fmt.Errorf("awsgw: %w", err)
	}
	signer, err := messaging.NewSigner(opts.Node, key)
	if err != nil {
		return nil, fmt.Errorf("awsgw: %w", err)
	}
	client, err := messaging.NewClient(opts.Conn.Raw(), signer, messaging.ClientOptions{Node: opts.Node, Here: opts.Here})
	if err != nil {
		return nil, fmt.Errorf("awsgw: %w", err)
	}
	dispatcher := awsingress.Dispatcher(localFirst{client})
	if opts.Admit != nil {
		dispatcher = opts.Admit(dispatcher)
	}
	verifier, err := sigv4.New(sigv4.Options{Lookup: opts.Lookup, Region: opts.Region})
	if err != nil {
		return nil, fmt.Errorf("awsgw: %w", err)
	}
	g := &Gateway{opts: opts, public: key.Public().(ed25519.PublicKey), room: seats.NewRoom(opts.Connections)}
	if err := g.observe(); err != nil {
		return nil, err
	}
	pipeline := awsingress.Options{
		Operations: opts.Operations, Verifier: verifier, Authorize: opts.Authorize, Dispatcher: dispatcher,
		Suspended: opts.Suspended, Active: opts.Active, Organization: opts.Organization,
		Region: opts.Region, Endpoint: opts.Endpoint, Throttle: opts.Throttle, Audit: opts.Audit,
		Meter: opts.Meter, Log: opts.Log,
		Mounts: opts.Mounts, BodyLimits: opts.BodyLimits, Lookup: opts.Lookup, MaxRequests: opts.MaxRequests,
		Sites: opts.Sites, S3: opts.S3, AuditData: opts.AuditData, Ready: func() error { return g.ready(client) },
		Clock: opts.Clock, Pace: opts.Pace, Compat: opts.Compat,
	}
	if opts.Intercept != nil {
		opts.Intercept(&pipeline)
	}
	g.handler, err = awsingress.New(pipeline)
	if err != nil {
		return nil, fmt.Errorf("awsgw: %w", err)
	}
	return g, nil
}

// Pipeline returns what answers the requests.
func (g *Gateway) Pipeline() *awsingress.Pipeline { return g.handler }

// observe counts the connections that made room, spinifex.awsgw.connections.evicted, and those that
// found none, spinifex.awsgw.connections.refused.
func (g *Gateway) observe() error {
	if g.opts.Meter == nil {
		return nil
	}
	evicted, err1 := g.opts.Meter.Int64ObservableCounter("spinifex.awsgw.connections.evicted",
		metric.WithDescription("Connections closed because too many were open and they were the least active"))
	refused, err2 := g.opts.Meter.Int64ObservableCounter("spinifex.awsgw.connections.refused",
		metric.WithDescription("Connections rejected because all others had calls in progress"))
	if err := errors.Join(err1, err2); err != nil {
		return fmt.Errorf("awsgw: %w", err)
	}
	_, err := g.opts.Meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		out, none := g.room.Counts()
		o.ObserveInt64(evicted, int64(out))
		o.ObserveInt64(refused, int64(none))
		return nil
	}, evicted, refused)
	if err != nil {
		return fmt.Errorf("awsgw: %w", err)
	}
	return nil
}

// ready says why calls cannot be served.
func (g *Gateway) ready(client *messaging.Client) error {
	switch {
	case !client.Connected():
		return errors.New("no connection to NATS")
	case !g.published.Load():
		return errors.New("the gateway is not yet known to the daemons")
	case g.opts.Sees != nil:
		return g.opts.Sees()
	}
	return nil
}

// Listen opens the port, if Run has not; Run closes it. An address that cannot be had is an error that names the
// configuration key.
func (g *Gateway) Listen(ctx context.Context) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.listenLocked(ctx)
}

func (g *Gateway) listenLocked(ctx context.Context) error {
	if g.listener != nil {
		return nil
	}
	var lc net.ListenConfig
	listener, err := lc.Listen(ctx, "tcp", g.opts.Listen)
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("awsgw.listen = %q: the address is in use by another program; stop that, or set another address in section [awsgw] of the configuration: %w", g.opts.Listen, err)
	}
	if err != nil {
		return fmt.Errorf("awsgw.listen = %q: %w", g.opts.Listen, err)
	}
	g.listener, g.addr = listener, listener.Addr()
	g.https = openHTTPS(ctx, g.opts.HTTPS, g.addr)
	return nil
}

// take gives the open listener to Run.
func (g *Gateway) take(ctx context.Context) (net.Listener, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.listenLocked(ctx); err != nil {
		return nil, err
	}
	listener := g.listener
	g.listener = nil
	return listener, nil
}

// Addr is the address that is or was listened on, nil before Listen.
func (g *Gateway) Addr() net.Addr {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.addr
}

// Endpoint is the URL that a client on this machine uses, "" before Listen.
func (g *Gateway) Endpoint() string {
	addr := g.Addr()
	if addr == nil {
		return ""
	}
	if secure(addr) {
		return "https://" + config.DialAddr(addr.String())
	}
	return "http://" + config.DialAddr(addr.String())
}

// secure says whether the gateway speaks HTTPS at an address: what does not leave the machine needs none.
func secure(addr net.Addr) bool {
	tcp, ok := addr.(*net.TCPAddr)
	return ok && !tcp.IP.IsLoopback()
}

// Run serves until ctx ends; see the package comment. It returns nil then, and an error when the
// port cannot be listened on or the listener fails.
func (g *Gateway) Run(ctx context.Context) error {
	listener, err := g.take(ctx)
	if err != nil {
		return err
	}
	publishing, stopPublishing := context.WithCancel(ctx)
	var loops sync.WaitGroup
	defer loops.Wait()
	defer stopPublishing()
	first := make(chan struct{})
	loops.Go(func() { g.publish(publishing, first) })
	select { // the first call is to find a gateway that the daemons know, if that can be had soon
	case <-first:
	case <-ctx.Done():
	}
	return g.serve(ctx, listener)
}

func (g *Gateway) serve(ctx context.Context, listener net.Listener) error {
	server := g.server()
	server.BaseContext = func(l net.Listener) context.Context {
		return awsingress.EndPollsWith(listenerContext(l), ctx)
	}
	served := make(chan error, 6)
	addr := listener.Addr()
	listener = g.room.Listener(listener)
	if secure(addr) {
		listener = g.withTLS(listener, g.opts.Names)
	}
	listeners := append([]net.Listener{listener}, g.takeHTTPS()...)
	if port := g.opts.DevPort; port != nil {
		port.Configure(server)
		listeners = append(listeners, port.Listener)
	}
	if websites := g.listenWebsites(ctx); websites != nil {
		listeners = append(listeners, websites)
	}
	if g.opts.Endpoint != nil {
		for _, https := range []bool{false, true} {
			endpoints, err := g.listenEndpoints(ctx, https)
			if err != nil {
				g.opts.Log.Warn("the VPC endpoints on this node are not being served", "https", https, "error", err)
				continue
			}
			endpoints = g.room.Listener(endpoints)
			if https {
				endpoints = g.withTLS(endpoints, g.opts.EndpointNames)
			}
			listeners = append(listeners, endpoints)
		}
	}
	for _, l := range listeners {
		go func() { served <- server.Serve(expectListener{l}) }()
	}
	g.opts.Log.Info("gateway is serving", "listen", addr.String(), "tls", secure(addr), "operations",
		len(g.opts.Operations))
	select {
	case err := <-served:
		err = errors.Join(fmt.Errorf("awsgw.listen = %q: %w", g.opts.Listen, err), server.Close())
		for range listeners[1:] {
			<-served
		}
		return err
	case <-ctx.Done():
	}
	drain, cancel := context.WithTimeout(context.WithoutCancel(ctx), g.opts.DrainTimeout)
	defer cancel()
	if err := server.Shutdown(drain); err != nil {
		g.opts.Log.Warn("aborting requests still running after the drain timeout", "drain_timeout", g.opts.DrainTimeout)
		_ = server.Close() // what it says is of the connections that are cut off
	}
	for range listeners {
		<-served
	}
	return nil
}

func (g *Gateway) server() *http.Server {
	return &http.Server{
		Handler:           tuneGC(g.handler),
		ReadHeaderTimeout: headerTime,
		ReadTimeout:       requestTime,
		WriteTimeout:      answerTime,
		IdleTimeout:       idleTime,
		MaxHeaderBytes:    maxHeaderBytes,
		// Only the size limits headers: S3's 2 KiB of metadata can be more lines than net/http's default allows.
		MaxHeaderValueCount: maxHeaderBytes,
		ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
			ctx = withHeaderNames(ctx, conn)
			return withOrigin(seats.With(ctx, seats.Of(conn)), conn)
		},
		// What net/http says of broken connections is of interest to nobody but a debugger.
		ErrorLog: slog.NewLogLogger(g.opts.Log.Handler(), slog.LevelDebug),
	}
}

// publish makes the gateway known to the daemons, and sees to it that it stays known. It closes
// first after the first attempt.
func (g *Gateway) publish(ctx context.Context, first chan<- struct{}) {
	failing := false
	for {
		attempt, cancel := context.WithTimeout(ctx, publishTime)
		err := messaging.PublishKey(attempt, g.opts.Nodes, g.opts.Node, g.public)
		cancel()
		pause := publishAgain
		switch {
		case err == nil:
			g.published.Store(true)
			if failing {
				g.opts.Log.Info("gateway key published")
			}
		case ctx.Err() != nil:
		default:
			if !failing {
				g.opts.Log.Warn("cannot publish the gateway key; retrying", "error", err)
			}
			pause = publishRetry
		}
		failing = err != nil
		if first != nil {
			close(first)
			first = nil
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}
