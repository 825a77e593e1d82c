package vpcd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/network"
	"github.com/mulgadc/spinifex/foundation/seats"
)

// endpointDevice is the name of an endpoint's interface in the network namespace that it answers in.
const endpointDevice = "eth0"

// EndpointOptions let the cloud's services answer at VPC endpoints.
type EndpointOptions struct {
	// Plug gives a network interface to the namespace at a path, as the device name.
	Plug func(ctx context.Context, id, namespace, device string) error
	// Gateway connects a client with AWS's APIs, over HTTP or HTTPS.
	Gateway func(ctx context.Context, https bool, account, endpoint string, client netip.AddrPort) (net.Conn, error)
}

// endpointNames are what the endpoints of a VPC are called there, with their addresses; base is the cloud's own domain.
func endpointNames(region, base string, endpoints []network.Endpoint) map[string][]netip.Addr {
	names := map[string][]netip.Addr{}
	for _, e := range endpoints {
		service := ec2api.NewEndpointService(region, e.Record.Label())
		for _, i := range e.Interfaces {
			called := []string{e.Record.Name(region, base, ""), e.Record.Name(region, base, i.Zone)}
			if e.Record.PrivateDNS {
				called = append(called, service.PrivateNames(region, base)...)
			}
			for _, name := range called {
				names[name+"."] = append(names[name+"."], i.Addr)
			}
		}
	}
	return names
}

// endpointServer answers at one interface of an endpoint on this host: it hands what clients send to this node's gateway.
type endpointServer struct {
	account, endpoint, id string
	// changed says that the host's network was changed, and the interface with it perhaps.
	changed chan struct{}
}

// addServers gathers the servers of endpoints, and tells those that there are that the host's network was changed. g.mu is held.
func (g *Guests) addServers(servers map[string]*endpointServer, endpoints []network.Endpoint, routed []string) {
	for _, e := range endpoints {
		if slices.Contains(routed, e.Record.ID) { // the link to a gateway endpoint has the endpoint's id
			e.Interfaces = []network.EndpointInterface{{ID: e.Record.ID}}
		}
		for _, i := range e.Interfaces {
			server := g.endpoints[i.ID]
			if server == nil {
				server = &endpointServer{account: e.Record.Account, endpoint: e.Record.ID, id: i.ID, changed: make(chan struct{}, 1)}
			}
			servers[i.ID] = server
			select {
			case server.changed <- struct{}{}:
			default:
			}
		}
	}
}

func (g *Guests) serveEndpoint(ctx context.Context, e *endpointServer) error {
	space, err := g.opts.Inside.NewSpace()
	if err != nil {
		return err
	}
	defer space.Close()
	if err := g.opts.Endpoints.Plug(ctx, e.id, space.Path(), endpointDevice); err != nil {
		return err
	}
	var plain, secure net.Listener
	if err := space.Do(func() (err error) {
		if plain, err = net.Listen("tcp4", ":80"); err != nil {
			return err
		}
		if secure, err = net.Listen("tcp4", ":443"); err != nil {
			return errors.Join(err, plain.Close())
		}
		return nil
	}); err != nil {
		return fmt.Errorf("listen at %s: %w", e.id, err)
	}
	closeAll := func() error { return errors.Join(plain.Close(), secure.Close()) }
	room := seats.NewRoom(mostConnections)
	group, ctx := errgroup.WithContext(ctx)
	for _, l := range []net.Listener{plain, secure} {
		listener := room.Listener(l)
		group.Go(func() error {
			for {
				client, err := listener.Accept()
				if err != nil {
					return err
				}
				group.Go(func() error { g.relay(ctx, e, l == secure, client); return nil })
			}
		})
	}
	group.Go(func() error {
		for {
			select {
			case <-ctx.Done():
				return errors.Join(context.Cause(ctx), closeAll())
			case <-e.changed:
				if err := space.Do(func() error { _, err := net.InterfaceByName(endpointDevice); return err }); err != nil {
					return errors.Join(fmt.Errorf("%s was made anew: %w", e.id, err), closeAll())
				}
			}
		}
	})
	return group.Wait()
}

// relay joins a client with the gateway until one of them has had enough.
func (g *Guests) relay(ctx context.Context, e *endpointServer, https bool, client net.Conn) {
	defer client.Close()
	from, err := netip.ParseAddrPort(client.RemoteAddr().String())
	if err != nil {
		return
	}
	gateway, err := g.opts.Endpoints.Gateway(ctx, https, e.account, e.endpoint, from)
	if err != nil {
		g.opts.Log.Warn("a VPC endpoint does not answer", "endpoint", e.endpoint, "error", err)
		return
	}
	defer gateway.Close()
	defer context.AfterFunc(ctx, func() { _, _ = client.Close(), gateway.Close() })()
	go func() {
		_, _ = io.Copy(gateway, client)
		if half, ok := gateway.(interface{ CloseWrite() error }); ok {
			_ = half.CloseWrite()
		}
	}()
	_, _ = io.Copy(client, gateway) // whatever is wrong, both ends see that it has ended
}
