package daemon

import (
	"cmp"
	"time"

	"github.com/mulgadc/spinifex/domains/eks"
	"github.com/mulgadc/spinifex/foundation/state/formats"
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
	deps.ControlPlanes = cmp.Or(p.cfg.EKS.ControlPlanes, bySize)
	deps.PoliciesEnabled = func() bool { return p.formats.Enabled(formats.EKSNetworkPolicy) }
	deps.Releases = p.kubernetesVersions()
	deps.SupportEnds = map[string]time.Time{}
	for _, r := range p.cfg.EKS.Releases {
		deps.SupportEnds[r.Version] = r.SupportEnd
	}
	deps.Leases, deps.Stores, deps.IssuerBase, deps.CloudCA = p.locks.clusters, p.eksStores(), p.eksIssuer(), ca.Certificate()
	return eks.New(deps), nil
}

// addedKubernetes returns the releases of the setting eks.releases.
func (p *process) addedKubernetes() (added []programs.Release) {
	for _, r := range p.cfg.EKS.Releases {
		added = append(added, programs.Release{Version: r.Version, Digests: r.Digests})
	}
	return added
}

func (p *process) kubernetesVersions() (versions []string) {
	for _, r := range programs.Releases(p.addedKubernetes()) {
		versions = append(versions, r.Version)
	}
	return versions
}

func (p *process) eksParameters() map[string]string {
	return eks.PublicParameters(p.kubernetesVersions())
}
