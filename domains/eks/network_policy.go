package eks

import (
	"fmt"
	"slices"

	"github.com/mulgadc/spinifex/domains/eks/addons"
)

// wantsPolicies reports whether the nodes of groups are to enforce NetworkPolicies.
func (v view) wantsPolicies() bool {
	if a := named[addon](v.Snapshot, v.cluster.ID, addons.CNI); a != nil && !a.doomed() {
		return a.enablesPolicies()
	}
	return v.cluster.SelfManagedPolicies
}

func (a *addon) enablesPolicies() bool {
	offer, _ := addons.Find(a.Name)
	values, err := offer.ParseConfiguration(a.Configuration)
	return err == nil && values.NetworkPolicy
}

// checkPolicies returns why NetworkPolicies are wanted but not in force on a node that is Ready. The others need not
// be checked: a node that starts runs no pods before it enforces them.
func (r *keeper) checkPolicies(nodes []*nodeState, unlisted error) error {
	if !r.wantsPolicies() {
		return nil
	}
	if unlisted != nil {
		return fmt.Errorf("cannot check whether the nodes enforce network policies: %w", unlisted)
	}
	i := slices.IndexFunc(nodes, func(n *nodeState) bool {
		return n.Pod == "" && value(n.object).Ready() && !r.synced[n.ID].enforces
	})
	if i < 0 {
		return nil
	}
	if err := r.synced[nodes[i].ID].err; err != nil {
		return fmt.Errorf("node %s does not enforce network policies: %w", nodes[i].Name, err)
	}
	return fmt.Errorf("node %s does not enforce network policies; if it was started by an earlier release, "+
		"replace it with update-nodegroup-version", nodes[i].Name)
}

// policyAddons returns the entries of addons.Wanted that concern NetworkPolicies.
func (r *keeper) policyAddons() (names []string) {
	wanted := r.wantsPolicies()
	if wanted {
		names = append(names, addons.PolicyAccess)
	}
	if !wanted || r.unenforced != nil {
		names = append(names, addons.PolicyWarning)
	}
	return names
}
