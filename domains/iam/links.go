package iam

import (
	"context"
	"errors"
	"slices"

	"github.com/mulgadc/spinifex/domains/iam/managed"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// A user, role or group refers to managed policies, a user to groups, an instance profile to a role. The one that
// refers carries the truth. What is referred to (a target) has the keys of those that refer, and is written with them
// in one batch; a deletion looks at each of them and is one batch with them, too.
//
// Nodes of earlier releases write a target first, then the one that refers, then remove what is too much. For their
// sake each key has a token, which is another one for each reference, and a deletion writes anew what does not refer:
// whoever has read it before fails.

// target is a pointer to a record that is referred to.
type target[T any] interface {
	entity[T]
	linked() *links
}

// note has a record know who refers to it: the record of the key is in the place of that of was, "" for none.
func note[T any, P target[T]](ctx context.Context, b *batch, t *table[T, P], account, name, was, is string) (P, error) {
	r, err := t.get(ctx, account, name)
	if err != nil {
		return nil, err
	}
	l := P(r.value).linked()
	delete(l.Referrers, was)
	if is != "" {
		if l.Referrers == nil {
			l.Referrers = map[string]string{}
		}
		if l.Referrers[is], err = newID(""); err != nil {
			return nil, err
		}
	}
	return P(r.value), t.put(b, r)
}

// refer has managed policies know a user, group or role, as note does. What is new must be attachable.
func (s *Service) refer(ctx context.Context, b *batch, account string, arns []string, was, is string) error {
	for _, arn := range arns {
		if name, local := localPolicy(account, arn); local {
			p, err := note(ctx, b, s.policies, account, name, was, is)
			switch {
			case code(err) == api.CodeNoSuchEntityException, err == nil && p.arn("policy") != arn:
				if was == "" {
					return notFound(kindPolicy, arn)
				}
			case err != nil:
				return err
			}
			continue
		}
		if was != "" {
			continue
		}
		if err := s.checkAttachable(ctx, account, arn); err != nil {
			return err
		}
		if reservedPath(managed.Find(arn).Path) {
			return aws.Errorf(api.CodePolicyNotAttachableException, "Cannot attach a Service Role Policy to a Customer Role.")
		}
	}
	return nil
}

// referrer is what a deletion looks at of a user, group, role or instance profile.
type referrer struct {
	head
	grants
	Groups []string `json:"groups,omitzero"`
	Role   string   `json:"role,omitzero"`
}

// unreferred puts into a batch that no record that a target names refers to it; one that does is inUse. Those that it
// has looked at are no longer among the target's; where others are left, which did not fit, the target cannot go yet
// (table.remove).
func (s *Service) unreferred(ctx context.Context, b *batch, l *links, refers func(*referrer) bool, inUse error) error {
	for k := range l.Referrers {
		if len(*b) >= kvstore.MaxWrites-2 { // the target itself is one more, and what that refers to
			break
		}
		r, err := s.referrers.fetch(ctx, k)
		switch {
		case errors.Is(err, kvstore.ErrNotFound):
			b.delete(k, 0)
		case err != nil:
			return err
		case refers(r.value):
			return inUse
		default:
			b.write(k, r.raw, r.rev)
		}
		delete(l.Referrers, k)
	}
	return nil
}

// policies are the ARNs of the managed policies that grants name, each once.
func (g *grants) policies() []string {
	all := append(slices.Clone(g.Attached), g.Boundary)
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(arn string) bool { return arn == "" })
}

// code is the code of an *aws.Error, or "".
func code(err error) string {
	if e, ok := errors.AsType[*aws.Error](err); ok {
		return e.Code
	}
	return ""
}
