package kms

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/kms"
	"github.com/mulgadc/spinifex/foundation/aws/policy"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	maxGrantsPerKey    = 50_000
	maxConstraintPairs = 8
	maxConstraintText  = 384
)

func grantNotFound() *aws.Error {
	return aws.Errorf(api.CodeNotFoundException, "The key has no grant with this ID.")
}

// grantToken names a grant. It is no credential: a grant takes effect immediately, with or without its token.
func grantToken(keyARN, grantID string) string {
	return base64.RawURLEncoding.EncodeToString([]byte(keyARN + " " + grantID))
}

// grantToRetire returns the key and the grant that a request names.
func grantToRetire(in *api.RetireGrantRequest) (keyID, grantID string, ok bool) {
	if in.GrantToken == nil {
		return resource.Value(in.KeyId), resource.Value(in.GrantId), in.KeyId != nil && in.GrantId != nil
	}
	decoded, err := base64.RawURLEncoding.DecodeString(*in.GrantToken)
	keyID, grantID, ok = strings.Cut(string(decoded), " ")
	return keyID, grantID, ok && err == nil && strings.HasPrefix(keyID, "arn:")
}

// grantableOperations returns the operations that a grant on the key can allow.
func (k *key) grantableOperations() []string {
	operations := []string{api.OpDescribeKey, api.OpCreateGrant, api.OpRetireGrant}
	switch k.Usage {
	case api.KeyUsageTypeGenerateVerifyMac:
		return append(operations, api.OpGenerateMac, api.OpVerifyMac)
	case api.KeyUsageTypeSignVerify:
		return append(operations, api.OpGetPublicKey, api.OpSign, api.OpVerify)
	case api.KeyUsageTypeKeyAgreement:
		return append(operations, api.OpGetPublicKey, api.OpDeriveSharedSecret)
	}
	operations = append(operations,
		api.OpEncrypt, api.OpDecrypt, api.GrantOperationReEncryptFrom, api.GrantOperationReEncryptTo)
	if !k.symmetric() {
		return append(operations, api.OpGetPublicKey)
	}
	return append(operations, api.OpGenerateDataKey, api.OpGenerateDataKeyWithoutPlaintext,
		api.OpGenerateDataKeyPair, api.OpGenerateDataKeyPairWithoutPlaintext)
}

func (g *grant) validate(k *key) error {
	allowed := k.grantableOperations()
	unknown := func(operation string) bool { return !slices.Contains(allowed, operation) }
	switch {
	case len(g.Operations) == 0 || slices.ContainsFunc(g.Operations, unknown):
		return invalid("The Operations of a grant on this key must be one or more of: %s.", strings.Join(allowed, ", "))
	case g.Equals != nil && g.Subset != nil:
		return invalid("Specify either EncryptionContextEquals or EncryptionContextSubset, not both.")
	case (g.Equals != nil || g.Subset != nil) && !k.symmetric():
		return invalid("Encryption context constraints are supported only for symmetric encryption keys.")
	}
	for _, pairs := range []map[string]string{g.Equals, g.Subset} {
		for name, value := range pairs {
			longest := max(utf8.RuneCountInString(name), utf8.RuneCountInString(value))
			if len(pairs) > maxConstraintPairs || longest > maxConstraintText {
				return invalid("A grant constraint can have at most %d pairs, with up to %d characters in each text.",
					maxConstraintPairs, maxConstraintText)
			}
		}
	}
	return nil
}

// principalName returns a grant's principal as it is stored: an account ID becomes the account's ARN.
func principalName(given string) string {
	if aws.IsAccount(given) {
		return accountRoot(given)
	}
	return given
}

// bindPrincipal validates a grant's principal, and looks up the unique ID of a user or role.
func (s *Service) bindPrincipal(ctx context.Context, name string) (principal, error) {
	notValid := aws.Errorf(api.CodeInvalidArnException,
		"%s is not a service principal, or the ARN of an account or of an existing user or role.", name)
	name = principalName(name)
	arn, err := aws.ParseARN(name)
	kind := "AWS"
	if err != nil {
		kind = "Service"
	}
	// IAM binds the principals of policies, so the principal is put into one.
	document, _ := json.Marshal(map[string]any{"Version": policy.Version2012, "Statement": map[string]any{
		"Effect": "Allow", "Principal": map[string]string{kind: name}, "Action": "kms:*", "Resource": "*",
	}}) // strings always encode
	if _, err := policy.Parse(string(document), policy.Resource); err != nil {
		return principal{}, notValid
	}
	if kind == "Service" {
		if !strings.HasSuffix(name, ".amazonaws.com") {
			return principal{}, notValid
		}
		return principal{Name: name}, nil
	}
	ids, err := s.host.Principals.BindPolicy(ctx, string(document))
	if err != nil {
		return principal{}, resource.StoreError(api.Service, err)
	}
	if ids[name] == "" && arn.Resource != "root" && !strings.HasPrefix(arn.Resource, "federated-user/") {
		return principal{}, notValid
	}
	return principal{Name: name, ID: ids[name]}, nil
}

// requestedGrant returns the grant that a request describes, with its ID. Named grants with equal contents have the
// same ID.
func (s *Service) requestedGrant(
	ctx context.Context, call *aws.Call, k *key, in *api.CreateGrantRequest,
) (*grant, error) {
	g := &grant{
		Head:       resource.Head{Account: k.Account},
		KeyID:      k.ID,
		Name:       resource.Value(in.Name),
		Issuer:     call.Account,
		Operations: slices.Compact(slices.Sorted(slices.Values(in.Operations))),
	}
	constraints := resource.Value(in.Constraints)
	if len(constraints.EncryptionContextEquals) > 0 {
		g.Equals = constraints.EncryptionContextEquals
	}
	if len(constraints.EncryptionContextSubset) > 0 {
		g.Subset = constraints.EncryptionContextSubset
	}
	err := g.validate(k)
	if err != nil {
		return nil, err
	}
	if g.Grantee, err = s.bindPrincipal(ctx, *in.GranteePrincipal); err != nil {
		return nil, err
	}
	if in.RetiringPrincipal != nil {
		if g.Retiring, err = s.bindPrincipal(ctx, *in.RetiringPrincipal); err != nil {
			return nil, err
		}
	}
	fields := []any{g.KeyID, g.Name, g.Issuer, g.Grantee, g.Retiring, g.Operations, g.Equals, g.Subset}
	contents, err := json.Marshal(fields)
	if err != nil {
		return nil, fmt.Errorf("encode a grant: %w", err)
	}
	if g.Name == "" {
		contents = randomBytes(sha256.Size)
	}
	id := sha256.Sum256(contents)
	g.ID = hex.EncodeToString(id[:])
	g.Created = time.Now().UTC()
	return g, nil
}

// CreateGrant lets a principal use a key in addition to what the policies allow.
func (s *Service) CreateGrant(
	ctx context.Context, call *aws.Call, in *api.CreateGrantRequest,
) (*api.CreateGrantResponse, error) {
	k, err := s.usableKey(ctx, call, *in.KeyId, "", api.OpCreateGrant)
	if err != nil {
		return nil, err
	}
	g, err := s.requestedGrant(ctx, call, k, in)
	if err != nil {
		return nil, err
	}
	err = s.change(ctx, k.Account, func(tx *records.Tx, snap *records.Snapshot) error {
		if findKey(snap, k.ID) == nil {
			return keyNotFound(s.arn(k))
		}
		if records.Find[grant](snap, g.ID) != nil {
			return checkDryRun(in.DryRun)
		}
		if len(grantsOf(snap, k.ID)) >= maxGrantsPerKey {
			return aws.Errorf(api.CodeLimitExceededException, "A key can have at most %d grants.", maxGrantsPerKey)
		}
		if err := checkRoom(snap); err != nil {
			return err
		}
		tx.Put(g)
		return checkDryRun(in.DryRun)
	})
	if err != nil {
		return nil, err
	}
	return &api.CreateGrantResponse{GrantId: new(g.ID), GrantToken: new(grantToken(s.arn(k), g.ID))}, nil
}

// RetireGrant deletes a grant on behalf of a principal that the grant names.
func (s *Service) RetireGrant(ctx context.Context, call *aws.Call, in *api.RetireGrantRequest) (*none, error) {
	keyID, grantID, _ := grantToRetire(in) // authorization has refused a request that names no grant
	return &none{}, s.deleteGrant(ctx, call, keyID, grantID, in.DryRun)
}

// RevokeGrant deletes a grant on behalf of the key's administrator.
func (s *Service) RevokeGrant(ctx context.Context, call *aws.Call, in *api.RevokeGrantRequest) (*none, error) {
	return &none{}, s.deleteGrant(ctx, call, *in.KeyId, *in.GrantId, in.DryRun)
}

func (s *Service) deleteGrant(ctx context.Context, call *aws.Call, keyID, grantID string, dryRun *bool) error {
	return s.change(ctx, s.keys().Owner(call, keyID), func(tx *records.Tx, snap *records.Snapshot) error {
		k, err := s.lookup(snap, keyID)
		if err != nil {
			return err
		}
		g := records.Find[grant](snap, grantID)
		if g == nil || g.KeyID != k.ID {
			return grantNotFound()
		}
		tx.Delete(g)
		return checkDryRun(dryRun)
	})
}

// ListGrants lists the grants of a key.
func (s *Service) ListGrants(
	ctx context.Context, call *aws.Call, in *api.ListGrantsRequest,
) (*api.ListGrantsResponse, error) {
	snap, err := s.read(ctx, s.keys().Owner(call, *in.KeyId))
	if err != nil {
		return nil, err
	}
	k, err := s.lookup(snap, *in.KeyId)
	if err != nil {
		return nil, err
	}
	selected := slices.DeleteFunc(grantsOf(snap, k.ID), func(g *grant) bool {
		return valueOr(in.GrantId, g.ID) != g.ID || valueOr(in.GranteePrincipal, g.Grantee.Name) != g.Grantee.Name
	})
	filters := []any{k.ID, in.GrantId, in.GranteePrincipal}
	query := listing{operation: api.OpListGrants, limit: in.Limit, marker: in.Marker, filters: filters}
	return s.grantPage(call, query, selected)
}

// ListRetirableGrants lists the grants that a principal can retire. It includes other accounts' keys only for a
// principal of the caller's account.
func (s *Service) ListRetirableGrants(
	ctx context.Context, call *aws.Call, in *api.ListRetirableGrantsRequest,
) (*api.ListGrantsResponse, error) {
	accounts, err := s.records.ReadAll(ctx)
	if err != nil {
		return nil, resource.StoreError(api.Service, err)
	}
	retiring := *in.RetiringPrincipal
	arn, _ := aws.ParseARN(retiring) // a service principal has no account
	var selected []*grant
	for _, snap := range accounts {
		if snap.Account != call.Account && arn.Account != call.Account {
			continue
		}
		for g := range records.Each[grant](snap) {
			if g.Retiring.Name == retiring && findKey(snap, g.KeyID) != nil {
				selected = append(selected, g)
			}
		}
	}
	query := listing{operation: api.OpListRetirableGrants, limit: in.Limit, marker: in.Marker, filters: []any{retiring}}
	return s.grantPage(call, query, selected)
}

func (s *Service) grantPage(call *aws.Call, query listing, all []*grant) (*api.ListGrantsResponse, error) {
	grants, next, err := page(s, call, query, all, func(g *grant) string { return g.ID })
	if err != nil {
		return nil, err
	}
	out := &api.ListGrantsResponse{Grants: []api.GrantListEntry{}, NextMarker: next, Truncated: new(next != nil)}
	for _, g := range grants {
		entry := api.GrantListEntry{
			GrantId:           new(g.ID),
			KeyId:             new(s.keys().ARN(g.Account, g.KeyID)),
			Name:              resource.Optional(g.Name),
			CreationDate:      new(g.Created),
			IssuingAccount:    new(accountRoot(g.Issuer)),
			GranteePrincipal:  new(g.Grantee.Name),
			RetiringPrincipal: resource.Optional(g.Retiring.Name),
			Operations:        g.Operations,
		}
		if g.Equals != nil || g.Subset != nil {
			entry.Constraints = &api.GrantConstraints{
				EncryptionContextEquals: g.Equals,
				EncryptionContextSubset: g.Subset,
			}
		}
		out.Grants = append(out.Grants, entry)
	}
	return out, nil
}
