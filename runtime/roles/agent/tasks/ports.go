package tasks

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/forksafe"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/providers/netdriver/redirect"
)

const (
	// maxFlows bounds the connections and UDP clients of all published ports of a task.
	maxFlows = 1024
	// udpWeight is how many of them a UDP client counts for, because it needs a buffer.
	udpWeight = 4
	// maxPublished leaves the node most of its ephemeral ports.
	maxPublished = 4096
	dialTimeout  = 5 * time.Second
	udpIdle      = time.Minute
	maxDatagram  = 64 << 10
)

// publishPorts forwards ports of the node to a task in bridge mode until ctx ends. An adopted task gets the same ones.
func (s *supervisor) publishPorts(ctx context.Context) (err error) {
	if s.spec.Network == machinesapi.NetworkVPC {
		return s.redirectPorts()
	}
	host := s.spec.Network == machinesapi.NetworkHost
	if !host && (s.spec.Network != machinesapi.NetworkBridge || s.link == nil) {
		return nil
	}
	flows := semaphore.NewWeighted(maxFlows)
	for i, c := range s.snapshot().Containers {
		bindings := slices.Clone(s.spec.Containers[i].Ports)
		copy(bindings, c.Bindings)
		for j, b := range bindings {
			if host {
				bindings[j].HostPort = b.Port
			} else if bindings[j].HostPort, err = (&proxy{s, b, flows}).listen(ctx); err != nil {
				return err
			}
		}
		s.edit(func(p *progress) { p.Address, p.Containers[i].Bindings = s.driver.address, bindings })
	}
	return nil
}

// redirectPorts opens only the host ports on the task's own interface.
func (s *supervisor) redirectPorts() error {
	if !s.spec.OnlyHostPorts || s.network == nil {
		return nil
	}
	var redirects []redirect.Port
	for _, c := range s.spec.Containers {
		for _, p := range c.Ports {
			redirects = append(redirects, redirect.Port{From: uint16(p.HostPort), To: uint16(p.Port), UDP: p.UDP})
		}
	}
	return redirect.Set(s.network.File(), redirects)
}

// proxy forwards one port.
type proxy struct {
	supervisor *supervisor
	port       machinesapi.PortMapping
	flows      *semaphore.Weighted
}

func (p *proxy) listen(ctx context.Context) (port int, _ error) {
	if !p.supervisor.driver.ports.TryAcquire(1) {
		return 0, fmt.Errorf("the container instance is at its limit of %d published ports", maxPublished)
	}
	context.AfterFunc(ctx, func() { p.supervisor.driver.ports.Release(1) })
	address := net.JoinHostPort(p.supervisor.driver.address, fmt.Sprint(p.port.HostPort))
	if p.port.UDP {
		conn, err := forksafe.Bind(ctx, net.ListenPacket, "udp", address)
		if err != nil {
			return 0, err
		}
		p.supervisor.background.Go(func() { p.serveUDP(ctx, conn) })
		return conn.LocalAddr().(*net.UDPAddr).Port, nil
	}
	listener, err := forksafe.Bind(ctx, net.Listen, "tcp", address)
	if err != nil {
		return 0, err
	}
	p.supervisor.background.Go(func() { p.serveTCP(ctx, listener) })
	return listener.Addr().(*net.TCPAddr).Port, nil
}

// closeWith closes c when ctx ends or the result is called.
func closeWith(ctx context.Context, c io.Closer) func() {
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	return func() { _, _ = stop(), c.Close() }
}

func (p *proxy) dial(ctx context.Context) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return p.supervisor.link.Dial(ctx, p.port.Protocol(), p.port.Port)
}

func (p *proxy) serveTCP(ctx context.Context, listener net.Listener) {
	defer closeWith(ctx, listener)()
	for ctx.Err() == nil {
		switch client, err := listener.Accept(); {
		case err != nil:
			_ = retry.Sleep(ctx, retryPause)
		case !p.flows.TryAcquire(1):
			_ = client.Close()
		default:
			p.supervisor.background.Go(func() { p.relayTCP(ctx, client) })
		}
	}
}

func (p *proxy) relayTCP(ctx context.Context, client net.Conn) {
	defer p.flows.Release(1)
	defer closeWith(ctx, client)()
	server, err := p.dial(ctx)
	if err != nil {
		return
	}
	defer closeWith(ctx, server)()
	var upstream sync.WaitGroup
	upstream.Go(func() { relay(server.(*net.TCPConn), client) })
	relay(client.(*net.TCPConn), server)
	upstream.Wait()
}

// relay copies one direction. Until its end a close is a reset, also by the agent's death, so that the receiver does
// not take a part for the whole.
func relay(to *net.TCPConn, from net.Conn) {
	_ = to.SetLinger(0) // fails only on a connection that is closed
	if _, err := io.Copy(to, from); err != nil || to.SetLinger(-1) != nil || to.CloseWrite() != nil {
		_ = to.Close()
	}
}

func (p *proxy) serveUDP(ctx context.Context, public net.PacketConn) {
	defer closeWith(ctx, public)()
	var servers sync.Map // of net.Conn, by client
	for buffer := make([]byte, maxDatagram); ctx.Err() == nil; {
		n, client, err := public.ReadFrom(buffer)
		if err != nil {
			_ = retry.Sleep(ctx, retryPause)
			continue
		}
		known, _ := servers.Load(client.String())
		server, ok := known.(net.Conn)
		if !ok {
			if !p.flows.TryAcquire(udpWeight) {
				continue
			}
			if server, err = p.dial(ctx); err != nil {
				p.flows.Release(udpWeight)
				continue
			}
			servers.Store(client.String(), server)
			p.supervisor.background.Go(func() {
				defer servers.Delete(client.String())
				p.relayReplies(ctx, server, public, client)
			})
		}
		_ = server.SetReadDeadline(time.Now().Add(udpIdle))
		_, _ = server.Write(buffer[:n]) // a datagram may be lost
	}
}

func (p *proxy) relayReplies(ctx context.Context, server net.Conn, public net.PacketConn, client net.Addr) {
	defer p.flows.Release(udpWeight)
	defer closeWith(ctx, server)()
	for buffer := make([]byte, maxDatagram); ; {
		n, err := server.Read(buffer)
		if err != nil {
			return
		}
		_, _ = public.WriteTo(buffer[:n], client)
	}
}
