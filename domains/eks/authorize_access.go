package eks

import (
	"maps"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/eks"
)

func (p *accessPlan) onEntry(cluster, principal *string) {
	p.on(kindAccessEntry, cluster, principal)
	p.Keys.AddString("eks:principalArn", principal)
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
	p.Keys.AddString("eks:accessEntryType", in.Type)
	maps.Copy(p.Keys, identityKeys(in.Username, in.KubernetesGroups))
}

func planUpdateEntry(p *accessPlan, in *api.UpdateAccessEntryRequest) {
	p.onEntry(in.ClusterName, in.PrincipalArn)
	maps.Copy(p.Keys, identityKeys(in.Username, in.KubernetesGroups))
}

func planDisassociatePolicy(p *accessPlan, in *api.DisassociateAccessPolicyRequest) {
	p.onEntry(in.ClusterName, in.PrincipalArn)
	p.Keys.AddString("eks:policyArn", in.PolicyArn)
}
