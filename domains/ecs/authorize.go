package ecs

import (
	"cmp"
	"path"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecs"
)

// accessPlan fills in the authorization plan of a call.
type accessPlan struct {
	*aws.Plan
	operation string
	// err is the first failure of a lookup. It fails the call.
	err error
}

func anyResource[In any](p *accessPlan, _ In) { p.On(aws.AnyResource, nil) }

// lookup runs a read-only operation, and returns an empty output if it fails.
func lookup[Out any](p *accessPlan, operation string, in any) *Out {
	out, err := p.Lookup(signingName, operation, in)
	if err != nil {
		p.err = cmp.Or(p.err, err)
		return new(Out)
	}
	return out.(*Out)
}

// bounded cuts a list that is so long that the handler will refuse it.
func bounded[T any](list []T) []T { return list[:min(len(list), maxPage)] }

// namedOrAll returns the references of a request, or a wildcard if it has none.
func namedOrAll(refs []string) []string {
	if len(refs) == 0 {
		return []string{"*"}
	}
	return bounded(refs)
}

func (p *accessPlan) arn(kind, ref string) string {
	return arnOf(p.Call, kind, nameOf(p.Call, kind, ref))
}

func (p *accessPlan) clusterARN(ref *string) string {
	return arnOf(p.Call, kindCluster, clusterName(p.Call, ref))
}

func (p *accessPlan) memberARN(cluster *string, kind, ref string) string {
	name := clusterName(p.Call, cluster)
	return arnOf(p.Call, kind, name, memberName(p.Call, kind, name, ref))
}

func (p *accessPlan) on(kind string, refs ...string) {
	for _, ref := range namedOrAll(refs) {
		p.On(p.arn(kind, ref), nil)
	}
}

func (p *accessPlan) onCluster(ref *string) { p.On(p.clusterARN(ref), nil) }

func (p *accessPlan) addCluster(ref *string) { p.Keys.Add("ecs:cluster", p.clusterARN(ref)) }

// onARN leaves a malformed ARN for the handler to reject.
func (p *accessPlan) onARN(arn string) {
	if _, err := aws.ParseARN(arn); err != nil {
		arn = aws.AnyResource
	}
	p.On(arn, nil)
}

func (p *accessPlan) onSetting(name *string) {
	p.On(aws.AnyResource, nil)
	p.Keys.AddString("ecs:account-setting", name)
}

func (p *accessPlan) inCluster(cluster *string, kind string, refs ...string) {
	p.addCluster(cluster)
	for _, ref := range namedOrAll(refs) {
		p.On(p.memberARN(cluster, kind, ref), nil)
	}
}

func (p *accessPlan) onAttributes(cluster *string, attributes []api.Attribute) {
	var targets []string
	for _, a := range bounded(attributes) {
		targets = append(targets, value(a.TargetId))
	}
	p.inCluster(cluster, kindInstance, targets...)
}

// onDeployments adds deployments or revisions, and their services.
func (p *accessPlan) onDeployments(kind string, refs ...string) {
	if len(refs) == 0 {
		p.On(aws.AnyResource, nil)
	}
	for _, ref := range bounded(refs) {
		parent := path.Dir(nameOf(p.Call, kind, ref))
		service := arnOf(p.Call, kindService, parent)
		cluster := arnOf(p.Call, kindCluster, path.Dir(parent))
		p.On(p.arn(kind, ref), aws.Keys{"ecs:cluster": {cluster}, "ecs:service": {service}})
		p.On(service, aws.Keys{"ecs:cluster": {cluster}})
	}
}

func (p *accessPlan) onTaskSets(cluster, service *string, refs ...string) {
	p.addCluster(cluster)
	p.Keys.Add("ecs:service", p.memberARN(cluster, kindService, *service))
	clusterID := clusterName(p.Call, cluster)
	name := memberName(p.Call, kindService, clusterID, *service)
	for _, ref := range namedOrAll(refs) {
		p.On(arnOf(p.Call, kindTaskSet, clusterID, name, taskSetName(p.Call, clusterID, name, ref)), nil)
	}
}

// needTagging adds the permission to create a resource with tags.
func (p *accessPlan) needTagging(arn string, tags []api.Tag) {
	if len(tags) > 0 {
		p.Need("ecs:TagResource", arn, aws.Keys{"ecs:CreateAction": {p.operation}})
	}
}

// planExecuteCommand completes a request without a container, which must not get around a policy on its name.
func planExecuteCommand(p *accessPlan, in *api.ExecuteCommandRequest) {
	p.inCluster(in.Cluster, kindTask, *in.Task)
	p.onCluster(in.Cluster)
	if value(in.Container) == "" {
		out := lookup[api.DescribeTasksResponse](p, api.OpDescribeTasks,
			&api.DescribeTasksRequest{Cluster: in.Cluster, Tasks: []string{*in.Task}})
		if len(out.Tasks) == 1 && len(out.Tasks[0].Containers) == 1 {
			in.Container = out.Tasks[0].Containers[0].Name
		}
	}
	p.Keys.Add("ecs:task", p.Targets[0].ARN)
	p.Keys.AddString("ecs:container-name", in.Container)
}
