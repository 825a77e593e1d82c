package iam

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/iam/iamapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// What STS asks of IAM. Whatever is not there is iamapi.ErrNotFound.

// absent turns NoSuchEntity into iamapi.ErrNotFound.
func absent(err error) error {
	if code(err) == api.CodeNoSuchEntityException {
		return iamapi.ErrNotFound
	}
	return err
}

// Role returns the role of an ARN, if its account may do anything at present.
func (s *Service) Role(ctx context.Context, arn string) (*iamapi.Role, error) {
	a, err := aws.ParseARN(arn)
	if err != nil || !aws.IsAccount(a.Account) {
		return nil, iamapi.ErrNotFound
	}
	kind, name := splitResource(a.Resource)
	if a.Service != "iam" || kind != kindRole {
		return nil, iamapi.ErrNotFound
	}
	r, err := s.roles.get(ctx, a.Account, name)
	if err != nil {
		return nil, absent(err)
	}
	if r.value.arn("role") != arn {
		return nil, iamapi.ErrNotFound
	}
	active, err := s.active(ctx, a.Account)
	if err != nil {
		return nil, err
	}
	if !active {
		return nil, iamapi.ErrNotFound
	}
	role := &iamapi.Role{
		ARN: arn, Account: a.Account, Name: name, ID: r.value.ID, Trust: r.value.Trust, MaxSession: time.Duration(r.value.MaxSession) * time.Second,
	}
	if len(r.value.Tags) > 0 {
		tags := map[string]string{}
		for _, t := range r.value.Tags {
			tags[t.Key] = t.Value
		}
		role.Tags = &tags
	}
	return role, nil
}

// active says whether an account may do anything. The first one is there before its record.
func (s *Service) active(ctx context.Context, account string) (bool, error) {
	a, _, err := s.accounts.Get(ctx, accountKey(account))
	if errors.Is(err, kvstore.ErrNotFound) {
		return account == AdministratorAccount, nil
	}
	if err != nil {
		return false, storeError("read", accountKey(account), err)
	}
	return a.State == AccountActive, nil
}

// Provider returns the OpenID Connect provider of an account for an issuer, given without https://.
func (s *Service) Provider(ctx context.Context, account, issuer string) (*iamapi.Provider, error) {
	r, err := s.oidc.get(ctx, account, issuer)
	if err != nil {
		return nil, absent(err)
	}
	return &iamapi.Provider{
		ARN: providerARN(account, kindOIDC, issuer), Name: issuer, Clients: r.value.Clients, Thumbprints: r.value.Thumbprints,
	}, nil
}

// ManagedPolicy is nil for the ARN of a managed policy of an account or of AWS.
func (s *Service) ManagedPolicy(ctx context.Context, account, arn string) error {
	err := s.checkAttachable(ctx, account, arn)
	if code(err) != "" {
		return iamapi.ErrNotFound
	}
	return err
}

// KeyAccount returns the account of an access key. The ids of old keys do not tell it; of those, only the keys
// of the caller's account are found.
func (s *Service) KeyAccount(ctx context.Context, caller, id string) (string, error) {
	if account, ok := iamapi.AccountOf(id); ok {
		_, _, err := s.accounts.Get(ctx, accountKey(account))
		if err == nil {
			return account, nil
		}
		if !errors.Is(err, kvstore.ErrNotFound) {
			return "", storeError("read", accountKey(account), err)
		}
	}
	users, err := s.users.list(ctx, caller)
	if err != nil {
		return "", err
	}
	for _, u := range users {
		if slices.ContainsFunc(u.Keys, func(k accessKey) bool { return k.ID == id }) {
			return caller, nil
		}
	}
	return "", iamapi.ErrNotFound
}
