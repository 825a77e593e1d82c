package daemon

import (
	"cmp"

	"github.com/mulgadc/spinifex/domains/eks"
	"github.com/mulgadc/spinifex/providers/machine/programs"
)

// newEKS completes deps with what comes from the process.
func (p *process) newEKS(deps eks.Deps) (*eks.Service, error) {
	ca, err := apiCA(deps.Sealer)
	if err != nil {
		return nil, err
	}
	for _, letter := range p.cfg.AWS.Zones {
		deps.Zones = append(deps.Zones, deps.Region+letter)
	}
	bySize := 1
	if p.size.Nodes() >= 3 {
		bySize = 3
	}
	deps.ControlPlanes, deps.Releases = cmp.Or(p.cfg.EKS.ControlPlanes, bySize), programs.Releases()
	deps.Leases, deps.Stores, deps.IssuerBase, deps.CloudCA = p.locks.clusters, p.eksStores(), p.eksIssuer(), ca.Certificate()
	return eks.New(deps), nil
}

func eksParameters() map[string]string { return eks.PublicParameters(programs.Releases()) }
