package ecs

import (
	"slices"
	"strconv"

	api "github.com/mulgadc/spinifex/foundation/aws/api/ecs"
)

func planRegisterDefinition(p *accessPlan, in *api.RegisterTaskDefinitionRequest) {
	p.on(kindDefinition, *in.Family+":*")
	p.needTagging(p.Targets[0].ARN, in.Tags)
	p.passTaskRoles(&api.TaskDefinition{TaskRoleArn: in.TaskRoleArn, ExecutionRoleArn: in.ExecutionRoleArn})
	privileged := func(c api.ContainerDefinition) bool { return value(c.Privileged) }
	p.Keys.Add("ecs:privileged", strconv.FormatBool(slices.ContainsFunc(in.ContainerDefinitions, privileged)))
}

func planRunTask(p *accessPlan, in *api.RunTaskRequest) {
	p.on(kindDefinition, *in.TaskDefinition)
	p.passTaskRoles(p.pinDefinition(in.TaskDefinition, in.Overrides))
	p.Targets[0].ARN = p.arn(kindDefinition, *in.TaskDefinition)
	p.needTagging(p.memberARN(in.Cluster, kindTask, "*"), in.Tags)
	p.addCluster(in.Cluster)
	p.addNetwork(in.NetworkConfiguration)
	p.addStrategy(in.CapacityProviderStrategy)
	p.Keys.Add("ecs:task-definition", p.Targets[0].ARN)
	p.Keys.AddBool("ecs:enable-execute-command", in.EnableExecuteCommand)
}

func planStartTask(p *accessPlan, in *api.StartTaskRequest) {
	planRunTask(p, asRunTask(in))
	for _, ref := range bounded(in.ContainerInstances) {
		p.Keys.Add("ecs:container-instances", p.memberARN(in.Cluster, kindInstance, ref))
	}
}

func planCreateService(p *accessPlan, in *api.CreateServiceRequest) {
	p.inCluster(in.Cluster, kindService, *in.ServiceName)
	p.needTagging(p.Targets[0].ARN, in.Tags)
	p.configureService(&api.UpdateServiceRequest{
		TaskDefinition:           in.TaskDefinition,
		NetworkConfiguration:     in.NetworkConfiguration,
		CapacityProviderStrategy: in.CapacityProviderStrategy,
		LoadBalancers:            in.LoadBalancers,
		EnableExecuteCommand:     in.EnableExecuteCommand,
	})
}

func planUpdateService(p *accessPlan, in *api.UpdateServiceRequest) {
	p.inCluster(in.Cluster, kindService, *in.Service)
	p.configureService(in)
}

func planCreateTaskSet(p *accessPlan, in *api.CreateTaskSetRequest) {
	p.onTaskSets(in.Cluster, in.Service)
	p.needTagging(p.Targets[0].ARN, in.Tags)
	p.passTaskRoles(p.addDefinition(in.TaskDefinition))
	p.addNetwork(in.NetworkConfiguration)
	p.addStrategy(in.CapacityProviderStrategy)
}

// configureService adds the roles and keys of the members that creation and update have in common.
func (p *accessPlan) configureService(in *api.UpdateServiceRequest) {
	p.passTaskRoles(p.addDefinition(in.TaskDefinition))
	for _, b := range bounded(in.LoadBalancers) {
		p.Pass(value(value(b.AdvancedConfiguration).RoleArn), schedulerPrincipal, p.Targets[0].ARN)
	}
	p.addNetwork(in.NetworkConfiguration)
	p.addStrategy(in.CapacityProviderStrategy)
	p.Keys.AddBool("ecs:enable-execute-command", in.EnableExecuteCommand)
}

// pinDefinition returns a definition with its overrides, and points the input at the revision that is authorized.
// The result is empty if there is none.
func (p *accessPlan) pinDefinition(ref *string, overrides *api.TaskOverride) *api.TaskDefinition {
	if value(ref) == "" {
		return &api.TaskDefinition{}
	}
	found := lookup[api.DescribeTaskDefinitionResponse](p, api.OpDescribeTaskDefinition,
		&api.DescribeTaskDefinitionRequest{TaskDefinition: ref}).TaskDefinition
	if found == nil {
		if r := refusal(p.err); r != nil && r.Code == api.CodeClientException {
			p.err = definitionNotFound()
		}
		return &api.TaskDefinition{}
	}
	*ref = *found.TaskDefinitionArn
	// The handler rejects the override of an unknown container.
	unknown := func(o api.ContainerOverride) bool { return containerOf(found, o.Name) == nil }
	valid := value(overrides)
	valid.ContainerOverrides = slices.DeleteFunc(slices.Clone(valid.ContainerOverrides), unknown)
	for i := range valid.ContainerOverrides {
		valid.ContainerOverrides[i].Environment = nil // no key needs it, and its size is not checked yet
	}
	d := definition{TaskDefinition: *found}
	d.Account = p.Call.Account
	return d.with(&valid)
}

// addDefinition pins and returns the definition of a service or a task set, and adds its keys.
func (p *accessPlan) addDefinition(ref *string) *api.TaskDefinition {
	d := p.pinDefinition(ref, nil)
	if value(ref) != "" {
		p.Keys.Add("ecs:task-definition", p.arn(kindDefinition, *ref))
	}
	return d
}

func (p *accessPlan) passTaskRoles(d *api.TaskDefinition) {
	for _, role := range []*string{d.TaskRoleArn, d.ExecutionRoleArn} {
		p.Pass(roleARN(p.Call, value(role)), servicePrincipal, p.Targets[0].ARN)
	}
}

func (p *accessPlan) addNetwork(network *api.NetworkConfiguration) {
	if vpc := value(network).AwsvpcConfiguration; vpc != nil {
		p.Keys.Add("ecs:subnet", vpc.Subnets...)
		p.Keys.Add("ecs:auto-assign-public-ip", strconv.FormatBool(value(vpc.AssignPublicIp) == "ENABLED"))
	}
}

func (p *accessPlan) addProviders(names ...string) {
	for _, name := range names {
		p.Keys.Add("ecs:capacity-provider", p.arn(kindProvider, name))
	}
}

func (p *accessPlan) addStrategy(strategy []api.CapacityProviderStrategyItem) {
	for _, item := range strategy {
		p.addProviders(value(item.CapacityProvider))
	}
}
