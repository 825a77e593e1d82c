package eks

import (
	"context"
	"net/http"
	"slices"

	"github.com/mulgadc/spinifex/domains/eks/addons"
	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/eks/worker"
	api "github.com/mulgadc/spinifex/foundation/aws/api/eks"
)

func (s *Service) addonDeps() addons.Deps {
	return addons.Deps{Stacks: s.Stacks, Networks: s.Networks, Calls: s.Calls, Log: s.Log}
}

func (s *Service) addonCluster(c *cluster) addons.Cluster {
	nodes := worker.Config{ServiceCIDR: c.Services}
	return addons.Cluster{
		Account: c.Account, Region: s.Region, ID: c.ID, Name: c.Name, VPC: c.VPC, CA: c.CA, DNS: nodes.DNS().String(),
	}
}

// runningAddons are the names of those that are turned on.
func (v view) runningAddons() []string {
	managed := filtered(within[addon](v.Snapshot, v.cluster.ID), func(a *addon) bool { return !a.doomed() })
	return sortedSet(append(mapped(managed, nameOf), v.cluster.SelfManaged...))
}

func (r *keeper) setAddons(ctx context.Context) error {
	if !r.cluster.answers() {
		return errNoServer
	}
	wanted := addons.Wanted{Addons: append(r.runningAddons(), r.policyAddons()...), Subnets: r.cluster.Subnets}
	for _, p := range within[podIdentity](r.Snapshot, r.cluster.ID) {
		wanted.Identities = append(wanted.Identities, p.Namespace+"/"+p.ServiceAccount)
	}
	for _, n := range within[node](r.Snapshot, r.cluster.ID) {
		if n.Interface != "" {
			wanted.Interfaces = append(wanted.Interfaces, n.Interface)
		}
	}
	return r.addons.Set(ctx, wanted)
}

// reportAddons writes the status of the add-ons as they were seen before they were applied.
func (r *keeper) reportAddons(ctx context.Context, seen view, obstacle error) (err error) {
	for _, a := range within[addon](seen.Snapshot, seen.cluster.ID) {
		fault := addons.FaultOf(obstacle, a.Name)
		status, outcome, code := degraded, api.UpdateStatusFailed, api.AddonIssueCodeClusterUnreachable
		if fault == nil && a.Name == addons.CNI && !a.doomed() && r.unenforced != nil {
			fault = r.unenforced
			code = api.AddonIssueCodeInsufficientNumberOfReplicas
		}
		switch {
		case fault == nil:
			status, outcome = active, api.UpdateStatusSuccessful
		case kube.Code(fault) == http.StatusConflict:
			code = api.AddonIssueCodeConfigurationConflict
		case r.await("add-on "+a.ID) < settling:
			continue
		}
		switch issues := issuesOf(code, fault); {
		case err != nil:
		case a.doomed():
			err = r.write(ctx, func(c *change) { c.discard(a) })
		case a.Status != status || !slices.Equal(a.Issues, issues):
			err = conclude(ctx, r.leader, a, func(c *change, a *addon) {
				a.Status, a.Issues = status, issues
				c.finishUpdates(&a.entity, outcome, issues...)
			})
		}
	}
	return err
}
