package daemon

import (
	"context"
	"encoding/json"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/eks"
	"github.com/mulgadc/spinifex/domains/eks/controlplane"
	"github.com/mulgadc/spinifex/foundation/oidc"
)

// eksUplink is what every daemon does for control planes and their issuers.
func (p *process) eksUplink(s *eks.Service) domainapi.Domain {
	p.domains.issuerKeys = s.IssuerKeys
	uplink := controlplane.Uplink{
		Node: p.cfg.Node.Name, Machines: s.Machines, Stores: p.eksStores(), Log: p.log,
		Clusters: s.Clusters(p.directory(s.Sealer).SigningKey, p.newLogs(s.Host)),
	}
	return domainapi.Domain{Loops: []domainapi.Loop{
		{Name: "eks.uplink", Run: uplink.Run},
		{Name: "eks.issuers", Run: func(ctx context.Context) error {
			return p.conn.Answer(ctx, issuerSubject, func(id []byte) ([]byte, error) { return json.Marshal(s.Issuer(string(id))) })
		}},
	}}
}

// webTokens verifies web identities for STS, which is wired before EKS.
func (p *process) webTokens() *oidc.Verifier {
	return oidc.New(oidc.Options{Own: func(ctx context.Context, issuer string) ([]byte, error) {
		return p.domains.issuerKeys(ctx, issuer)
	}})
}
