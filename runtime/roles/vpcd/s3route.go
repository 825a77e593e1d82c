package vpcd

import (
	"context"
	"net/netip"
	"slices"
	"sync"

	awsingress "github.com/mulgadc/spinifex/ingress/aws"
	"github.com/mulgadc/spinifex/providers/netdriver"
	"github.com/mulgadc/spinifex/providers/netdriver/conntrack"
)

// On AWS a gateway endpoint's route catches all packets for S3. Here netdriver.APIAddr serves S3 too, so the relay
// finds the endpoint that would have caught a connection, and the gateway applies it to S3's requests.

// routing is one state of a VPC's network.
type routing struct {
	vpc          *netdriver.VPC
	hasEndpoints bool
	// replaced is closed when there is a newer state.
	replaced chan struct{}
}

// setRouting is called with g.mu held.
func (e *endpointServer) setRouting(v *netdriver.VPC) {
	if old := e.routing.Load(); old != nil && old.vpc == v {
		return
	}
	next := &routing{vpc: v, hasEndpoints: len(v.GatewayEndpoints()) > 0, replaced: make(chan struct{})}
	if old := e.routing.Swap(next); old != nil {
		close(old.replaced)
	}
}

// senders returns the private source addresses that a connection to netdriver.APIAddr had on its way: the guest's,
// then that of a NAT gateway if it passed one. Both translations happen on this host.
func (g *Guests) senders(v *netdriver.VPC, public, server netip.AddrPort) ([]netip.AddrPort, error) {
	untranslate := func(namespace string, translated netip.AddrPort) (source netip.AddrPort, err error) {
		err = g.opts.Inside.Inside(namespace, func() (err error) {
			source, err = conntrack.OriginalSource(translated, server)
			return err
		})
		return source, err
	}
	last, err := untranslate(v.ID, public)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(v.NATGateways, func(n *netdriver.NATGateway) bool { return n.Private == last.Addr() })
	if i < 0 {
		return []netip.AddrPort{last}, nil
	}
	guest, err := untranslate(v.NATGateways[i].ID, last)
	return []netip.AddrPort{guest, last}, err
}

// s3Origin returns the first of a connection's senders whose subnet has a gateway endpoint, or the zero value.
func (r *routing) s3Origin(senders func() ([]netip.AddrPort, error)) (awsingress.Origin, error) {
	if !r.hasEndpoints {
		return awsingress.Origin{}, nil
	}
	sources, err := senders()
	if err != nil {
		return awsingress.Origin{}, err
	}
	for _, source := range sources {
		for _, subnet := range r.vpc.Subnets {
			if !subnet.CIDR.Contains(source.Addr()) {
				continue
			}
			if id := r.vpc.GatewayEndpointOf(subnet); id != "" {
				return awsingress.Origin{Endpoint: id, Source: source}, nil
			}
		}
	}
	return awsingress.Origin{}, nil
}

// s3Route returns the origin of the S3 requests on a connection to netdriver.APIAddr, or nil if they take the internet
// path. It calls revoke when that changes.
func (g *Guests) s3Route(
	ctx context.Context, e *endpointServer, public, server netip.AddrPort, revoke func(),
) (*awsingress.Origin, error) {
	state := e.routing.Load()
	vpc := state.vpc
	senders := sync.OnceValues(func() ([]netip.AddrPort, error) { return g.senders(vpc, public, server) })
	granted, err := state.s3Origin(senders)
	if err != nil {
		return nil, err
	}
	go func() {
		defer revoke()
		for {
			select {
			case <-ctx.Done():
				return
			case <-state.replaced:
			}
			state = e.routing.Load()
			if current, err := state.s3Origin(senders); err != nil || current != granted {
				return
			}
		}
	}()
	if granted.Endpoint == "" {
		return nil, nil
	}
	return &awsingress.Origin{Account: e.account, Endpoint: granted.Endpoint, Source: granted.Source}, nil
}
