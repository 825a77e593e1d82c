package iam

import (
	"context"

	"github.com/mulgadc/spinifex/domains/iam/managed"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// tagRules are those of IAM. Keys are compared as condition keys are.
func tagRules() resource.TagRules {
	const most = 50
	return resource.TagRules{Most: most, AnyCase: true, Refuse: func(fault resource.TagFault, _ string) *aws.Error {
		switch fault {
		case resource.TagsTooMany:
			return exceeded("TagsPerResource", most)
		case resource.TagTwice:
			return aws.Errorf(api.CodeInvalidInputException, "Duplicate tag keys found. Please note that Tag keys are case insensitive.")
		case resource.TagReserved:
			return aws.Errorf(api.CodeInvalidInputException, "Tag keys that begin with aws: are reserved.")
		}
		return invalid("%s", fault)
	}}
}

func mergeTags(have []resource.Tag, add []api.Tag) ([]resource.Tag, error) {
	return tagRules().Add(have, each(add, func(t api.Tag) resource.Tag { return resource.Tag{Key: value(t.Key), Value: value(t.Value)} }))
}

// tagsOf is the API's form of tags, nil for none.
func tagsOf(tags []resource.Tag) []api.Tag {
	var out []api.Tag
	for _, t := range tags {
		out = append(out, api.Tag{Key: new(t.Key), Value: new(t.Value)})
	}
	return out
}

// addTags and dropTags change the tags of a record by its name.
func addTags[T any, P entity[T]](ctx context.Context, t *table[T, P], account, name string, tags []api.Tag) error {
	_, err := t.change(ctx, account, name, func(v P) (err error) {
		m := v.meta()
		m.Tags, err = mergeTags(m.Tags, tags)
		return err
	})
	return err
}

func dropTags[T any, P entity[T]](ctx context.Context, t *table[T, P], account, name string, keys []string) error {
	_, err := t.change(ctx, account, name, func(v P) error {
		m := v.meta()
		m.Tags = tagRules().Remove(m.Tags, keys)
		return nil
	})
	return err
}

// tagPage is one page of a record's tags.
func tagPage[T any, P entity[T]](ctx context.Context, s *Service, t *table[T, P], account, name string, marker *string, most *int32) ([]api.Tag, *string, *bool, error) {
	r, err := t.get(ctx, account, name)
	if err != nil {
		return nil, nil, nil, err
	}
	tags, next, more, err := pageOf(s, account, P(r.value).meta().Tags, func(t resource.Tag) string { return t.Key }, marker, most, "tags", t.kind, name)
	return append([]api.Tag{}, tagsOf(tags)...), next, more, err
}

// none is the answer of an operation that answers nothing.
type none = struct{}

// TagUser adds tags to a user.
func (s *Service) TagUser(ctx context.Context, call *aws.Call, in *api.TagUserRequest) (*none, error) {
	return &none{}, addTags(ctx, s.users, call.Account, value(in.UserName), in.Tags)
}

// UntagUser takes tags from a user.
func (s *Service) UntagUser(ctx context.Context, call *aws.Call, in *api.UntagUserRequest) (*none, error) {
	return &none{}, dropTags(ctx, s.users, call.Account, value(in.UserName), in.TagKeys)
}

// ListUserTags answers the tags of a user.
func (s *Service) ListUserTags(ctx context.Context, call *aws.Call, in *api.ListUserTagsRequest) (*api.ListUserTagsResponse, error) {
	tags, next, more, err := tagPage(ctx, s, s.users, call.Account, value(in.UserName), in.Marker, in.MaxItems)
	return &api.ListUserTagsResponse{Tags: tags, Marker: next, IsTruncated: more}, err
}

// TagRole adds tags to a role.
func (s *Service) TagRole(ctx context.Context, call *aws.Call, in *api.TagRoleRequest) (*none, error) {
	return &none{}, addTags(ctx, s.roles, call.Account, value(in.RoleName), in.Tags)
}

// UntagRole takes tags from a role.
func (s *Service) UntagRole(ctx context.Context, call *aws.Call, in *api.UntagRoleRequest) (*none, error) {
	return &none{}, dropTags(ctx, s.roles, call.Account, value(in.RoleName), in.TagKeys)
}

// ListRoleTags answers the tags of a role.
func (s *Service) ListRoleTags(ctx context.Context, call *aws.Call, in *api.ListRoleTagsRequest) (*api.ListRoleTagsResponse, error) {
	tags, next, more, err := tagPage(ctx, s, s.roles, call.Account, value(in.RoleName), in.Marker, in.MaxItems)
	return &api.ListRoleTagsResponse{Tags: tags, Marker: next, IsTruncated: more}, err
}

// TagInstanceProfile adds tags to an instance profile.
func (s *Service) TagInstanceProfile(ctx context.Context, call *aws.Call, in *api.TagInstanceProfileRequest) (*none, error) {
	return &none{}, addTags(ctx, s.profiles, call.Account, value(in.InstanceProfileName), in.Tags)
}

// UntagInstanceProfile takes tags from an instance profile.
func (s *Service) UntagInstanceProfile(ctx context.Context, call *aws.Call, in *api.UntagInstanceProfileRequest) (*none, error) {
	return &none{}, dropTags(ctx, s.profiles, call.Account, value(in.InstanceProfileName), in.TagKeys)
}

// ListInstanceProfileTags answers the tags of an instance profile.
func (s *Service) ListInstanceProfileTags(ctx context.Context, call *aws.Call, in *api.ListInstanceProfileTagsRequest) (*api.ListInstanceProfileTagsResponse, error) {
	tags, next, more, err := tagPage(ctx, s, s.profiles, call.Account, value(in.InstanceProfileName), in.Marker, in.MaxItems)
	return &api.ListInstanceProfileTagsResponse{Tags: tags, Marker: next, IsTruncated: more}, err
}

// TagPolicy adds tags to a managed policy of the account.
func (s *Service) TagPolicy(ctx context.Context, call *aws.Call, in *api.TagPolicyRequest) (*none, error) {
	name, err := s.ownPolicy(ctx, call.Account, value(in.PolicyArn))
	if err != nil {
		return nil, err
	}
	return &none{}, addTags(ctx, s.policies, call.Account, name, in.Tags)
}

// UntagPolicy takes tags from a managed policy of the account.
func (s *Service) UntagPolicy(ctx context.Context, call *aws.Call, in *api.UntagPolicyRequest) (*none, error) {
	name, err := s.ownPolicy(ctx, call.Account, value(in.PolicyArn))
	if err != nil {
		return nil, err
	}
	return &none{}, dropTags(ctx, s.policies, call.Account, name, in.TagKeys)
}

// ListPolicyTags returns the tags of a managed policy. AWS managed policies have none.
func (s *Service) ListPolicyTags(ctx context.Context, call *aws.Call, in *api.ListPolicyTagsRequest) (*api.ListPolicyTagsResponse, error) {
	if managed.Find(value(in.PolicyArn)) != nil {
		return &api.ListPolicyTagsResponse{Tags: []api.Tag{}, IsTruncated: new(false)}, nil
	}
	name, err := s.ownPolicy(ctx, call.Account, value(in.PolicyArn))
	if err != nil {
		return nil, err
	}
	tags, next, more, err := tagPage(ctx, s, s.policies, call.Account, name, in.Marker, in.MaxItems)
	return &api.ListPolicyTagsResponse{Tags: tags, Marker: next, IsTruncated: more}, err
}

// TagOpenIDConnectProvider adds tags to an OIDC provider.
func (s *Service) TagOpenIDConnectProvider(ctx context.Context, call *aws.Call, in *api.TagOpenIDConnectProviderRequest) (*none, error) {
	name, err := providerName(call.Account, kindOIDC, value(in.OpenIDConnectProviderArn))
	if err != nil {
		return nil, err
	}
	return &none{}, addTags(ctx, s.oidc, call.Account, name, in.Tags)
}

// UntagOpenIDConnectProvider takes tags from an OIDC provider.
func (s *Service) UntagOpenIDConnectProvider(ctx context.Context, call *aws.Call, in *api.UntagOpenIDConnectProviderRequest) (*none, error) {
	name, err := providerName(call.Account, kindOIDC, value(in.OpenIDConnectProviderArn))
	if err != nil {
		return nil, err
	}
	return &none{}, dropTags(ctx, s.oidc, call.Account, name, in.TagKeys)
}

// ListOpenIDConnectProviderTags answers the tags of an OIDC provider.
func (s *Service) ListOpenIDConnectProviderTags(ctx context.Context, call *aws.Call, in *api.ListOpenIDConnectProviderTagsRequest) (*api.ListOpenIDConnectProviderTagsResponse, error) {
	name, err := providerName(call.Account, kindOIDC, value(in.OpenIDConnectProviderArn))
	if err != nil {
		return nil, err
	}
	tags, next, more, err := tagPage(ctx, s, s.oidc, call.Account, name, in.Marker, in.MaxItems)
	return &api.ListOpenIDConnectProviderTagsResponse{Tags: tags, Marker: next, IsTruncated: more}, err
}

// TagSAMLProvider adds tags to a SAML provider.
func (s *Service) TagSAMLProvider(ctx context.Context, call *aws.Call, in *api.TagSAMLProviderRequest) (*none, error) {
	name, err := providerName(call.Account, kindSAML, value(in.SAMLProviderArn))
	if err != nil {
		return nil, err
	}
	return &none{}, addTags(ctx, s.saml, call.Account, name, in.Tags)
}

// UntagSAMLProvider takes tags from a SAML provider.
func (s *Service) UntagSAMLProvider(ctx context.Context, call *aws.Call, in *api.UntagSAMLProviderRequest) (*none, error) {
	name, err := providerName(call.Account, kindSAML, value(in.SAMLProviderArn))
	if err != nil {
		return nil, err
	}
	return &none{}, dropTags(ctx, s.saml, call.Account, name, in.TagKeys)
}

// ListSAMLProviderTags answers the tags of a SAML provider.
func (s *Service) ListSAMLProviderTags(ctx context.Context, call *aws.Call, in *api.ListSAMLProviderTagsRequest) (*api.ListSAMLProviderTagsResponse, error) {
	name, err := providerName(call.Account, kindSAML, value(in.SAMLProviderArn))
	if err != nil {
		return nil, err
	}
	tags, next, more, err := tagPage(ctx, s, s.saml, call.Account, name, in.Marker, in.MaxItems)
	return &api.ListSAMLProviderTagsResponse{Tags: tags, Marker: next, IsTruncated: more}, err
}

// TagServerCertificate adds tags to a server certificate.
func (s *Service) TagServerCertificate(ctx context.Context, call *aws.Call, in *api.TagServerCertificateRequest) (*none, error) {
	return &none{}, addTags(ctx, s.certs, call.Account, value(in.ServerCertificateName), in.Tags)
}

// UntagServerCertificate takes tags from a server certificate.
func (s *Service) UntagServerCertificate(ctx context.Context, call *aws.Call, in *api.UntagServerCertificateRequest) (*none, error) {
	return &none{}, dropTags(ctx, s.certs, call.Account, value(in.ServerCertificateName), in.TagKeys)
}

// ListServerCertificateTags answers the tags of a server certificate.
func (s *Service) ListServerCertificateTags(ctx context.Context, call *aws.Call, in *api.ListServerCertificateTagsRequest) (*api.ListServerCertificateTagsResponse, error) {
	tags, next, more, err := tagPage(ctx, s, s.certs, call.Account, value(in.ServerCertificateName), in.Marker, in.MaxItems)
	return &api.ListServerCertificateTagsResponse{Tags: tags, Marker: next, IsTruncated: more}, err
}
