package iam

import (
	"context"
	"slices"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/foundation/aws/policy"
)

// Sizes of documents, in characters that are no white space.
const (
	maxTrust       = 2048
	maxManaged     = 6144
	maxUserInline  = 2048
	maxRoleInline  = 10240
	maxGroupInline = 5120
)

// defaultSession is how long a session of a role may last unless the role says more, in seconds.
const defaultSession = 3600

func apiRole(r *roleRecord) *api.Role {
	return &api.Role{
		Arn: new(r.arn("role")), RoleId: new(r.ID), RoleName: new(r.Name), Path: new(r.Path), CreateDate: new(r.Created),
		AssumeRolePolicyDocument: encoded(r.shownTrust()), Description: optional(r.Description),
		MaxSessionDuration: new(r.MaxSession), PermissionsBoundary: apiBoundary(r.Boundary), Tags: tagsOf(r.Tags),
	}
}

// createdRole is a role as the operations that create one return it.
func createdRole(r *roleRecord) *api.Role {
	out := apiRole(r)
	out.AssumeRolePolicyDocument = encoded(r.Trust)
	out.MaxSessionDuration = nil
	return out
}

// listedRole is what lists show of a role: neither tags nor boundary. It is made once of a record, which all lists share
// until it changes.
func listedRole(r *roleRecord) api.Role {
	out := r.listed.Load()
	if out == nil {
		out = apiRole(r)
		out.Tags, out.PermissionsBoundary = nil, nil
		r.listed.Store(out)
	}
	return *out
}

// checkDocument refuses a document that is too long or that cannot be read.
func checkDocument(document string, kind policy.Kind, quota string, limit int) error {
	if size(document) > limit {
		return exceeded(quota, limit)
	}
	if _, err := policy.ParseNew(document, kind); err != nil {
		return aws.Errorf(api.CodeMalformedPolicyDocumentException, "%s", err)
	}
	return nil
}

func checkTrust(document string) error {
	return checkDocument(document, policy.Trust, "ACLSizePerRole", maxTrust)
}

// CreateRole makes a role.
func (s *Service) CreateRole(ctx context.Context, call *aws.Call, in *api.CreateRoleRequest) (*api.CreateRoleResponse, error) {
	h, err := newHead(call.Account, idRole, value(in.RoleName), in.Path, in.Tags)
	if err != nil {
		return nil, err
	}
	if reservedPath(h.Path) {
		return nil, invalid("Paths that begin with /aws-service-role/ are for service-linked roles; use CreateServiceLinkedRole.")
	}
	r := &roleRecord{head: h, Trust: value(in.AssumeRolePolicyDocument), Description: value(in.Description), MaxSession: defaultSession}
	if in.MaxSessionDuration != nil {
		r.MaxSession = *in.MaxSessionDuration
	}
	if err := checkTrust(r.Trust); err != nil {
		return nil, err
	}
	if r.TrustIDs, err = s.trustedIDs(ctx, r.Trust); err != nil {
		return nil, err
	}
	if err := createBounded(ctx, s, s.roles, r, in.PermissionsBoundary); err != nil {
		return nil, err
	}
	return &api.CreateRoleResponse{Role: createdRole(r)}, nil
}

// GetRole answers one role.
func (s *Service) GetRole(ctx context.Context, call *aws.Call, in *api.GetRoleRequest) (*api.GetRoleResponse, error) {
	r, err := s.roles.get(ctx, call.Account, value(in.RoleName))
	if err != nil {
		return nil, err
	}
	shown, err := s.asShown(ctx, r.value)
	if err != nil {
		return nil, err
	}
	out := apiRole(shown[0])
	used, err := s.lastUse(ctx, call.Account, r.value.ID)
	if err != nil {
		return nil, err
	}
	out.RoleLastUsed = &api.RoleLastUsed{}
	if used != nil {
		out.RoleLastUsed = &api.RoleLastUsed{LastUsedDate: new(used.At), Region: optional(used.Region)}
	}
	return &api.GetRoleResponse{Role: out}, nil
}

// ListRoles answers the roles below a path.
func (s *Service) ListRoles(ctx context.Context, call *aws.Call, in *api.ListRolesRequest) (*api.ListRolesResponse, error) {
	roles, err := s.roles.list(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	page, next, more, err := pageOf(s, call.Account, under(roles, in.PathPrefix), nameOf, in.Marker, in.MaxItems, "roles", value(in.PathPrefix))
	if err != nil {
		return nil, err
	}
	page, err = s.asShown(ctx, page...)
	return &api.ListRolesResponse{Roles: each(page, listedRole), Marker: next, IsTruncated: more}, err
}

// changeRole changes a role that is no service-linked one.
func (s *Service) changeRole(ctx context.Context, account, name string, change func(*roleRecord) error) (*roleRecord, error) {
	return s.roles.change(ctx, account, name, func(r *roleRecord) error {
		if err := modifiable(r); err != nil {
			return err
		}
		return change(r)
	})
}

// UpdateRole changes the description and the longest session of a role.
func (s *Service) UpdateRole(ctx context.Context, call *aws.Call, in *api.UpdateRoleRequest) (*api.UpdateRoleResponse, error) {
	_, err := s.roles.change(ctx, call.Account, value(in.RoleName), func(r *roleRecord) error {
		if in.Description != nil { // also that of a service-linked role
			r.Description = *in.Description
		}
		if in.MaxSessionDuration != nil {
			if err := modifiable(r); err != nil {
				return err
			}
			r.MaxSession = *in.MaxSessionDuration
		}
		return nil
	})
	return &api.UpdateRoleResponse{}, err
}

// UpdateRoleDescription changes the description of a role.
func (s *Service) UpdateRoleDescription(ctx context.Context, call *aws.Call, in *api.UpdateRoleDescriptionRequest) (*api.UpdateRoleDescriptionResponse, error) {
	r, err := s.roles.change(ctx, call.Account, value(in.RoleName), func(r *roleRecord) error {
		r.Description = value(in.Description)
		return nil
	})
	if err != nil {
		return nil, err
	}
	shown, err := s.asShown(ctx, r)
	if err != nil {
		return nil, err
	}
	return &api.UpdateRoleDescriptionResponse{Role: apiRole(shown[0])}, nil
}

// UpdateAssumeRolePolicy changes the trust policy of a role.
func (s *Service) UpdateAssumeRolePolicy(ctx context.Context, call *aws.Call, in *api.UpdateAssumeRolePolicyRequest) (*none, error) {
	document := value(in.PolicyDocument)
	if err := checkTrust(document); err != nil {
		return nil, err
	}
	ids, err := s.trustedIDs(ctx, document)
	if err != nil {
		return nil, err
	}
	_, err = s.changeRole(ctx, call.Account, value(in.RoleName), func(r *roleRecord) error {
		r.Trust, r.TrustIDs = document, ids
		return nil
	})
	return &none{}, err
}

// DeleteRole deletes a role that has no policies and is in no instance profile.
func (s *Service) DeleteRole(ctx context.Context, call *aws.Call, in *api.DeleteRoleRequest) (*none, error) {
	return &none{}, s.deleteRole(ctx, call.Account, value(in.RoleName), modifiable)
}

func (s *Service) deleteRole(ctx context.Context, account, name string, may func(*roleRecord) error) error {
	id := ""
	err := s.roles.remove(ctx, account, name, func(b *batch, r *roleRecord) error {
		id = r.ID
		switch err := may(r); {
		case err != nil:
			return err
		case len(r.Attached) > 0 && r.Service == "":
			return conflict("Cannot delete entity, must detach all policies first.")
		case len(r.Inline) > 0:
			return conflict("Cannot delete entity, must delete policies first.")
		}
		in := func(p *referrer) bool { return p.Role == r.Name }
		err := s.unreferred(ctx, b, &r.links, in, conflict("Cannot delete entity, must remove roles from instance profile first."))
		if err != nil || len(r.Referrers) > 0 {
			return err
		}
		return s.refer(ctx, b, account, r.policies(), key(account, kindRole, name), "")
	})
	if err != nil {
		return err
	}
	if err := s.used.Delete(ctx, usedKey(account, id)); err != nil {
		return storeError("delete", usedKey(account, id), err)
	}
	return nil
}

func apiProfile(p *profileRecord, role *roleRecord) api.InstanceProfile {
	out := api.InstanceProfile{
		Arn: new(p.arn("instance-profile")), InstanceProfileId: new(p.ID), InstanceProfileName: new(p.Name), Path: new(p.Path),
		CreateDate: new(p.Created), Roles: []api.Role{}, Tags: tagsOf(p.Tags),
	}
	if role != nil {
		out.Roles = append(out.Roles, listedRole(role))
	}
	return out
}

// CreateInstanceProfile makes an instance profile without a role.
func (s *Service) CreateInstanceProfile(ctx context.Context, call *aws.Call, in *api.CreateInstanceProfileRequest) (*api.CreateInstanceProfileResponse, error) {
	h, err := newHead(call.Account, idProfile, value(in.InstanceProfileName), in.Path, in.Tags)
	if err != nil {
		return nil, err
	}
	p := &profileRecord{head: h}
	if err := s.profiles.create(ctx, p); err != nil {
		return nil, err
	}
	return &api.CreateInstanceProfileResponse{InstanceProfile: new(apiProfile(p, nil))}, nil
}

// GetInstanceProfile answers an instance profile with its role.
func (s *Service) GetInstanceProfile(ctx context.Context, call *aws.Call, in *api.GetInstanceProfileRequest) (*api.GetInstanceProfileResponse, error) {
	r, err := s.profiles.get(ctx, call.Account, value(in.InstanceProfileName))
	if err != nil {
		return nil, err
	}
	var role *roleRecord
	if r.value.Role != "" {
		found, err := s.roles.get(ctx, call.Account, r.value.Role)
		if err != nil {
			return nil, err
		}
		shown, err := s.asShown(ctx, found.value)
		if err != nil {
			return nil, err
		}
		role = shown[0]
	}
	return &api.GetInstanceProfileResponse{InstanceProfile: new(apiProfile(r.value, role))}, nil
}

// profilesWithRoles returns the API's form of instance profiles.
func (s *Service) profilesWithRoles(ctx context.Context, account string, profiles []*profileRecord) ([]api.InstanceProfile, error) {
	roles, err := s.roles.list(ctx, account)
	if err != nil {
		return nil, err
	}
	roles = slices.DeleteFunc(roles, func(r *roleRecord) bool {
		return !slices.ContainsFunc(profiles, func(p *profileRecord) bool { return p.Role == r.Name })
	})
	if roles, err = s.asShown(ctx, roles...); err != nil {
		return nil, err
	}
	return each(profiles, func(p *profileRecord) api.InstanceProfile {
		var role *roleRecord
		if i := slices.IndexFunc(roles, func(r *roleRecord) bool { return r.Name == p.Role }); i >= 0 {
			role = roles[i]
		}
		return apiProfile(p, role)
	}), nil
}

// ListInstanceProfiles answers the instance profiles below a path.
func (s *Service) ListInstanceProfiles(ctx context.Context, call *aws.Call, in *api.ListInstanceProfilesRequest) (*api.ListInstanceProfilesResponse, error) {
	profiles, err := s.profiles.list(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	page, next, more, err := pageOf(s, call.Account, under(profiles, in.PathPrefix), nameOf, in.Marker, in.MaxItems, "profiles", value(in.PathPrefix))
	if err != nil {
		return nil, err
	}
	out, err := s.profilesWithRoles(ctx, call.Account, page)
	return &api.ListInstanceProfilesResponse{InstanceProfiles: out, Marker: next, IsTruncated: more}, err
}

// ListInstanceProfilesForRole answers the instance profiles that a role is in.
func (s *Service) ListInstanceProfilesForRole(ctx context.Context, call *aws.Call, in *api.ListInstanceProfilesForRoleRequest) (*api.ListInstanceProfilesForRoleResponse, error) {
	r, err := s.roles.get(ctx, call.Account, value(in.RoleName))
	if err != nil {
		return nil, err
	}
	profiles, err := s.profiles.list(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	profiles = slices.DeleteFunc(profiles, func(p *profileRecord) bool { return p.Role != r.value.Name })
	page, next, more, err := pageOf(s, call.Account, profiles, nameOf, in.Marker, in.MaxItems, "profiles of", r.value.ID)
	if err != nil {
		return nil, err
	}
	shown, err := s.asShown(ctx, r.value)
	if err != nil {
		return nil, err
	}
	return &api.ListInstanceProfilesForRoleResponse{
		InstanceProfiles: each(page, func(p *profileRecord) api.InstanceProfile { return apiProfile(p, shown[0]) }), Marker: next, IsTruncated: more,
	}, nil
}

// DeleteInstanceProfile deletes an instance profile without role.
func (s *Service) DeleteInstanceProfile(ctx context.Context, call *aws.Call, in *api.DeleteInstanceProfileRequest) (*none, error) {
	return &none{}, s.profiles.remove(ctx, call.Account, value(in.InstanceProfileName), func(_ *batch, p *profileRecord) error {
		if p.Role != "" {
			return conflict("Cannot delete entity, must remove roles from instance profile first.")
		}
		return nil
	})
}

// AddRoleToInstanceProfile puts a role into an instance profile, which has room for one.
func (s *Service) AddRoleToInstanceProfile(ctx context.Context, call *aws.Call, in *api.AddRoleToInstanceProfileRequest) (*none, error) {
	_, err := s.profiles.write(ctx, call.Account, value(in.InstanceProfileName), func(b *batch, p *row[profileRecord]) error {
		r, err := note(ctx, b, s.roles, call.Account, value(in.RoleName), "", p.key)
		if err != nil {
			return err
		}
		if p.value.Role != "" {
			return exceeded("InstanceSessionsPerInstanceProfile", 1)
		}
		p.value.Role = r.Name
		return modifiable(r)
	})
	return &none{}, err
}

// RemoveRoleFromInstanceProfile takes the role out of an instance profile.
func (s *Service) RemoveRoleFromInstanceProfile(ctx context.Context, call *aws.Call, in *api.RemoveRoleFromInstanceProfileRequest) (*none, error) {
	role := value(in.RoleName)
	_, err := s.profiles.write(ctx, call.Account, value(in.InstanceProfileName), func(b *batch, p *row[profileRecord]) error {
		if p.value.Role != role {
			return notFound(kindRole, role)
		}
		p.value.Role = ""
		_, err := note(ctx, b, s.roles, call.Account, role, p.key, "")
		return err
	})
	return &none{}, err
}
