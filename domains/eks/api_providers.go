package eks

import (
	"cmp"
	"context"
	"net/url"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/eks"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	providerType = "oidc"
	maxClaims    = 20
)

// checkProvider refuses what would keep the API server from starting.
func (c *cluster) checkProvider(o *api.OidcIdentityProviderConfigRequest) error {
	for _, text := range []*string{o.IssuerUrl, o.ClientId, o.UsernameClaim, o.UsernamePrefix, o.GroupsClaim, o.GroupsPrefix} {
		if len(value(text)) > maxText || strings.ContainsFunc(value(text), func(r rune) bool { return r < ' ' }) {
			return invalid("OIDC config fields can have at most %d printable characters.", maxText)
		}
	}
	switch issuer, err := url.Parse(*o.IssuerUrl); {
	case err != nil || issuer.Scheme != "https" || issuer.Host == "" || issuer.User != nil || strings.ContainsAny(*o.IssuerUrl, "?#"):
		return invalid("The issuerUrl must be an https URL without a user, query or fragment.")
	case *o.IssuerUrl == c.Issuer:
		return invalid("The issuerUrl must not be the cluster's own issuer.")
	case *o.ClientId == "" || len(o.RequiredClaims) > maxClaims:
		return invalid("An OIDC config must have a clientId and at most %d requiredClaims.", maxClaims)
	case strings.HasPrefix(value(o.UsernamePrefix), "system:") || strings.HasPrefix(value(o.GroupsPrefix), "system:"):
		return invalid("usernamePrefix and groupsPrefix must not begin with 'system:'.")
	}
	return checkName("identityProviderConfigName", *o.IdentityProviderConfigName, 100)
}

func checkProviderType(config *api.IdentityProviderConfig) error {
	if *config.Type != providerType {
		return invalid("The type of an identity provider config must be oidc.")
	}
	return nil
}

// AssociateIdentityProviderConfig has the API server accept the tokens of an OIDC provider.
func (s *Service) AssociateIdentityProviderConfig(ctx context.Context, call *aws.Call,
	in *api.AssociateIdentityProviderConfigRequest) (*api.AssociateIdentityProviderConfigResponse, error) {
	o := origin{in, in.ClientRequestToken, nil}
	u, err := s.startUpdate(ctx, call, in.ClusterName, o, func(c *change, u *update) (record, error) {
		u.Type = api.UpdateTypeAssociateIdentityProviderConfig
		u.note(api.UpdateParamTypeIdentityProviderConfig, []any{in.Oidc})
		draft := identityProvider{entity{Name: *in.Oidc.IdentityProviderConfigName, Status: creating}, *in.Oidc}
		_, err := create(c, draft, origin{tags: in.Tags}, nil)
		return c.cluster, cmp.Or(c.cluster.checkProvider(in.Oidc), err, c.cluster.checkIdle())
	})
	return &api.AssociateIdentityProviderConfigResponse{Update: u, Tags: in.Tags}, err
}

// DisassociateIdentityProviderConfig ends the logins of a provider.
func (s *Service) DisassociateIdentityProviderConfig(ctx context.Context, call *aws.Call,
	in *api.DisassociateIdentityProviderConfigRequest) (*api.DisassociateIdentityProviderConfigResponse, error) {
	o := origin{in, in.ClientRequestToken, nil}
	u, err := s.startUpdate(ctx, call, in.ClusterName, o, func(c *change, u *update) (record, error) {
		p, err := edit[identityProvider](c, in.IdentityProviderConfig.Name)
		if err = cmp.Or(checkProviderType(in.IdentityProviderConfig), err, c.cluster.checkIdle()); err == nil {
			u.Type = api.UpdateTypeDisassociateIdentityProviderConfig
			u.note(api.UpdateParamTypeIdentityProviderConfig, []any{})
			c.doom(p)
		}
		return c.cluster, err
	})
	return &api.DisassociateIdentityProviderConfigResponse{Update: u}, err
}

// DescribeIdentityProviderConfig returns a provider.
func (s *Service) DescribeIdentityProviderConfig(ctx context.Context, call *aws.Call,
	in *api.DescribeIdentityProviderConfigRequest) (*api.DescribeIdentityProviderConfigResponse, error) {
	_, p, err := fetch[identityProvider](ctx, s, call, in.ClusterName, in.IdentityProviderConfig.Name)
	if err = cmp.Or(checkProviderType(in.IdentityProviderConfig), err); err != nil {
		return nil, err
	}
	o := p.OIDC
	return &api.DescribeIdentityProviderConfigResponse{IdentityProviderConfig: &api.IdentityProviderConfigResponse{
		Oidc: &api.OidcIdentityProviderConfig{
			IdentityProviderConfigName: &p.Name, IdentityProviderConfigArn: &p.ARN, ClusterName: in.ClusterName, Status: &p.Status,
			IssuerUrl: o.IssuerUrl, ClientId: o.ClientId, UsernameClaim: o.UsernameClaim, UsernamePrefix: o.UsernamePrefix,
			GroupsClaim: o.GroupsClaim, GroupsPrefix: o.GroupsPrefix, RequiredClaims: o.RequiredClaims, Tags: resource.TagMap(p.Tags),
		},
	}}, nil
}

// ListIdentityProviderConfigs lists the cluster's provider, if it has one.
func (s *Service) ListIdentityProviderConfigs(ctx context.Context, call *aws.Call,
	in *api.ListIdentityProviderConfigsRequest) (*api.ListIdentityProviderConfigsResponse, error) {
	names, next, err := listNames[identityProvider](ctx, s, call, in.ClusterName, in.MaxResults, in.NextToken)
	configs := mapped(names, func(name string) api.IdentityProviderConfig {
		return api.IdentityProviderConfig{Name: &name, Type: new(providerType)}
	})
	return &api.ListIdentityProviderConfigsResponse{IdentityProviderConfigs: configs, NextToken: next}, err
}
