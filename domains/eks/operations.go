package eks

import (
	"context"
	"maps"
	"slices"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/eks"
)

func (s *Service) operations() []aws.Operation {
	return slices.Concat(
		s.clusterOperations(),
		s.nodeOperations(),
		s.accessOperations(),
		s.workloadOperations(),
	)
}

func (s *Service) clusterOperations() []aws.Operation {
	return []aws.Operation{
		usesKMS(writes(api.OpCreateCluster, s.CreateCluster,
			planCreateCluster)).WithQuota(aws.Use{Dimension: clusterQuota, Amount: 1}),
		reads(api.OpDescribeCluster, s.DescribeCluster, func(p *accessPlan, in *api.DescribeClusterRequest) {
			p.onCluster(in.Name)
		}),
		reads(api.OpListClusters, s.ListClusters, anyResource),
		writes(api.OpUpdateClusterConfig, s.UpdateClusterConfig,
			func(p *accessPlan, in *api.UpdateClusterConfigRequest) {
				p.onCluster(in.Name)
				maps.Copy(p.Keys, configKeys(in))
			}),
		writes(api.OpUpdateClusterVersion, s.UpdateClusterVersion,
			func(p *accessPlan, in *api.UpdateClusterVersionRequest) {
				p.onCluster(in.Name)
				p.Keys.AddString("eks:kubernetesVersion", in.Version)
			}),
		writes(api.OpDeleteCluster, s.DeleteCluster, func(p *accessPlan, in *api.DeleteClusterRequest) {
			p.onCluster(in.Name)
		}),
		reads(api.OpDescribeClusterVersions, s.DescribeClusterVersions, anyResource),
		usesKMS(writes(api.OpAssociateEncryptionConfig, s.AssociateEncryptionConfig,
			func(p *accessPlan, in *api.AssociateEncryptionConfigRequest) {
				p.inCluster(in.ClusterName)
				p.addEncryptionKeys(in.EncryptionConfig)
			})),
		reads(api.OpDescribeUpdate, s.DescribeUpdate, func(p *accessPlan, in *api.DescribeUpdateRequest) {
			p.onUpdated(in.Name, in.NodegroupName, in.AddonName)
		}),
		reads(api.OpListUpdates, s.ListUpdates, func(p *accessPlan, in *api.ListUpdatesRequest) {
			p.onUpdated(in.Name, in.NodegroupName, in.AddonName)
		}),
		reads(api.OpListInsights, s.ListInsights, func(p *accessPlan, in *api.ListInsightsRequest) {
			p.inCluster(in.ClusterName)
		}),
		reads(api.OpDescribeInsight, s.DescribeInsight, func(p *accessPlan, in *api.DescribeInsightRequest) {
			p.inCluster(in.ClusterName)
		}),
		writes(api.OpTagResource, s.TagResource, func(p *accessPlan, in *api.TagResourceRequest) {
			p.onARN(*in.ResourceArn)
		}),
		writes(api.OpUntagResource, s.UntagResource, func(p *accessPlan, in *api.UntagResourceRequest) {
			p.onARN(*in.ResourceArn)
		}),
		reads(api.OpListTagsForResource, s.ListTagsForResource,
			func(p *accessPlan, in *api.ListTagsForResourceRequest) {
				p.onARN(*in.ResourceArn)
			}),
	}
}

func (s *Service) nodeOperations() []aws.Operation {
	return []aws.Operation{
		usesKMS(writes(api.OpCreateNodegroup, s.CreateNodegroup, func(p *accessPlan, in *api.CreateNodegroupRequest) {
			p.createIn(in.ClusterName, in.Tags)
			p.Keys.AddString("eks:kubernetesVersion", in.Version)
			p.Pass(value(in.NodeRole), clusterPrincipal, p.arn(kindNodegroup, in.ClusterName, in.NodegroupName))
		})),
		reads(api.OpDescribeNodegroup, s.DescribeNodegroup, func(p *accessPlan, in *api.DescribeNodegroupRequest) {
			p.on(kindNodegroup, in.ClusterName, in.NodegroupName)
		}),
		reads(api.OpListNodegroups, s.ListNodegroups, func(p *accessPlan, in *api.ListNodegroupsRequest) {
			p.inCluster(in.ClusterName)
		}),
		writes(api.OpUpdateNodegroupConfig, s.UpdateNodegroupConfig,
			func(p *accessPlan, in *api.UpdateNodegroupConfigRequest) {
				p.on(kindNodegroup, in.ClusterName, in.NodegroupName)
			}),
		usesKMS(writes(api.OpUpdateNodegroupVersion, s.UpdateNodegroupVersion,
			func(p *accessPlan, in *api.UpdateNodegroupVersionRequest) {
				p.on(kindNodegroup, in.ClusterName, in.NodegroupName)
				p.Keys.AddString("eks:kubernetesVersion", in.Version)
			})),
		writes(api.OpDeleteNodegroup, s.DeleteNodegroup, func(p *accessPlan, in *api.DeleteNodegroupRequest) {
			p.on(kindNodegroup, in.ClusterName, in.NodegroupName)
		}),
		writes(api.OpCreateFargateProfile, s.CreateFargateProfile,
			func(p *accessPlan, in *api.CreateFargateProfileRequest) {
				p.createIn(in.ClusterName, in.Tags)
				profile := p.arn(kindProfile, in.ClusterName, in.FargateProfileName)
				p.Pass(value(in.PodExecutionRoleArn), clusterPrincipal, profile)
			}),
		reads(api.OpDescribeFargateProfile, s.DescribeFargateProfile,
			func(p *accessPlan, in *api.DescribeFargateProfileRequest) {
				p.on(kindProfile, in.ClusterName, in.FargateProfileName)
			}),
		reads(api.OpListFargateProfiles, s.ListFargateProfiles,
			func(p *accessPlan, in *api.ListFargateProfilesRequest) {
				p.inCluster(in.ClusterName)
			}),
		writes(api.OpDeleteFargateProfile, s.DeleteFargateProfile,
			func(p *accessPlan, in *api.DeleteFargateProfileRequest) {
				p.on(kindProfile, in.ClusterName, in.FargateProfileName)
			}),
	}
}

func (s *Service) accessOperations() []aws.Operation {
	return []aws.Operation{
		writes(api.OpCreateAccessEntry, s.CreateAccessEntry, planCreateEntry),
		reads(api.OpDescribeAccessEntry, s.DescribeAccessEntry,
			func(p *accessPlan, in *api.DescribeAccessEntryRequest) {
				p.onEntry(in.ClusterName, in.PrincipalArn)
			}),
		reads(api.OpListAccessEntries, s.ListAccessEntries, func(p *accessPlan, in *api.ListAccessEntriesRequest) {
			p.inCluster(in.ClusterName)
		}),
		writes(api.OpUpdateAccessEntry, s.UpdateAccessEntry, planUpdateEntry),
		writes(api.OpDeleteAccessEntry, s.DeleteAccessEntry, func(p *accessPlan, in *api.DeleteAccessEntryRequest) {
			p.onEntry(in.ClusterName, in.PrincipalArn)
		}),
		writes(api.OpAssociateAccessPolicy, s.AssociateAccessPolicy,
			func(p *accessPlan, in *api.AssociateAccessPolicyRequest) {
				p.onEntry(in.ClusterName, in.PrincipalArn)
				p.Keys.AddString("eks:policyArn", in.PolicyArn)
				p.addScope(in.AccessScope)
			}),
		writes(api.OpDisassociateAccessPolicy, s.DisassociateAccessPolicy, planDisassociatePolicy),
		reads(api.OpListAssociatedAccessPolicies, s.ListAssociatedAccessPolicies,
			func(p *accessPlan, in *api.ListAssociatedAccessPoliciesRequest) {
				p.onEntry(in.ClusterName, in.PrincipalArn)
			}),
		reads(api.OpListAccessPolicies, s.ListAccessPolicies, anyResource),
		writes(api.OpAssociateIdentityProviderConfig, s.AssociateIdentityProviderConfig,
			func(p *accessPlan, in *api.AssociateIdentityProviderConfigRequest) {
				p.createIn(in.ClusterName, in.Tags)
				p.Keys.AddString("eks:clientId", in.Oidc.ClientId)
				p.Keys.AddString("eks:issuerUrl", in.Oidc.IssuerUrl)
			}),
		reads(api.OpDescribeIdentityProviderConfig, s.DescribeIdentityProviderConfig,
			func(p *accessPlan, in *api.DescribeIdentityProviderConfigRequest) {
				p.on(kindProvider, in.ClusterName, in.IdentityProviderConfig.Name)
			}),
		reads(api.OpListIdentityProviderConfigs, s.ListIdentityProviderConfigs,
			func(p *accessPlan, in *api.ListIdentityProviderConfigsRequest) {
				p.inCluster(in.ClusterName)
			}),
		writes(api.OpDisassociateIdentityProviderConfig, s.DisassociateIdentityProviderConfig,
			func(p *accessPlan, in *api.DisassociateIdentityProviderConfigRequest) {
				p.on(kindProvider, in.ClusterName, in.IdentityProviderConfig.Name)
			}),
	}
}

func (s *Service) workloadOperations() []aws.Operation {
	return []aws.Operation{
		writes(api.OpCreateAddon, s.CreateAddon, func(p *accessPlan, in *api.CreateAddonRequest) {
			p.createIn(in.ClusterName, in.Tags)
			p.addAddonRoles(in.ClusterName, in.AddonName, in.ServiceAccountRoleArn, in.PodIdentityAssociations)
		}),
		reads(api.OpDescribeAddon, s.DescribeAddon, func(p *accessPlan, in *api.DescribeAddonRequest) {
			p.on(kindAddon, in.ClusterName, in.AddonName)
		}),
		reads(api.OpListAddons, s.ListAddons, func(p *accessPlan, in *api.ListAddonsRequest) {
			p.inCluster(in.ClusterName)
		}),
		writes(api.OpUpdateAddon, s.UpdateAddon, func(p *accessPlan, in *api.UpdateAddonRequest) {
			p.on(kindAddon, in.ClusterName, in.AddonName)
			p.addAddonRoles(in.ClusterName, in.AddonName, in.ServiceAccountRoleArn, in.PodIdentityAssociations)
		}),
		writes(api.OpDeleteAddon, s.DeleteAddon, func(p *accessPlan, in *api.DeleteAddonRequest) {
			p.on(kindAddon, in.ClusterName, in.AddonName)
		}),
		reads(api.OpDescribeAddonVersions, s.DescribeAddonVersions, anyResource),
		reads(api.OpDescribeAddonConfiguration, s.DescribeAddonConfiguration, anyResource),
		writes(api.OpCreatePodIdentityAssociation, s.CreatePodIdentityAssociation,
			func(p *accessPlan, in *api.CreatePodIdentityAssociationRequest) {
				p.createIn(in.ClusterName, in.Tags)
				p.Pass(value(in.RoleArn), podPrincipal, p.Targets[0].ARN)
			}),
		reads(api.OpDescribePodIdentityAssociation, s.DescribePodIdentityAssociation,
			func(p *accessPlan, in *api.DescribePodIdentityAssociationRequest) {
				p.on(kindPodIdentity, in.ClusterName, in.AssociationId)
			}),
		reads(api.OpListPodIdentityAssociations, s.ListPodIdentityAssociations,
			func(p *accessPlan, in *api.ListPodIdentityAssociationsRequest) {
				p.inCluster(in.ClusterName)
			}),
		writes(api.OpUpdatePodIdentityAssociation, s.UpdatePodIdentityAssociation,
			func(p *accessPlan, in *api.UpdatePodIdentityAssociationRequest) {
				p.on(kindPodIdentity, in.ClusterName, in.AssociationId)
				p.Pass(value(in.RoleArn), podPrincipal, p.Targets[0].ARN)
			}),
		writes(api.OpDeletePodIdentityAssociation, s.DeletePodIdentityAssociation,
			func(p *accessPlan, in *api.DeletePodIdentityAssociationRequest) {
				p.on(kindPodIdentity, in.ClusterName, in.AssociationId)
			}),
		s.podCredentials(),
	}
}

// usesKMS lets an operation create grants as its caller.
func usesKMS(o aws.Operation) aws.Operation {
	o.CallsAsCaller = true
	return o
}

func reads[In, Out any](
	name string, handle func(context.Context, *aws.Call, In) (Out, error), fill func(*accessPlan, In),
) aws.Operation {
	return aws.WithPlan(aws.NewOperation(api.Service, name, false, nil, handle), func(empty *aws.Plan, in In) error {
		p := &accessPlan{Plan: empty}
		fill(p, in)
		return p.err
	})
}

func writes[In, Out any](
	name string, handle func(context.Context, *aws.Call, In) (Out, error), fill func(*accessPlan, In),
) aws.Operation {
	o := reads(name, handle, fill)
	o.Mutating = true
	return o
}
