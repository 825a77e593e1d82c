package eks

import (
	"cmp"
	"context"
	"slices"

	"github.com/mulgadc/spinifex/domains/eks/addons"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/eks"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

const (
	addonNamespace     = "kube-system"
	maxConfiguration   = 16 << 10
	maxAddonIdentities = 10
)

func findAddon(name string) (addons.Addon, error) {
	a, ok := addons.Find(name)
	if !ok {
		return a, invalid("Addon %s specified is not supported. This cloud supports %s.", resource.Clip(name),
			commas(mapped(addons.Catalogue(), func(a addons.Addon) string { return a.Name })))
	}
	return a, nil
}

func invalidRelease(example string) error {
	return invalid("Addon version specified is not supported. It must have the same format as %s.", example)
}

func (v view) identitiesOf(a *addon) []*podIdentity {
	return filtered(within[podIdentity](v.Snapshot, v.cluster.ID), func(p *podIdentity) bool { return p.Addon == a.ARN })
}

func (v view) describeAddon(a *addon) *api.Addon {
	if a == nil {
		return nil
	}
	return &api.Addon{
		AddonName: &a.Name, AddonArn: &a.ARN, AddonVersion: &a.Release, ClusterName: &v.cluster.Name, Status: &a.Status,
		ConfigurationValues: resource.Optional(a.Configuration), ServiceAccountRoleArn: resource.Optional(a.Role),
		CreatedAt: &a.Created, ModifiedAt: &a.Modified, Tags: resource.TagMap(a.Tags),
		NamespaceConfig:         &api.AddonNamespaceConfigResponse{Namespace: new(addonNamespace)},
		PodIdentityAssociations: mapped(v.identitiesOf(a), func(p *podIdentity) string { return p.ARN }),
		Health: &api.AddonHealth{Issues: mapped(a.Issues, func(i issue) api.AddonIssue {
			return api.AddonIssue{Code: &i.Code, Message: &i.Message}
		})},
	}
}

func (s *Service) checkAddonRoles(
	ctx context.Context, call *aws.Call, accountRole *string, identities []api.AddonPodIdentityAssociations,
) error {
	roles := []string{value(accountRole)}
	for _, identity := range identities {
		roles = append(roles, value(identity.RoleArn))
	}
	roles = filtered(roles, func(role string) bool { return role != "" })
	if len(roles) > maxAddonIdentities {
		return invalid("An add-on can have at most %d roles.", maxAddonIdentities)
	}
	for _, role := range roles {
		if err := s.checkPodRole(ctx, call, role); err != nil {
			return err
		}
	}
	return nil
}

// configureAddon applies the members that creation and update have in common.
func (s *Service) configureAddon(c *change, a *addon, in *api.UpdateAddonRequest) error {
	offer, err := findAddon(a.Name)
	if err != nil {
		return err
	}
	releases, asked := offer.Releases(c.cluster.Kubernetes), value(in.AddonVersion)
	if asked != "" && !addons.ValidRelease(asked) {
		return invalidRelease(releases[0])
	}
	a.Release, a.Role = cmp.Or(asked, a.Release, releases[0]), valueOr(in.ServiceAccountRoleArn, a.Role)
	if a.Configuration = valueOr(in.ConfigurationValues, a.Configuration); len(a.Configuration) > maxConfiguration {
		return invalid("configurationValues can have at most %d bytes.", maxConfiguration)
	}
	values, err := offer.ParseConfiguration(a.Configuration)
	if err != nil {
		return invalid("ConfigurationValue provided in request is not supported: %v", err)
	}
	if values.NetworkPolicy && !s.PoliciesEnabled() {
		return invalid(formats.NotEnabled, "enableNetworkPolicy")
	}
	if len(values.Ignored) > 0 {
		if err := s.requireExtendedSettings(values.Ignored[0]); err != nil {
			return err
		}
	}
	if in.PodIdentityAssociations == nil {
		return nil
	}
	return c.setAddonIdentities(a, in.PodIdentityAssociations)
}

func (c *change) setAddonIdentities(a *addon, wanted []api.AddonPodIdentityAssociations) error {
	for _, old := range c.view().identitiesOf(a) {
		c.Delete(old)
	}
	for _, w := range wanted {
		if *w.RoleArn == "" {
			return invalid("A pod identity association requires a roleArn.")
		}
		draft := podIdentity{Namespace: addonNamespace, ServiceAccount: *w.ServiceAccount, Role: *w.RoleArn, Addon: a.ARN}
		if _, err := c.associate(draft, origin{}); err != nil {
			return err
		}
	}
	return nil
}

// CreateAddon turns an add-on on, or takes over one that the cluster was created with.
func (s *Service) CreateAddon(ctx context.Context, call *aws.Call, in *api.CreateAddonRequest) (*api.CreateAddonResponse, error) {
	if valueOr(value(in.NamespaceConfig).Namespace, addonNamespace) != addonNamespace {
		return nil, unsupported("add-ons outside of " + addonNamespace)
	}
	if err := s.checkAddonRoles(ctx, call, in.ServiceAccountRoleArn, in.PodIdentityAssociations); err != nil {
		return nil, err
	}
	return actOn(ctx, s, call, in.ClusterName, func(c *change) (*api.CreateAddonResponse, error) {
		draft := addon{entity: entity{Name: *in.AddonName, Status: creating}}
		a, err := create(c, draft, origin{in, in.ClientRequestToken, in.Tags}, func(a *addon) error {
			return s.configureAddon(c, a, &api.UpdateAddonRequest{
				AddonVersion: in.AddonVersion, ConfigurationValues: in.ConfigurationValues,
				ServiceAccountRoleArn: in.ServiceAccountRoleArn, PodIdentityAssociations: in.PodIdentityAssociations,
			})
		})
		return &api.CreateAddonResponse{Addon: c.view().describeAddon(a)}, err
	})
}

// DescribeAddon returns an add-on of a cluster.
func (s *Service) DescribeAddon(ctx context.Context, call *aws.Call,
	in *api.DescribeAddonRequest) (*api.DescribeAddonResponse, error) {
	v, a, err := fetch[addon](ctx, s, call, in.ClusterName, in.AddonName)
	return &api.DescribeAddonResponse{Addon: v.describeAddon(a)}, err
}

// ListAddons lists the add-ons that were created through the API.
func (s *Service) ListAddons(ctx context.Context, call *aws.Call, in *api.ListAddonsRequest) (*api.ListAddonsResponse, error) {
	names, next, err := listNames[addon](ctx, s, call, in.ClusterName, in.MaxResults, in.NextToken)
	return &api.ListAddonsResponse{Addons: names, NextToken: next}, err
}

// UpdateAddon changes an add-on's version, configuration or roles.
func (s *Service) UpdateAddon(ctx context.Context, call *aws.Call, in *api.UpdateAddonRequest) (*api.UpdateAddonResponse, error) {
	if err := s.checkAddonRoles(ctx, call, in.ServiceAccountRoleArn, in.PodIdentityAssociations); err != nil {
		return nil, err
	}
	o := origin{in, in.ClientRequestToken, nil}
	u, err := s.startUpdate(ctx, call, in.ClusterName, o, func(c *change, u *update) (record, error) {
		a, err := edit[addon](c, in.AddonName)
		if err != nil {
			return nil, err
		}
		if a.doomed() || c.cluster.doomed() {
			return nil, inUse("Addon %s is being deleted.", a.Name)
		}
		u.Type = api.UpdateTypeAddonUpdate
		u.note(api.UpdateParamTypeAddonVersion, in.AddonVersion)
		u.note(api.UpdateParamTypeConfigurationValues, in.ConfigurationValues)
		u.note(api.UpdateParamTypeServiceAccountRoleArn, in.ServiceAccountRoleArn)
		u.note(api.UpdateParamTypePodIdentityAssociations, in.PodIdentityAssociations)
		u.note(api.UpdateParamTypeResolveConflicts, in.ResolveConflicts)
		return a, s.configureAddon(c, a, in)
	})
	return &api.UpdateAddonResponse{Update: u}, err
}

// DeleteAddon turns an add-on off, or with preserve only forgets it.
func (s *Service) DeleteAddon(ctx context.Context, call *aws.Call, in *api.DeleteAddonRequest) (*api.DeleteAddonResponse, error) {
	return actOn(ctx, s, call, in.ClusterName, func(c *change) (*api.DeleteAddonResponse, error) {
		a, err := edit[addon](c, in.AddonName)
		if err != nil {
			return nil, err
		}
		c.cluster.SelfManaged = filtered(c.cluster.SelfManaged, func(name string) bool { return name != a.Name })
		if value(in.Preserve) {
			c.cluster.SelfManaged = append(c.cluster.SelfManaged, a.Name)
		}
		if a.Name == addons.CNI {
			c.cluster.SelfManagedPolicies = value(in.Preserve) && a.enablesPolicies()
		}
		c.Put(c.cluster)
		c.doom(a)
		return &api.DeleteAddonResponse{Addon: c.view().describeAddon(a)}, c.setAddonIdentities(a, nil)
	})
}

// addonVersions returns an add-on's releases for one version of Kubernetes, or with "" for all.
func (s *Service) addonVersions(a addons.Addon, kubernetes string) (all []api.AddonVersionInfo) {
	for _, minor := range s.versions() {
		if kubernetes != "" && kubernetes != minor {
			continue
		}
		for rank, release := range a.Releases(minor) {
			i := slices.IndexFunc(all, func(v api.AddonVersionInfo) bool { return *v.AddonVersion == release })
			if i < 0 {
				i, all = len(all), append(all, api.AddonVersionInfo{
					AddonVersion: &release, Architecture: []string{"amd64", "arm64"}, ComputeTypes: []string{"ec2", "fargate"},
					RequiresConfiguration: new(false), RequiresIamPermissions: new(false),
				})
			}
			all[i].Compatibilities = append(all[i].Compatibilities,
				api.Compatibility{ClusterVersion: &minor, DefaultVersion: new(rank == 0), PlatformVersions: []string{"*"}})
		}
	}
	return all
}

// DescribeAddonVersions returns the catalogue.
func (s *Service) DescribeAddonVersions(_ context.Context, call *aws.Call,
	in *api.DescribeAddonVersionsRequest) (*api.DescribeAddonVersionsResponse, error) {
	var all []api.AddonInfo
	for _, a := range addons.Catalogue() {
		versions := s.addonVersions(a, value(in.KubernetesVersion))
		if len(versions) > 0 && cmp.Or(value(in.AddonName), a.Name) == a.Name && passes(in.Types, a.Type) &&
			passes(in.Owners, a.Owner) && passes(in.Publishers, a.Publisher) {
			all = append(all, api.AddonInfo{
				AddonName: &a.Name, Type: &a.Type, Owner: &a.Owner, Publisher: &a.Publisher, AddonVersions: versions,
				DefaultNamespace: new(addonNamespace),
			})
		}
	}
	filters := []any{in.AddonName, in.KubernetesVersion, in.Types, in.Owners, in.Publishers}
	items, next, err := page(s, call, paging{api.OpDescribeAddonVersions, in.MaxResults, in.NextToken, filters}, all,
		func(a api.AddonInfo) string { return *a.AddonName })
	return &api.DescribeAddonVersionsResponse{Addons: items, NextToken: next}, err
}

// DescribeAddonConfiguration returns the JSON schema of an add-on's configuration.
func (s *Service) DescribeAddonConfiguration(_ context.Context, _ *aws.Call,
	in *api.DescribeAddonConfigurationRequest) (*api.DescribeAddonConfigurationResponse, error) {
	a, err := findAddon(*in.AddonName)
	if err != nil {
		return nil, err
	}
	if !addons.ValidRelease(*in.AddonVersion) {
		return nil, invalidRelease(a.Releases(s.versions()[0])[0])
	}
	return &api.DescribeAddonConfigurationResponse{
		AddonName: in.AddonName, AddonVersion: in.AddonVersion, ConfigurationSchema: new(a.Schema()),
		PodIdentityConfiguration: []api.AddonPodIdentityConfiguration{},
	}, nil
}
