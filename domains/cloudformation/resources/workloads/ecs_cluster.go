package workloads

import (
	"path"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/foundation/aws/api/ecs"
)

// providersInTemplateOrder hides that ECS sorts a cluster's capacity providers.
const providersInTemplateOrder = "(sort(CapacityProviders) == sort(${CapacityProviders}) && ${CapacityProviders})" +
	" || CapacityProviders"

func ecsTags() mapping.Tags {
	return mapping.Tags{
		Add:    mapping.Call{In: ecs.TagResourceRequest{}},
		Remove: mapping.Call{In: ecs.UntagResourceRequest{}},
	}
}

// noProviders has both lists, which the operation requires even if they are empty.
func noProviders() ecs.PutClusterCapacityProvidersRequest {
	return ecs.PutClusterCapacityProvidersRequest{
		CapacityProviders:               []string{},
		DefaultCapacityProviderStrategy: []ecs.CapacityProviderStrategyItem{},
	}
}

func putProviders() mapping.Call {
	return mapping.Call{In: noProviders(), Props: []string{"CapacityProviders", "DefaultCapacityProviderStrategy"}}
}

func providersPart() mapping.Part {
	return mapping.Part{
		Name: func(s *mapping.Step) any {
			return "choice of capacity providers of cluster " + path.Base(s.Text("${id}")) // a name or an ARN
		},
		Content: []any{"${CapacityProviders}", "${DefaultCapacityProviderStrategy}"},
	}
}

func inlineProviders() mapping.Call {
	c := putProviders()
	c.Remove = &mapping.Call{In: noProviders()}
	c.Put = true
	c.Part = providersPart()
	return c
}

func cluster() mapping.Type {
	return mapping.Type{
		Name:       mapping.Name{Property: "ClusterName"},
		Attributes: mapping.Args{"Arn": "${out.ClusterArn}"},
		Key:        mapping.Args{"Cluster": "${id}", "Clusters": "${id}", "ResourceArn": "${attr.Arn}"},
		NotFound:   []string{ecs.CodeClusterNotFoundException},
		Rename:     map[string]string{"ClusterSettings": "Settings"},
		Refuse: []string{
			"Configuration.ExecuteCommandConfiguration.KmsKeyId",
			"Configuration.ManagedStorageConfiguration.KmsKeyId",
			"Configuration.ManagedStorageConfiguration.FargateEphemeralStorageKmsKeyId",
		},
		Create:  mapping.Call{In: ecs.CreateClusterRequest{}, Result: "Cluster"},
		Updates: []mapping.Call{{In: ecs.UpdateClusterRequest{}, Props: []string{"*"}}, inlineProviders()},
		Defaults: mapping.Args{
			"ClusterSettings":        []any{mapping.Args{"Name": "containerInsights", "Value": "disabled"}},
			"Configuration":          mapping.Args{},
			"ServiceConnectDefaults": mapping.Args{"Namespace": ""},
		},
		Read: mapping.Call{
			In:     ecs.DescribeClustersRequest{Include: []string{"SETTINGS", "CONFIGURATIONS", "TAGS"}},
			Result: "Clusters[0]",
		},
		Drift:  map[string]mapping.Call{"CapacityProviders": {Result: providersInTemplateOrder}},
		Gone:   "Status == 'INACTIVE'",
		Delete: mapping.Call{In: ecs.DeleteClusterRequest{}, Retry: []string{ecs.CodeClusterContainsTasksException}},
		Tags:   ecsTags(),
	}
}

func providerAssociations() mapping.Type {
	describe := ecs.DescribeClustersRequest{}
	return mapping.Type{
		ID:       "${Cluster}",
		Key:      mapping.Args{"Cluster": "${id}", "Clusters": "${id}"},
		NotFound: []string{ecs.CodeClusterNotFoundException},
		Unique:   true,
		Find:     mapping.Call{In: describe, Result: "Clusters[?Status == 'ACTIVE' && CapacityProviders] | [0]"},
		Part:     providersPart(),
		Create:   putProviders(),
		Updates:  []mapping.Call{putProviders()},
		Read:     mapping.Call{In: describe, Result: "Clusters[?Status == 'ACTIVE'] | [0]"},
		Drift:    map[string]mapping.Call{"CapacityProviders": {Result: providersInTemplateOrder}},
		Delete:   mapping.Call{In: noProviders()},
	}
}

func capacityProvider() mapping.Type {
	const group = "AutoScalingGroupProvider"
	return mapping.Type{
		Name: mapping.Name{Property: "Name", Format: avoidPrefixes("aws", "ecs", "fargate")},
		Key: mapping.Args{
			"Name":              "${id}",
			"CapacityProvider":  "${id}",
			"CapacityProviders": "${id}",
			"ResourceArn":       "arn:aws:ecs:${region}:${account}:capacity-provider/${id}",
		},
		NotFound: []string{ecs.CodeClientException + ": does not exist"},
		Refuse:   []string{"ManagedInstancesProvider"},
		// It may be the group's name, which would count as drift.
		Accept:  []string{group + ".AutoScalingGroupArn"},
		Create:  mapping.Call{In: ecs.CreateCapacityProviderRequest{}, Result: "CapacityProvider"},
		Updates: []mapping.Call{{In: ecs.UpdateCapacityProviderRequest{}, Props: []string{group}}},
		Defaults: mapping.Args{
			group + ".ManagedDraining":                       "ENABLED",
			group + ".ManagedTerminationProtection":          "DISABLED",
			group + ".ManagedScaling.Status":                 "DISABLED",
			group + ".ManagedScaling.TargetCapacity":         100,
			group + ".ManagedScaling.MinimumScalingStepSize": 1,
			group + ".ManagedScaling.MaximumScalingStepSize": 10_000,
			group + ".ManagedScaling.InstanceWarmupPeriod":   300,
		},
		Read: mapping.Call{
			In:     ecs.DescribeCapacityProvidersRequest{Include: []string{"TAGS"}},
			Result: "CapacityProviders[0]",
		},
		Delete: mapping.Call{In: ecs.DeleteCapacityProviderRequest{}},
		Tags:   ecsTags(),
	}
}
