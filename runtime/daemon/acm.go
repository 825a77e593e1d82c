package daemon

import (
	"context"

	"github.com/mulgadc/spinifex/domains/acm"
	"github.com/mulgadc/spinifex/domains/acm/acmapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
)

// newACM makes Certificate Manager, which validates names at this node's DNS server.
func (p *process) newACM(host domainapi.Host, inUseBy acmapi.InUseBy) *acm.Service {
	return acm.New(acm.Deps{Host: host, InUseBy: inUseBy, CNAME: func(ctx context.Context, name string) ([]string, error) {
		_, targets, err := askDNS(ctx, p.domains.dnsListen(p.cfg), name, "CNAME")
		return targets, err
	}})
}
