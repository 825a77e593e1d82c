package store

import (
	"context"
	"crypto/rand"
	"errors"
	"iter"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/btree"
)

const (
	// MaxPolicies is how many policies an account can have, not counting its groups' policies.
	MaxPolicies = 10

	accountPolicyRows = "p/"
	groupPolicyRows   = "q/"
)

// Refusals, after which no policy has changed.
var (
	ErrNoPolicy        = errors.New("no such resource policy")
	ErrTooManyPolicies = errors.New("too many resource policies")
	ErrPolicyRevision  = errors.New("the resource policy has another revision")
)

// PolicyRef names a resource policy: one of an account by its Name, or the only one of a Group.
type PolicyRef struct {
	Account string `json:"account"`
	Name    string `json:"name,omitzero"`
	Group   string `json:"group,omitzero"`
}

func (ref PolicyRef) key() string {
	if ref.Group != "" {
		return groupPolicyRows + ref.Account + "/" + ref.Group
	}
	return accountPolicyRows + ref.Account + "/" + ref.Name
}

func policyCountKey(account string) string { return countRows + accountPolicyRows + account }

// Policy is a resource policy. Only a group's policy has a Revision.
type Policy struct {
	PolicyRef
	Document string `json:"document"`
	Revision string `json:"revision,omitzero"`
	Updated  int64  `json:"updated"`
}

// PutPolicy creates or replaces a policy, and sets its revision and time. For a group's policy, expectedRevision must
// be the current one, or empty if there is no policy yet.
func (s *Store) PutPolicy(ctx context.Context, p *Policy, expectedRevision string) error {
	p.Updated = time.Now().UnixMilli()
	if p.Group == "" {
		return s.table.Update(ctx, p.key(), func(tx *btree.Tx) error {
			if _, exists := tx.Get(p.key()); !exists && tx.Count(policyCountKey(p.Account), 1) > MaxPolicies {
				return ErrTooManyPolicies
			}
			tx.Set(p.key(), p)
			return nil
		})
	}
	p.Revision = rand.Text()
	return s.withGroup(ctx, groupKey(p.Account, p.Group), func(tx *btree.Tx, _ *Group) error {
		current := ""
		if old := btree.Get[Policy](tx, p.key()); old != nil {
			current = old.Revision
		}
		if current != expectedRevision {
			return ErrPolicyRevision
		}
		tx.Set(p.key(), p)
		return nil
	})
}

// RemovePolicy removes a policy. For a group's policy, expectedRevision must be the current one.
func (s *Store) RemovePolicy(ctx context.Context, ref PolicyRef, expectedRevision string) error {
	return s.table.Update(ctx, ref.key(), func(tx *btree.Tx) error {
		old := btree.Get[Policy](tx, ref.key())
		switch {
		case old == nil:
			return ErrNoPolicy
		case ref.Group == "":
			tx.Count(policyCountKey(ref.Account), -1)
		case old.Revision != expectedRevision:
			return ErrPolicyRevision
		}
		tx.Delete(ref.key())
		return nil
	})
}

// AccountPolicies returns the policies that apply to all groups of an account, by name.
func (s *Store) AccountPolicies(ctx context.Context, account string) ([]*Policy, error) {
	return btree.All[Policy](ctx, s.table, accountPolicyRows+account+"/")
}

// EachGroupPolicy iterates over the policies of an account's groups, by group name.
func (s *Store) EachGroupPolicy(ctx context.Context, account string) iter.Seq2[*Policy, error] {
	return btree.Each[Policy](ctx, s.table, groupPolicyRows+account+"/")
}

// GroupPolicies returns the policy of a group if it has one, or all groups' policies if the name is empty.
func (s *Store) GroupPolicies(ctx context.Context, account, group string) ([]*Policy, error) {
	if group == "" {
		return btree.All[Policy](ctx, s.table, groupPolicyRows+account+"/")
	}
	p, err := btree.Load[Policy](ctx, s.table, PolicyRef{Account: account, Group: group}.key())
	if p == nil {
		return nil, err
	}
	return []*Policy{p}, err
}

// EachPolicy iterates over the policies of an account and its groups, or of all accounts if it is empty.
func (s *Store) EachPolicy(ctx context.Context, account string) iter.Seq2[*Policy, error] {
	return func(yield func(*Policy, error) bool) {
		for _, rows := range []string{accountPolicyRows, groupPolicyRows} {
			for p, err := range btree.Each[Policy](ctx, s.table, rows+account) {
				if !yield(p, err) {
					return
				}
			}
		}
	}
}
