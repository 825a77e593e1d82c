package eks

import (
	"cmp"
	"maps"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/eks"
)

func (p *accessPlan) onEntry(cluster, principal *string) {
	p.on(kindAccessEntry, cluster, principal)
	p.Keys.AddString("eks:principalArn", principal)
	p.onDemand(func(stored *accessPlan) { stored.addStoredEntry(cluster, principal) })
}

func identityKeys(username *string, groups []string) aws.Keys {
	keys := aws.Keys{}
	keys.AddString("eks:username", username)
	keys.Add("eks:kubernetesGroups", groups...)
	return keys
}

func (p *accessPlan) addScope(scope *api.AccessScope) {
	p.Keys.AddString("eks:accessScope", value(scope).Type)
	p.Keys.Add("eks:namespaces", value(scope).Namespaces...)
}

func planCreateEntry(p *accessPlan, in *api.CreateAccessEntryRequest) {
	p.createIn(in.ClusterName, in.Tags)
	p.Keys.AddString("eks:principalArn", in.PrincipalArn)
	defaults := newEntry(principal{arn: *in.PrincipalArn}, cmp.Or(value(in.Type), standardEntry))
	p.Keys.Add("eks:accessEntryType", defaults.Type)
	maps.Copy(p.Keys, identityKeys(&defaults.Username, defaults.Groups))
	maps.Copy(p.Keys, identityKeys(in.Username, in.KubernetesGroups))
}

// planUpdateEntry decides on the entry as it will be.
func planUpdateEntry(p *accessPlan, in *api.UpdateAccessEntryRequest) {
	p.onEntry(in.ClusterName, in.PrincipalArn)
	maps.Copy(p.Keys, identityKeys(in.Username, in.KubernetesGroups))
	p.onDemand(func(stored *accessPlan) {
		stored.addStoredEntry(in.ClusterName, in.PrincipalArn)
		if in.KubernetesGroups != nil { // an empty list removes them
			delete(stored.Keys, "eks:kubernetesGroups")
		}
	})
}

func planDisassociatePolicy(p *accessPlan, in *api.DisassociateAccessPolicyRequest) {
	p.onEntry(in.ClusterName, in.PrincipalArn)
	p.Keys.AddString("eks:policyArn", in.PolicyArn)
	p.onDemand(func(stored *accessPlan) {
		stored.addStoredEntry(in.ClusterName, in.PrincipalArn)
		// One page holds all the access policies that exist.
		out := lookup[api.ListAssociatedAccessPoliciesResponse](stored, api.Service, api.OpListAssociatedAccessPolicies,
			&api.ListAssociatedAccessPoliciesRequest{ClusterName: in.ClusterName, PrincipalArn: in.PrincipalArn})
		for _, granted := range out.AssociatedAccessPolicies {
			if value(granted.PolicyArn) == *in.PolicyArn {
				stored.addScope(granted.AccessScope)
			}
		}
	})
}

// onDemand reads further keys of the first target if a policy needs them. The request's keys take precedence.
func (p *accessPlan) onDemand(addKeys func(stored *accessPlan)) {
	p.StoredKeys = func([]string) (map[string]aws.Keys, error) {
		stored := &accessPlan{Plan: &aws.Plan{Call: p.Call, Lookup: p.Lookup, Keys: aws.Keys{}}}
		addKeys(stored)
		return map[string]aws.Keys{p.Targets[0].ARN: stored.Keys}, stored.err
	}
}

func (p *accessPlan) addStoredEntry(cluster, principal *string) {
	out := lookup[api.DescribeAccessEntryResponse](p, api.Service, api.OpDescribeAccessEntry,
		&api.DescribeAccessEntryRequest{ClusterName: cluster, PrincipalArn: principal})
	entry := value(out.AccessEntry)
	p.Keys.AddString("eks:accessEntryType", entry.Type)
	maps.Copy(p.Keys, identityKeys(entry.Username, entry.KubernetesGroups))
}

// addEntryByARN searches a cluster's entries, because an entry's ARN lacks the path of its principal.
func (p *accessPlan) addEntryByARN(cluster *string, arn string) {
	in := &api.ListAccessEntriesRequest{ClusterName: cluster}
	for {
		out := lookup[api.ListAccessEntriesResponse](p, api.Service, api.OpListAccessEntries, in)
		for _, principal := range out.AccessEntries {
			if p.arn(kindAccessEntry, cluster, &principal) == arn {
				p.Keys.AddString("eks:clusterName", cluster)
				p.Keys.Add("eks:principalArn", principal)
				p.addStoredEntry(cluster, &principal)
				return
			}
		}
		if out.NextToken == nil {
			return
		}
		in.NextToken = out.NextToken
	}
}
