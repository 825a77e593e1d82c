package daemon

import (
	"context"
	"io"
	"net"
	"net/netip"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	awsingress "github.com/mulgadc/spinifex/ingress/aws"
	"github.com/mulgadc/spinifex/runtime/roles/agent"
	"github.com/mulgadc/spinifex/runtime/roles/awsgw"
)

// relaySource is the aws:SourceIp of requests through a relay. Their real source is whatever the guest chooses.
const relaySource = "169.254.170.1:0"

// relays are the services of this node that machines can be given.
func (p *process) relays() map[string]agent.RelayFunc {
	return map[string]agent.RelayFunc{
		machinesapi.RelayHTTP:  p.relayToGateway(false),
		machinesapi.RelayHTTPS: p.relayToGateway(true),
	}
}

func (p *process) relayToGateway(https bool) agent.RelayFunc {
	return func(ctx context.Context, account, machine string, guest net.Conn) {
		from := awsingress.Origin{Account: account, Machine: machine, Source: netip.MustParseAddrPort(relaySource)}
		gateway, err := awsgw.DialEndpoint(ctx, p.cfg.Node.DataDir, https, from)
		if err != nil {
			p.log.Warn("a machine cannot reach the gateway", "machine", machine, "error", err)
			return
		}
		defer gateway.Close()
		defer context.AfterFunc(ctx, func() { _ = gateway.Close() })()
		go func() {
			_, _ = io.Copy(gateway, guest)
			_ = gateway.Close()
		}()
		_, _ = io.Copy(guest, gateway)
	}
}
