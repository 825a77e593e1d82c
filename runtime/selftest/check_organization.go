package selftest

import (
	"context"
	"fmt"

	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/runtime/operator"
)

// controlPolicy denies an action that no other check needs.
const controlPolicy = `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"iam:ListAccountAliases",
	"Resource":"*","Condition":{"StringEquals":{"aws:PrincipalOrgID":%q}}}}`

// checkOrganization checks that the node's gateway applies a service control policy to the account's administrator.
func (s *session) checkOrganization(ctx context.Context, t *target) error {
	if err := s.requireFormat(ctx, formats.Organization); err != nil {
		return err
	}
	gateway, err := s.gatewayOf(ctx, t)
	if err != nil {
		return err
	}
	if err := s.controlPolicy(); err != nil {
		return err
	}
	err = s.settle(ctx, func(ctx context.Context) error {
		err := gateway.query(ctx, "iam", "ListAccountAliases", nil, nil)
		return expectDenial(err, "explicit deny in a service control policy")
	})
	if err != nil {
		return during("under a service control policy", err)
	}
	return gateway.call(ctx, "organizations", "DescribeOrganization", object{}, nil) // other actions stay allowed
}

// attachControlPolicy limits only the temporary account, whose deletion removes the policy.
func (s *session) attachControlPolicy(ctx context.Context) error {
	var out struct{ Organization struct{ ID string } }
	if err := s.api.call(ctx, "organizations", "DescribeOrganization", object{}, &out); err != nil {
		return err
	}
	err := retryUnavailable(ctx, func() error {
		policies, err := operator.OpenControlPolicies(ctx, s.cfg, s.conn)
		if err != nil {
			return err
		}
		return policies.LimitTemporaryAccount(ctx, s.account, fmt.Appendf(nil, controlPolicy, out.Organization.ID))
	})
	return during("attach a service control policy", err)
}
