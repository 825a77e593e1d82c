package eks

import (
	"maps"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/eks"
)

func planCreateCluster(p *accessPlan, in *api.CreateClusterRequest) {
	p.createIn(in.Name, in.Tags)
	p.Pass(value(in.RoleArn), clusterPrincipal, p.Targets[0].ARN)
	// Leaving a member out does not get around a Deny of its default.
	p.Keys = aws.Keys{
		"eks:authenticationMode":    {api.AuthenticationModeConfigMap},
		"eks:endpointPrivateAccess": {"false"},
		"eks:endpointPublicAccess":  {"true"},
	}
	config := value(in.AccessConfig)
	maps.Copy(p.Keys, configKeys(&api.UpdateClusterConfigRequest{
		AccessConfig:       &api.UpdateAccessConfigRequest{AuthenticationMode: config.AuthenticationMode},
		DeletionProtection: in.DeletionProtection,
		ResourcesVpcConfig: in.ResourcesVpcConfig,
		UpgradePolicy:      in.UpgradePolicy,
	}))
	creatorIsAdmin := valueOr(config.BootstrapClusterCreatorAdminPermissions, true)
	p.Keys.AddBool("eks:bootstrapClusterCreatorAdminPermissions", &creatorIsAdmin)
	p.Keys.AddBool("eks:bootstrapSelfManagedAddons", in.BootstrapSelfManagedAddons)
	p.Keys.AddString("eks:kubernetesVersion", in.Version)
}

// configKeys returns the keys of the settings that a request has. An update gets no stored settings, or a policy that
// allows turning on a log would allow every other change afterwards.
func configKeys(in *api.UpdateClusterConfigRequest) aws.Keys {
	keys := aws.Keys{}
	keys.AddString("eks:authenticationMode", value(in.AccessConfig).AuthenticationMode)
	keys.AddBool("eks:endpointPrivateAccess", value(in.ResourcesVpcConfig).EndpointPrivateAccess)
	keys.AddBool("eks:endpointPublicAccess", value(in.ResourcesVpcConfig).EndpointPublicAccess)
	keys.AddString("eks:supportType", value(in.UpgradePolicy).SupportType)
	keys.AddBool("eks:deletionProtection", in.DeletionProtection)
	return keys
}
