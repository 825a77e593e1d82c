package eks

import (
	"maps"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/eks"
	"github.com/mulgadc/spinifex/foundation/aws/api/kms"
)

func planCreateCluster(p *accessPlan, in *api.CreateClusterRequest) {
	p.createIn(in.Name, in.Tags)
	p.Pass(value(in.RoleArn), clusterPrincipal, p.Targets[0].ARN)
	// Leaving a member out does not get around a Deny of its default.
	p.Keys = aws.Keys{
		"eks:authenticationMode":          {api.AuthenticationModeConfigMap},
		"eks:endpointPrivateAccess":       {"false"},
		"eks:endpointPublicAccess":        {"true"},
		"eks:supportType":                 {api.SupportTypeExtended},
		"eks:deletionProtection":          {"false"},
		"eks:zonalShiftEnabled":           {"false"},
		"eks:controlPlaneScalingTier":     {api.ProvisionedControlPlaneTierStandard},
		"eks:computeConfigEnabled":        {"false"},
		"eks:blockStorageEnabled":         {"false"},
		"eks:elasticLoadBalancingEnabled": {"false"},
	}
	for _, typ := range api.LogTypeValues() {
		p.Keys.Add("eks:loggingType/"+typ, "false")
	}
	config := value(in.AccessConfig)
	maps.Copy(p.Keys, configKeys(&api.UpdateClusterConfigRequest{
		AccessConfig:              &api.UpdateAccessConfigRequest{AuthenticationMode: config.AuthenticationMode},
		DeletionProtection:        in.DeletionProtection,
		ResourcesVpcConfig:        in.ResourcesVpcConfig,
		UpgradePolicy:             in.UpgradePolicy,
		ZonalShiftConfig:          in.ZonalShiftConfig,
		ControlPlaneScalingConfig: in.ControlPlaneScalingConfig,
		ComputeConfig:             in.ComputeConfig,
		StorageConfig:             in.StorageConfig,
		KubernetesNetworkConfig:   in.KubernetesNetworkConfig,
		Logging:                   in.Logging,
	}))
	creatorIsAdmin := valueOr(config.BootstrapClusterCreatorAdminPermissions, true)
	p.Keys.AddBool("eks:bootstrapClusterCreatorAdminPermissions", &creatorIsAdmin)
	p.Keys.AddBool("eks:bootstrapSelfManagedAddons", new(valueOr(in.BootstrapSelfManagedAddons, true)))
	p.addEncryptionKeys(in.EncryptionConfig)
	p.Keys.AddString("eks:kubernetesVersion", in.Version)
	if value(in.Version) == "" {
		out := lookup[api.DescribeClusterVersionsResponse](p, api.Service, api.OpDescribeClusterVersions,
			&api.DescribeClusterVersionsRequest{DefaultOnly: new(true)})
		for _, version := range out.ClusterVersions {
			p.Keys.AddString("eks:kubernetesVersion", version.ClusterVersion)
		}
	}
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
	keys.AddBool("eks:zonalShiftEnabled", value(in.ZonalShiftConfig).Enabled)
	keys.AddString("eks:controlPlaneScalingTier", value(in.ControlPlaneScalingConfig).Tier)
	keys.AddBool("eks:computeConfigEnabled", value(in.ComputeConfig).Enabled)
	keys.AddBool("eks:blockStorageEnabled", value(value(in.StorageConfig).BlockStorage).Enabled)
	balancing := value(in.KubernetesNetworkConfig).ElasticLoadBalancing
	keys.AddBool("eks:elasticLoadBalancingEnabled", value(balancing).Enabled)
	for _, setup := range value(in.Logging).ClusterLogging {
		for _, typ := range setup.Types { // the last entry for a type wins, as in setLogging
			keys["eks:loggingType/"+typ] = []string{strconv.FormatBool(value(setup.Enabled))}
		}
	}
	return keys
}

// addEncryptionKeys adds the ARN of the key for Secrets, also if the request has its ID or an alias.
func (p *accessPlan) addEncryptionKeys(configs []api.EncryptionConfig) {
	for _, config := range configs {
		key := value(value(config.Provider).KeyArn)
		if key != "" && !strings.Contains(key, ":key/") {
			in := &kms.DescribeKeyRequest{KeyId: new(key)}
			out := lookup[kms.DescribeKeyResponse](p, kms.Service, kms.OpDescribeKey, in)
			key = valueOr(value(out.KeyMetadata).Arn, key)
		}
		p.Keys.Add("eks:encryptionConfigProviderKeyArns", key)
	}
}
