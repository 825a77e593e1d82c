package supervisor

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
)

const (
	// scanInterval is the pause between two looks at the sockets.
	scanInterval = 500 * time.Millisecond
	// reachTimeout leaves time for two SYNs.
	reachTimeout = 1500 * time.Millisecond
	// stalledAfter is the number of retransmissions, about a second's worth, that makes an open connection suspect.
	stalledAfter = 2
)

// outages finds the targets whose host has vanished, long before their health checks do. A target is suspect when
// packets to it go unanswered, and out when a new connection is neither accepted nor refused. So targets that work
// get no extra traffic. A slow application is out only while its listen queue is full, and keeps its open connections.
type outages struct {
	log     *slog.Logger
	changed chan struct{}
	// sockets and reaches are replaced in tests.
	sockets func() ([]socket, error)
	reaches func(context.Context, netip.AddrPort) bool

	counter string // of retransmitted segments, at the last scan

	mu  sync.Mutex // guards out, which is replaced and never changed
	out dataplane.Outages
}

func newOutages(log *slog.Logger) *outages {
	o := &outages{log: log, changed: make(chan struct{}, 1), reaches: reaches}
	o.sockets = o.socketsIfRetransmitting
	return o
}

func (o *outages) current() dataplane.Outages {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.out
}

// run scans until ctx ends. config returns the configuration in force, or nil.
func (o *outages) run(ctx context.Context, config func() *dataplane.Config) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(scanInterval):
		}
		if c := config(); c != nil {
			o.scan(ctx, c)
		}
	}
}

func (o *outages) socketsIfRetransmitting() ([]socket, error) {
	before := o.counter
	o.counter = retransmittedSegments()
	if o.counter == before {
		return nil, nil
	}
	return readSockets()
}

// scan probes the targets that are suspect or out.
func (o *outages) scan(ctx context.Context, c *dataplane.Config) {
	sockets, err := o.sockets()
	if err != nil {
		o.log.Warn("cannot list sockets", "error", err)
	}
	before := o.current()
	suspects := dataplane.Outages{}
	maps.Copy(suspects, before)
	answering := answeringPeers(sockets)
	for _, s := range sockets {
		stalled := s.state != tcpSynSent && s.retransmits >= stalledAfter
		switch {
		case stalled && !answering[s.remote]:
			suspects[s.remote] = dataplane.Stalled
		case stalled || s.state == tcpSynSent && s.retransmits > 0:
			suspects[s.remote] = max(suspects[s.remote], dataplane.Unreachable)
		}
	}
	after := o.probe(ctx, c, suspects)
	if ctx.Err() != nil || maps.Equal(before, after) {
		return
	}
	o.log.Warn("unreachable targets changed", "targets", slices.Collect(maps.Keys(after)))
	o.mu.Lock()
	o.out = after
	o.mu.Unlock()
	select {
	case o.changed <- struct{}{}:
	default:
	}
}

// answeringPeers returns the peers of the open connections that wait for no acknowledgement. A target with a full
// listen queue drops new connections as a lost host does, but still has these. Those of a lost host send a keepalive
// probe within seconds.
func answeringPeers(sockets []socket) map[netip.AddrPort]bool {
	answering := map[netip.AddrPort]bool{}
	for _, s := range sockets {
		if s.state == tcpEstablished && s.retransmits == 0 && s.probes == 0 {
			answering[s.remote] = true
		}
	}
	return answering
}

// probe returns the suspects that are targets and cannot be reached.
func (o *outages) probe(ctx context.Context, c *dataplane.Config, suspects dataplane.Outages) dataplane.Outages {
	probes := map[netip.AddrPort]netip.AddrPort{}
	for _, g := range c.Groups {
		for _, t := range g.Targets {
			if suspects[t.Address] != 0 && g.Protocol != dataplane.UDP {
				probes[t.Address] = netip.AddrPortFrom(t.Address.Addr(), g.ProbePort(t))
			}
		}
	}
	var mu sync.Mutex
	var running sync.WaitGroup
	out := dataplane.Outages{}
	for target, address := range probes {
		running.Go(func() {
			if !o.reaches(ctx, address) {
				mu.Lock()
				defer mu.Unlock()
				out[target] = suspects[target]
			}
		})
	}
	running.Wait()
	return out
}

// reaches is false only if the network fails. The appliance's own faults, such as a lack of ports, do not count.
func reaches(ctx context.Context, address netip.AddrPort) bool {
	dialer := net.Dialer{Timeout: reachTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", address.String())
	if err == nil {
		_ = conn.Close()
		return true
	}
	failure, ok := errors.AsType[net.Error](err)
	return !(ok && failure.Timeout()) && !errors.Is(err, syscall.EHOSTUNREACH)
}
