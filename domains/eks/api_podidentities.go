package eks

import (
	"cmp"
	"context"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/eks"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

func (p *podIdentity) describe(cluster *string) *api.PodIdentityAssociation {
	if p == nil {
		return nil
	}
	return &api.PodIdentityAssociation{
		AssociationId: &p.Name, AssociationArn: &p.ARN, ClusterName: cluster, Namespace: &p.Namespace,
		ServiceAccount: &p.ServiceAccount, RoleArn: &p.Role, DisableSessionTags: &p.NoSessionTags,
		OwnerArn: resource.Optional(p.Addon), CreatedAt: &p.Created, ModifiedAt: &p.Modified, Tags: resource.TagMap(p.Tags),
	}
}

// checkPodRole leaves the trust policy to the time of use, because its conditions may be about the pod.
func (s *Service) checkPodRole(ctx context.Context, call *aws.Call, role string) error {
	p, err := s.resolve(ctx, role)
	if refusal(err) != nil || err == nil && (p.arn != role || !strings.HasPrefix(role, "arn:aws:iam::"+call.Account+":role/")) {
		return invalid("Role provided in the request does not exist in this account: %s", resource.Clip(role))
	}
	return err
}

func checkPlainSession(targetRole, policy *string) error {
	if value(targetRole) != "" || value(policy) != "" {
		return unsupported("targetRoleArn and policy in pod identity associations")
	}
	return nil
}

func (c *change) associate(draft podIdentity, o origin) (*podIdentity, error) {
	if !isSubdomain(draft.ServiceAccount) || !isSubdomain(draft.Namespace) || !namespacePattern.MatchString(draft.Namespace) {
		return nil, invalid("namespace and serviceAccount must be valid Kubernetes names.")
	}
	draft.Name = resource.NewID("a-")
	return create(c, draft, o, func(p *podIdentity) error {
		for _, other := range within[podIdentity](c.now(), c.cluster.ID) {
			if other.Namespace == p.Namespace && other.ServiceAccount == p.ServiceAccount {
				return inUse("Association already exists: %s", other.Name)
			}
		}
		return nil
	})
}

// CreatePodIdentityAssociation gives the new pods of a service account a role.
func (s *Service) CreatePodIdentityAssociation(ctx context.Context, call *aws.Call,
	in *api.CreatePodIdentityAssociationRequest) (*api.CreatePodIdentityAssociationResponse, error) {
	if err := cmp.Or(checkPlainSession(in.TargetRoleArn, in.Policy), s.checkPodRole(ctx, call, *in.RoleArn)); err != nil {
		return nil, err
	}
	p, err := actOn(ctx, s, call, in.ClusterName, func(c *change) (*podIdentity, error) {
		return c.associate(podIdentity{
			Namespace: *in.Namespace, ServiceAccount: *in.ServiceAccount, Role: *in.RoleArn, NoSessionTags: value(in.DisableSessionTags),
		}, origin{in, in.ClientRequestToken, in.Tags})
	})
	return &api.CreatePodIdentityAssociationResponse{Association: p.describe(in.ClusterName)}, err
}

// DescribePodIdentityAssociation returns an association.
func (s *Service) DescribePodIdentityAssociation(ctx context.Context, call *aws.Call,
	in *api.DescribePodIdentityAssociationRequest) (*api.DescribePodIdentityAssociationResponse, error) {
	_, p, err := fetch[podIdentity](ctx, s, call, in.ClusterName, in.AssociationId)
	return &api.DescribePodIdentityAssociationResponse{Association: p.describe(in.ClusterName)}, err
}

// ListPodIdentityAssociations lists those of a cluster, a namespace or a service account.
func (s *Service) ListPodIdentityAssociations(ctx context.Context, call *aws.Call,
	in *api.ListPodIdentityAssociationsRequest) (*api.ListPodIdentityAssociationsResponse, error) {
	v, err := s.view(ctx, call, in.ClusterName)
	if err != nil {
		return nil, err
	}
	all := filtered(within[podIdentity](v.Snapshot, v.cluster.ID), func(p *podIdentity) bool {
		return cmp.Or(value(in.Namespace), p.Namespace) == p.Namespace &&
			cmp.Or(value(in.ServiceAccount), p.ServiceAccount) == p.ServiceAccount
	})
	filters := []*string{in.ClusterName, in.Namespace, in.ServiceAccount}
	items, next, err := page(s, call, paging{api.OpListPodIdentityAssociations, in.MaxResults, in.NextToken, filters}, all, nameOf)
	summaries := mapped(items, func(p *podIdentity) api.PodIdentityAssociationSummary {
		return api.PodIdentityAssociationSummary{
			AssociationId: &p.Name, AssociationArn: &p.ARN, ClusterName: in.ClusterName, Namespace: &p.Namespace,
			ServiceAccount: &p.ServiceAccount, OwnerArn: resource.Optional(p.Addon),
		}
	})
	return &api.ListPodIdentityAssociationsResponse{Associations: summaries, NextToken: next}, err
}

// UpdatePodIdentityAssociation applies to the credentials that pods fetch from now on.
func (s *Service) UpdatePodIdentityAssociation(ctx context.Context, call *aws.Call,
	in *api.UpdatePodIdentityAssociationRequest) (*api.UpdatePodIdentityAssociationResponse, error) {
	err := checkPlainSession(in.TargetRoleArn, in.Policy)
	if err == nil && in.RoleArn != nil {
		err = s.checkPodRole(ctx, call, *in.RoleArn)
	}
	if err != nil {
		return nil, err
	}
	return actOn(ctx, s, call, in.ClusterName, func(c *change) (*api.UpdatePodIdentityAssociationResponse, error) {
		p, err := edit[podIdentity](c, in.AssociationId)
		if err == nil {
			p.Role, p.NoSessionTags = valueOr(in.RoleArn, p.Role), valueOr(in.DisableSessionTags, p.NoSessionTags)
			c.save(p)
		}
		return &api.UpdatePodIdentityAssociationResponse{Association: p.describe(in.ClusterName)}, err
	})
}

// DeletePodIdentityAssociation leaves the sessions that pods have until they expire.
func (s *Service) DeletePodIdentityAssociation(ctx context.Context, call *aws.Call,
	in *api.DeletePodIdentityAssociationRequest) (*api.DeletePodIdentityAssociationResponse, error) {
	return actOn(ctx, s, call, in.ClusterName, func(c *change) (*api.DeletePodIdentityAssociationResponse, error) {
		p, err := edit[podIdentity](c, in.AssociationId)
		if err == nil {
			c.Delete(p)
		}
		return &api.DeletePodIdentityAssociationResponse{Association: p.describe(in.ClusterName)}, err
	})
}
