package eks

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"path"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/eks"
	"github.com/mulgadc/spinifex/foundation/aws/api/kms"
)

// The services that roles have to trust.
const (
	clusterPrincipal = "eks.amazonaws.com"
	nodePrincipal    = "ec2.amazonaws.com"
	fargatePrincipal = "eks-fargate-pods.amazonaws.com"
	podPrincipal     = "pods.eks.amazonaws.com"
)

// uuidOf is the same for the same words.
func uuidOf(words ...string) string {
	b := sha256.Sum256([]byte(strings.Join(words, "\n")))
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:16])
}

// arnOf derives the UUID in an ARN from the names, so that a gateway authorizes a call without reading a record.
func arnOf(call *aws.Call, kind, cluster, name string) string {
	parts := []string{kind, cluster, name, uuidOf(call.Account, kind, cluster, name)}
	switch kind {
	case kindCluster:
		parts = []string{kind, name}
	case kindPodIdentity:
		parts = parts[:3]
	case kindProvider:
		parts[2] = "oidc/" + name
	case kindAccessEntry:
		principal, _ := aws.ParseARN(name) // the handler refuses what is none
		typ, _, _ := strings.Cut(principal.Resource, "/")
		parts[2] = typ + "/" + principal.Account + "/" + path.Base(principal.Resource)
	}
	return call.ARN(api.Service, strings.Join(parts, "/"))
}

// accessPlan fills in the authorization plan of a call.
type accessPlan struct {
	*aws.Plan
	// err is the first failure of a lookup. It fails the call.
	err error
}

func anyResource[In any](p *accessPlan, _ In) { p.On(aws.AnyResource, nil) }

// lookup runs a read-only operation, and returns an empty output if it fails. It leaves a resource that is missing or
// that cannot exist for the handler to report.
func lookup[Out any](p *accessPlan, service, operation string, in any) *Out {
	out, err := p.Lookup(service, operation, in)
	if err == nil {
		return out.(*Out)
	}
	switch value(refusal(err)).Code {
	case api.CodeResourceNotFoundException, api.CodeInvalidRequestException,
		kms.CodeNotFoundException, kms.CodeInvalidArnException:
	default:
		p.err = cmp.Or(p.err, err)
	}
	return new(Out)
}

func (p *accessPlan) arn(kind string, cluster, name *string) string {
	return arnOf(p.Call, kind, value(cluster), value(name))
}

func (p *accessPlan) onCluster(name *string) { p.On(p.arn(kindCluster, nil, name), nil) }

// inCluster adds the cluster of a call on its contents. AWS has the key only for access entries, but stored policies
// rely on it.
func (p *accessPlan) inCluster(name *string) {
	p.onCluster(name)
	p.Keys.AddString("eks:clusterName", name)
}

func (p *accessPlan) on(kind string, cluster, name *string) {
	p.Keys.AddString("eks:clusterName", cluster)
	p.On(p.arn(kind, cluster, name), nil)
}

func (p *accessPlan) onARN(arn string) {
	p.On(cmp.Or(arn, aws.AnyResource), nil)
	if rest, isEntry := strings.CutPrefix(arn, p.Call.ARN(api.Service, kindAccessEntry+"/")); isEntry {
		cluster, _, _ := strings.Cut(rest, "/")
		p.onDemand(func(stored *accessPlan) { stored.addEntryByARN(&cluster, arn) })
	}
}

// onUpdated adds the resource whose updates a call reads.
func (p *accessPlan) onUpdated(cluster, group, addon *string) {
	switch {
	case value(group) != "":
		p.On(p.arn(kindNodegroup, cluster, group), nil)
	case value(addon) != "":
		p.On(p.arn(kindAddon, cluster, addon), nil)
	default:
		p.onCluster(cluster)
	}
}

// createIn authorizes a creation, and its tags, against the cluster.
func (p *accessPlan) createIn(cluster *string, tags map[string]string) {
	p.inCluster(cluster)
	if len(tags) > 0 {
		p.Need(api.Service+":"+api.OpTagResource, p.arn(kindCluster, nil, cluster), nil)
	}
}

func (p *accessPlan) addAddonRoles(cluster, name, role *string, identities []api.AddonPodIdentityAssociations) {
	arn := p.arn(kindAddon, cluster, name)
	p.Pass(value(role), clusterPrincipal, arn)
	for _, identity := range identities {
		p.Pass(value(identity.RoleArn), podPrincipal, arn)
	}
}
