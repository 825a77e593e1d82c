package iam

import (
	"context"
	"errors"
	"maps"
	"path"
	"strconv"
	"time"

	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
)

// PermitFor evaluates the policies of a role's session for a service that acts with it inside a daemon, where no
// Directory runs. It decides as a gateway does, on the role's records as they are at each call. tags is that of
// aws.Authorization.
func (s *Service) PermitFor(session *stsapi.Session, region string,
	tags func(context.Context, []string) (map[string]map[string]string, error)) aws.Permit {
	call := &aws.Call{Account: session.Account, Principal: session.Principal, UserID: session.UserID, Region: region}
	return func(ctx context.Context, p aws.Permission, on aws.ResourcePolicy) error {
		v, err := s.viewOfRole(ctx, session.Account, path.Base(session.Issuer))
		if err != nil {
			return err
		}
		now := time.Now()
		a := &aws.Authorization{
			Call: call, Session: session, Action: p.Action, Resources: []string{p.Resource}, Protocol: "json", Tags: tags,
			Conditions: map[string][]string{
				"aws:CurrentTime": {now.UTC().Format(time.RFC3339)}, "aws:EpochTime": {strconv.FormatInt(now.Unix(), 10)},
				"aws:RequestedRegion": {region}, "aws:SecureTransport": {"true"}, "s3:TlsVersion": {"1.3"},
			},
		}
		maps.Copy(a.Conditions, p.Conditions)
		if !on.IsZero() {
			a.Policies = map[string]aws.ResourcePolicy{p.Resource: on}
		}
		d := &Directory{view: v, seen: now, cache: s.compiled}
		err = d.weigh(ctx, a)
		if denied, ok := errors.AsType[*denial](err); ok {
			return d.answer(a, denied)
		}
		return err
	}
}

// viewOfRole reads a role and the account's own policies that it refers to.
func (s *Service) viewOfRole(ctx context.Context, account, name string) (*view, error) {
	role, err := s.roles.get(ctx, account, name)
	if err != nil {
		return nil, err
	}
	v := newView()
	v.roles[key(account, kindRole, name)] = role.value
	for _, arn := range append([]string{role.value.Boundary}, role.value.Attached...) {
		if name, own := localPolicy(account, arn); own {
			p, err := s.policyRow(ctx, account, arn)
			if err != nil {
				return nil, err
			}
			v.policies[key(account, kindPolicy, name)] = p.value
		}
	}
	return v, nil
}
