package iam

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/iam/managed"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/foundation/aws/policy"
)

// maxAttached is how many managed policies a user, group or role may have.
const maxAttached = 10

// holder is a pointer to a user, group or role.
type holder[T any] interface {
	entity[T]
	held() *grants
}

// inlineQuota is the quota of the inline policies of a kind: all of them together.
func inlineQuota(kind string) (name string, limit int) {
	switch kind {
	case kindUser:
		return "UserPolicySize", maxUserInline
	case kindGroup:
		return "GroupPolicySize", maxGroupInline
	}
	return "RolePolicySize", maxRoleInline
}

// guard refuses to change the policies of a service-linked role.
func guard(v any) error {
	if r, ok := v.(*roleRecord); ok {
		return modifiable(r)
	}
	return nil
}

// putInline adds or replaces an inline policy.
func putInline[T any, P holder[T]](ctx context.Context, t *table[T, P], account, name, policyName, document string) error {
	quota, limit := inlineQuota(t.kind)
	if err := checkDocument(document, policy.Identity, quota, limit); err != nil {
		return err
	}
	_, err := t.change(ctx, account, name, func(v P) error {
		if err := guard(v); err != nil {
			return err
		}
		g := v.held()
		if g.Inline == nil {
			g.Inline = map[string]string{}
		}
		g.Inline[policyName] = document
		all := 0
		for _, d := range g.Inline {
			all += size(d)
		}
		if all > limit {
			return aws.Errorf(api.CodeLimitExceededException, "Maximum policy size of %d bytes exceeded for %s %s", limit, t.kind, name)
		}
		return nil
	})
	return err
}

func noSuchInline(kind, name, policyName string) *aws.Error {
	return aws.Errorf(api.CodeNoSuchEntityException, "The %s policy with name %s cannot be found for %s %s.", kind, policyName, kind, name)
}

// getInline reads an inline policy.
func getInline[T any, P holder[T]](ctx context.Context, t *table[T, P], account, name, policyName string) (string, error) {
	r, err := t.get(ctx, account, name)
	if err != nil {
		return "", err
	}
	document, ok := P(r.value).held().Inline[policyName]
	if !ok {
		return "", noSuchInline(t.kind, name, policyName)
	}
	return document, nil
}

// dropInline deletes an inline policy.
func dropInline[T any, P holder[T]](ctx context.Context, t *table[T, P], account, name, policyName string) error {
	_, err := t.change(ctx, account, name, func(v P) error {
		if err := guard(v); err != nil {
			return err
		}
		if _, ok := v.held().Inline[policyName]; !ok {
			return noSuchInline(t.kind, name, policyName)
		}
		delete(v.held().Inline, policyName)
		return nil
	})
	return err
}

// listInline returns one page of the names of the inline policies.
func listInline[T any, P holder[T]](ctx context.Context, s *Service, t *table[T, P], account, name string, marker *string, most *int32) ([]string, *string, *bool, error) {
	r, err := t.get(ctx, account, name)
	if err != nil {
		return nil, nil, nil, err
	}
	names := slices.Collect(maps.Keys(P(r.value).held().Inline))
	page, next, more, err := pageOf(s, account, names, strings.ToLower, marker, most, "inline", t.kind, name)
	return append([]string{}, page...), next, more, err
}

// checkAttachable is NoSuchEntity for a managed policy that is not there.
func (s *Service) checkAttachable(ctx context.Context, account, arn string) error {
	if managed.Find(arn) != nil {
		return nil
	}
	_, err := s.ownPolicy(ctx, account, arn)
	return err
}

// changeGrants changes the managed policies of a user, group or role. Those of the account learn in the same batch who has them.
func changeGrants[T any, P holder[T]](ctx context.Context, s *Service, t *table[T, P], account, name string, change func(*grants) error) error {
	_, err := t.write(ctx, account, name, func(b *batch, r *row[T]) error {
		if err := guard(r.value); err != nil {
			return err
		}
		g := P(r.value).held()
		was := g.policies()
		if err := change(g); err != nil {
			return err
		}
		is := g.policies()
		if err := s.refer(ctx, b, account, without(is, was), "", r.key); err != nil {
			return err
		}
		return s.refer(ctx, b, account, without(was, is), r.key, "")
	})
	return err
}

func without(list, others []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool { return slices.Contains(others, s) })
}

func attach[T any, P holder[T]](ctx context.Context, s *Service, t *table[T, P], account, name, arn string) error {
	return changeGrants(ctx, s, t, account, name, func(g *grants) error {
		if slices.Contains(g.Attached, arn) {
			return nil
		}
		if len(g.Attached) >= maxAttached {
			return exceeded("PoliciesPer"+strings.ToUpper(t.kind[:1])+t.kind[1:], maxAttached)
		}
		g.Attached = append(g.Attached, arn)
		return nil
	})
}

func detach[T any, P holder[T]](ctx context.Context, s *Service, t *table[T, P], account, name, arn string) error {
	return changeGrants(ctx, s, t, account, name, func(g *grants) error {
		n := len(g.Attached)
		if g.Attached = slices.DeleteFunc(g.Attached, func(a string) bool { return a == arn }); len(g.Attached) == n {
			return aws.Errorf(api.CodeNoSuchEntityException, "Policy %s was not found.", arn)
		}
		return nil
	})
}

// setBoundary gives a user or role a permission boundary in place of the one it has.
func setBoundary[T any, P holder[T]](ctx context.Context, s *Service, t *table[T, P], account, name, arn string) error {
	return changeGrants(ctx, s, t, account, name, func(g *grants) error { g.Boundary = arn; return nil })
}

// dropBoundary takes the permission boundary away.
func dropBoundary[T any, P holder[T]](ctx context.Context, s *Service, t *table[T, P], account, name string) error {
	return changeGrants(ctx, s, t, account, name, func(g *grants) error {
		if g.Boundary == "" {
			return aws.Errorf(api.CodeNoSuchEntityException, "The %s with name %s has no permissions boundary.", t.kind, name)
		}
		g.Boundary = ""
		return nil
	})
}

// attachedPage is one page of the managed policies of a user, group or role.
func attachedPage[T any, P holder[T]](ctx context.Context, s *Service, t *table[T, P], account, name string, pathPrefix, marker *string, most *int32) ([]api.AttachedPolicy, *string, *bool, error) {
	r, err := t.get(ctx, account, name)
	if err != nil {
		return nil, nil, nil, err
	}
	arns := slices.DeleteFunc(slices.Clone(P(r.value).held().Attached), func(arn string) bool {
		path, _ := policyPath(arn)
		return pathPrefix != nil && !strings.HasPrefix(path, *pathPrefix)
	})
	page, next, more, err := pageOf(s, account, arns, strings.ToLower, marker, most, "attached", t.kind, name, value(pathPrefix))
	return attachedPolicies(page), next, more, err
}

func attachedPolicies(arns []string) []api.AttachedPolicy {
	return each(arns, func(arn string) api.AttachedPolicy {
		_, name := policyPath(arn)
		return api.AttachedPolicy{PolicyArn: new(arn), PolicyName: new(name)}
	})
}
