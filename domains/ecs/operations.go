package ecs

import (
	"cmp"
	"context"
	"slices"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	reads  = false
	writes = true
)

// op returns an operation with its handler and the function that fills in its authorization plan.
func op[In, Out any](
	name string, mutating bool, handle func(context.Context, *aws.Call, In) (Out, error), fill func(*accessPlan, In),
) aws.Operation {
	run := func(ctx context.Context, call *aws.Call, in In) (Out, error) {
		out, err := handle(ctx, call, in)
		return out, resource.StoreError(signingName, err)
	}
	return aws.WithPlan(aws.NewOperation(signingName, name, mutating, nil, run), func(empty *aws.Plan, in In) error {
		p := &accessPlan{Plan: empty, operation: name}
		fill(p, in)
		return p.err
	})
}

func (s *Service) execOperation() aws.Operation {
	return op(api.OpExecuteCommand, writes, s.ExecuteCommand, planExecuteCommand)
}

func asCaller(o aws.Operation) aws.Operation {
	o.CallsAsCaller = true
	return o
}

func (s *Service) operations() []aws.Operation {
	return slices.Concat(
		s.clusterOperations(),
		s.taskOperations(),
		s.serviceOperations(),
		s.taskSetOperations(),
		s.accountOperations(),
		s.capacityOperations(),
	)
}

func (s *Service) clusterOperations() []aws.Operation {
	return []aws.Operation{
		op(api.OpCreateCluster, writes, s.CreateCluster, func(p *accessPlan, in *api.CreateClusterRequest) {
			p.onCluster(in.ClusterName)
			p.needTagging(p.Targets[0].ARN, in.Tags)
			p.addProviders(in.CapacityProviders...)
		}).WithQuota(aws.Use{Dimension: clustersQuota, Amount: 1}),
		op(api.OpDescribeClusters, reads, s.DescribeClusters, func(p *accessPlan, in *api.DescribeClustersRequest) {
			for _, ref := range bounded(namedClusters(in.Clusters)) {
				p.onCluster(&ref)
			}
		}),
		op(api.OpListClusters, reads, s.ListClusters, anyResource),
		op(api.OpUpdateCluster, writes, s.UpdateCluster, func(p *accessPlan, in *api.UpdateClusterRequest) {
			p.onCluster(in.Cluster)
		}),
		op(api.OpUpdateClusterSettings, writes, s.UpdateClusterSettings,
			func(p *accessPlan, in *api.UpdateClusterSettingsRequest) {
				p.onCluster(in.Cluster)
			}),
		op(api.OpPutClusterCapacityProviders, writes, s.PutClusterCapacityProviders,
			func(p *accessPlan, in *api.PutClusterCapacityProvidersRequest) {
				p.onCluster(in.Cluster)
				p.addProviders(in.CapacityProviders...)
			}),
		op(api.OpDeleteCluster, writes, s.DeleteCluster, func(p *accessPlan, in *api.DeleteClusterRequest) {
			p.onCluster(in.Cluster)
		}),
		op(api.OpListContainerInstances, reads, s.ListContainerInstances,
			func(p *accessPlan, in *api.ListContainerInstancesRequest) {
				p.onCluster(in.Cluster)
			}),
		op(api.OpDescribeContainerInstances, reads, s.DescribeContainerInstances,
			func(p *accessPlan, in *api.DescribeContainerInstancesRequest) {
				p.inCluster(in.Cluster, kindInstance, in.ContainerInstances...)
			}),
		op(api.OpUpdateContainerInstancesState, writes, s.UpdateContainerInstancesState,
			func(p *accessPlan, in *api.UpdateContainerInstancesStateRequest) {
				p.inCluster(in.Cluster, kindInstance, in.ContainerInstances...)
			}),
		op(api.OpPutAttributes, writes, s.PutAttributes, func(p *accessPlan, in *api.PutAttributesRequest) {
			p.onAttributes(in.Cluster, in.Attributes)
		}),
		op(api.OpDeleteAttributes, writes, s.DeleteAttributes, func(p *accessPlan, in *api.DeleteAttributesRequest) {
			p.onAttributes(in.Cluster, in.Attributes)
		}),
		op(api.OpListAttributes, reads, s.ListAttributes, func(p *accessPlan, in *api.ListAttributesRequest) {
			p.onCluster(in.Cluster)
		}),
	}
}

func (s *Service) taskOperations() []aws.Operation {
	return []aws.Operation{
		op(api.OpRegisterTaskDefinition, writes, s.RegisterTaskDefinition, planRegisterDefinition),
		op(api.OpDescribeTaskDefinition, reads, s.DescribeTaskDefinition, anyResource),
		op(api.OpListTaskDefinitions, reads, s.ListTaskDefinitions, anyResource),
		op(api.OpListTaskDefinitionFamilies, reads, s.ListTaskDefinitionFamilies, anyResource),
		op(api.OpDeregisterTaskDefinition, writes, s.DeregisterTaskDefinition,
			func(p *accessPlan, in *api.DeregisterTaskDefinitionRequest) {
				p.on(kindDefinition, *in.TaskDefinition)
			}),
		op(api.OpDeleteTaskDefinitions, writes, s.DeleteTaskDefinitions,
			func(p *accessPlan, in *api.DeleteTaskDefinitionsRequest) {
				p.on(kindDefinition, in.TaskDefinitions...)
			}),
		op(api.OpRunTask, writes, s.RunTask, planRunTask),
		op(api.OpStartTask, writes, s.StartTask, planStartTask),
		s.execOperation(),
		op(api.OpStopTask, writes, s.StopTask, func(p *accessPlan, in *api.StopTaskRequest) {
			p.inCluster(in.Cluster, kindTask, *in.Task)
		}),
		op(api.OpDescribeTasks, reads, s.DescribeTasks, func(p *accessPlan, in *api.DescribeTasksRequest) {
			p.inCluster(in.Cluster, kindTask, in.Tasks...)
		}),
		op(api.OpListTasks, reads, s.ListTasks, func(p *accessPlan, in *api.ListTasksRequest) {
			p.inCluster(in.Cluster, kindInstance, cmp.Or(value(in.ContainerInstance), "*"))
		}),
		op(api.OpGetTaskProtection, reads, s.GetTaskProtection, func(p *accessPlan, in *api.GetTaskProtectionRequest) {
			p.inCluster(in.Cluster, kindTask, in.Tasks...)
		}),
		op(api.OpUpdateTaskProtection, writes, s.UpdateTaskProtection,
			func(p *accessPlan, in *api.UpdateTaskProtectionRequest) {
				p.inCluster(in.Cluster, kindTask, in.Tasks...)
			}),
	}
}

func (s *Service) serviceOperations() []aws.Operation {
	return []aws.Operation{
		op(api.OpCreateService, writes, s.CreateService, planCreateService),
		op(api.OpUpdateService, writes, s.UpdateService, planUpdateService),
		op(api.OpDeleteService, writes, s.DeleteService, func(p *accessPlan, in *api.DeleteServiceRequest) {
			p.inCluster(in.Cluster, kindService, *in.Service)
		}),
		op(api.OpDescribeServices, reads, s.DescribeServices, func(p *accessPlan, in *api.DescribeServicesRequest) {
			p.inCluster(in.Cluster, kindService, in.Services...)
		}),
		op(api.OpListServices, reads, s.ListServices, func(p *accessPlan, in *api.ListServicesRequest) {
			p.On(aws.AnyResource, nil)
			p.addCluster(in.Cluster)
		}),
		op(api.OpListServiceDeployments, reads, s.ListServiceDeployments,
			func(p *accessPlan, in *api.ListServiceDeploymentsRequest) {
				p.inCluster(clusterOfService(p.Call, in), kindService, *in.Service)
			}),
		op(api.OpDescribeServiceDeployments, reads, s.DescribeServiceDeployments,
			func(p *accessPlan, in *api.DescribeServiceDeploymentsRequest) {
				p.onDeployments(kindDeployment, in.ServiceDeploymentArns...)
			}),
		op(api.OpDescribeServiceRevisions, reads, s.DescribeServiceRevisions,
			func(p *accessPlan, in *api.DescribeServiceRevisionsRequest) {
				p.onDeployments(kindRevision, in.ServiceRevisionArns...)
			}),
		op(api.OpStopServiceDeployment, writes, s.StopServiceDeployment,
			func(p *accessPlan, in *api.StopServiceDeploymentRequest) {
				p.onDeployments(kindDeployment, *in.ServiceDeploymentArn)
			}),
	}
}

func (s *Service) taskSetOperations() []aws.Operation {
	return []aws.Operation{
		op(api.OpCreateTaskSet, writes, s.CreateTaskSet, planCreateTaskSet),
		op(api.OpUpdateTaskSet, writes, s.UpdateTaskSet, func(p *accessPlan, in *api.UpdateTaskSetRequest) {
			p.onTaskSets(in.Cluster, in.Service, *in.TaskSet)
		}),
		op(api.OpDeleteTaskSet, writes, s.DeleteTaskSet, func(p *accessPlan, in *api.DeleteTaskSetRequest) {
			p.onTaskSets(in.Cluster, in.Service, *in.TaskSet)
		}),
		op(api.OpDescribeTaskSets, reads, s.DescribeTaskSets, func(p *accessPlan, in *api.DescribeTaskSetsRequest) {
			p.onTaskSets(in.Cluster, in.Service, in.TaskSets...)
		}),
		op(api.OpUpdateServicePrimaryTaskSet, writes, s.UpdateServicePrimaryTaskSet,
			func(p *accessPlan, in *api.UpdateServicePrimaryTaskSetRequest) {
				p.inCluster(in.Cluster, kindService, *in.Service)
			}),
	}
}

func (s *Service) accountOperations() []aws.Operation {
	return []aws.Operation{
		op(api.OpTagResource, writes, s.TagResource, func(p *accessPlan, in *api.TagResourceRequest) {
			p.onARN(*in.ResourceArn)
		}),
		op(api.OpUntagResource, writes, s.UntagResource, func(p *accessPlan, in *api.UntagResourceRequest) {
			p.onARN(*in.ResourceArn)
		}),
		op(api.OpListTagsForResource, reads, s.ListTagsForResource,
			func(p *accessPlan, in *api.ListTagsForResourceRequest) {
				p.onARN(*in.ResourceArn)
			}),
		op(api.OpListAccountSettings, reads, s.ListAccountSettings, anyResource),
		op(api.OpPutAccountSetting, writes, s.PutAccountSetting, func(p *accessPlan, in *api.PutAccountSettingRequest) {
			p.onSetting(in.Name)
		}),
		op(api.OpPutAccountSettingDefault, writes, s.PutAccountSettingDefault,
			func(p *accessPlan, in *api.PutAccountSettingDefaultRequest) {
				p.onSetting(in.Name)
			}),
		op(api.OpDeleteAccountSetting, writes, s.DeleteAccountSetting,
			func(p *accessPlan, in *api.DeleteAccountSettingRequest) {
				p.onSetting(in.Name)
			}),
	}
}

func (s *Service) capacityOperations() []aws.Operation {
	return []aws.Operation{
		asCaller(op(api.OpCreateCapacityProvider, writes, s.CreateCapacityProvider,
			func(p *accessPlan, in *api.CreateCapacityProviderRequest) {
				p.on(kindProvider, value(in.Name))
				p.needTagging(p.Targets[0].ARN, in.Tags)
			})),
		op(api.OpDescribeCapacityProviders, reads, s.DescribeCapacityProviders,
			func(p *accessPlan, in *api.DescribeCapacityProvidersRequest) {
				p.on(kindProvider, in.CapacityProviders...)
			}),
		op(api.OpUpdateCapacityProvider, writes, s.UpdateCapacityProvider,
			func(p *accessPlan, in *api.UpdateCapacityProviderRequest) {
				p.on(kindProvider, value(in.Name))
			}),
		op(api.OpDeleteCapacityProvider, writes, s.DeleteCapacityProvider,
			func(p *accessPlan, in *api.DeleteCapacityProviderRequest) {
				p.on(kindProvider, value(in.CapacityProvider))
			}),
	}
}
