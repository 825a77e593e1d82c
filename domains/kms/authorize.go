package kms

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/kms"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// resolveFunc is the handler of aws.OpResolveResource.
type resolveFunc = func(context.Context, *aws.Call, *aws.ResolveInput) (*aws.Facts, error)

// resolver extends the resource type's resolver with KMS's own types of references, and creates AWS managed keys.
func (s *Service) resolver(base aws.Handler) resolveFunc {
	resolve := func(ctx context.Context, call *aws.Call, query aws.ResolveInput) (*aws.Facts, error) {
		if query.Type == refKeyOrAlias {
			query.Type = refKey
		}
		out, err := base(ctx, call, &query)
		if err != nil {
			return nil, err
		}
		return out.(*aws.Facts), nil
	}
	return func(ctx context.Context, call *aws.Call, query *aws.ResolveInput) (*aws.Facts, error) {
		switch {
		case query.Type == refBadCiphertext:
			return s.refusal(call, invalidCiphertext()), nil
		case query.Type == refBadGrant:
			return s.refusal(call, aws.Errorf(api.CodeInvalidGrantTokenException,
				"Specify either a valid GrantToken, or both KeyId and GrantId.")), nil
		case query.Type == refKey && aliasName(query.Name) != "":
			return s.refusal(call, aws.Errorf(api.CodeInvalidArnException,
				"Key Aliases are not supported for this operation.")), nil
		}
		facts, err := resolve(ctx, call, *query)
		if err != nil || facts.Missing == nil || query.Type == "" {
			return facts, err
		}
		own := s.keys().Owner(call, query.Name) == call.Account
		managed, isManaged := findManagedKey(aliasName(query.Name))
		if own && isManaged && (query.Action == action(api.OpDescribeKey) || len(call.Via) > 0) {
			if err := s.createManagedKey(ctx, call.Account, managed); err != nil {
				return nil, fmt.Errorf("%w: %w", kmsapi.ErrNotCreated, err)
			}
			if facts, err = resolve(ctx, call, *query); err != nil || facts.Missing == nil {
				return facts, err
			}
		}
		// As in AWS, a caller needs no permission to learn that a key of its own account does not exist.
		if own || query.Action == action(api.OpRetireGrant) {
			facts.Policy = aws.ResourcePolicy{Account: call.Account, Grants: []aws.Grant{grantToCaller(call)}}
		}
		return facts, nil
	}
}

// refusal returns facts that end a call with an error about its input, whatever the caller's policies allow.
func (s *Service) refusal(call *aws.Call, failure *aws.Error) *aws.Facts {
	return &aws.Facts{
		ARN:     s.keys().ARN(call.Account, "unknown"),
		Missing: failure,
		Policy:  aws.ResourcePolicy{Account: call.Account, Grants: []aws.Grant{grantToCaller(call)}},
	}
}

func grantToCaller(call *aws.Call) aws.Grant {
	return aws.Grant{Grantee: call.Principal, Issuer: call.Account}
}

// describeForAuthorization adds a key's condition keys, and the grants that match the request.
func (s *Service) describeForAuthorization(
	call *aws.Call, query *aws.ResolveInput, snap *records.Snapshot, k *key, facts *aws.Facts,
) {
	facts.Conditions = keyConditions(call, k, aliasesOf(snap, k.ID))
	mergeContextConditions(facts.Conditions, query.Conditions)
	if other := query.Conditions[condSameKey]; len(other) == 1 {
		otherKey, err := s.lookup(snap, other[0])
		same := err == nil && otherKey.ID == k.ID && s.keys().Owner(call, other[0]) == k.Account
		facts.Conditions[condSameKey] = []string{strconv.FormatBool(same)}
	}

	operation := strings.TrimPrefix(query.Action, api.Service+":")
	if operation == api.OpDisableKey || operation == api.OpScheduleKeyDeletion {
		facts.Conditions["kms:TrailingDaysWithoutKeyUsage"] = []string{strconv.Itoa(s.idleDays(k, time.Now()))}
	}
	if operation == api.OpRetireGrant {
		describeRetirement(call, query, snap, k, facts)
		return
	}
	if k.allowsThroughService(call, operation) || deliversForTopic(call, operation, query.Conditions) {
		facts.Policy.Grants = []aws.Grant{grantToCaller(call)}
		return
	}
	for _, g := range grantsOf(snap, k.ID) {
		if g.allows(operation, query.Conditions) {
			g.addTo(facts, call, g.Grantee)
		}
	}
}

// deliversForTopic reports whether SNS is decrypting a topic's data key to deliver its messages. As in AWS, that needs
// no statement in the key policy: the publisher was authorized when it generated the data key.
func deliversForTopic(call *aws.Call, operation string, request conditions) bool {
	return operation == api.OpDecrypt &&
		call.IsService() &&
		!call.NeedsPolicy &&
		call.Principal == "sns.amazonaws.com" &&
		call.SourceARN != "" &&
		contextOf(request)["aws:sns:topicArn"] == call.SourceARN
}

// describeRetirement lets a grant's retiring principal, its issuing account and possibly its grantee retire it.
func describeRetirement(call *aws.Call, query *aws.ResolveInput, snap *records.Snapshot, k *key, facts *aws.Facts) {
	g := records.Find[grant](snap, strings.Join(query.Conditions[condGrantID], ""))
	if g == nil || g.KeyID != k.ID {
		facts.Missing = grantNotFound()
		facts.Policy.Grants = []aws.Grant{grantToCaller(call)}
		return
	}
	constraint := constraintConditions(g.Equals, g.Subset)
	maps.Copy(facts.Conditions, constraint)
	mergeContextConditions(facts.Conditions, constraint)
	g.addTo(facts, call, principal{Name: accountRoot(g.Issuer)})
	if g.Retiring.Name != "" {
		g.addTo(facts, call, g.Retiring)
	}
	if slices.Contains(g.Operations, api.GrantOperationRetireGrant) {
		g.addTo(facts, call, g.Grantee)
	}
}

// addTo allows a principal of the grant the request in question.
func (g *grant) addTo(facts *aws.Facts, call *aws.Call, who principal) {
	// A service serves every account, but may use a grant only for the account that issued it.
	if call.IsService() && call.Account != g.Issuer {
		return
	}
	allowed := aws.Grant{Grantee: who.Name, GranteeID: who.ID, Issuer: g.Issuer}
	if !slices.Contains(facts.Policy.Grants, allowed) {
		facts.Policy.Grants = append(facts.Policy.Grants, allowed)
	}
}

// allows reports whether the grant covers a request with these condition keys.
func (g *grant) allows(operation string, request conditions) bool {
	if !slices.Contains(g.Operations, operation) {
		return false
	}
	switch operation {
	case api.OpDescribeKey:
		return true
	case api.OpCreateGrant: // the new grant may not allow more than this one
		for _, delegated := range request[condGrantOperations] {
			if !slices.Contains(g.Operations, delegated) {
				return false
			}
		}
		if g.Equals != nil && !slices.Contains(request[condConstraintType], constraintEquals) {
			return false
		}
	}
	context := contextOf(request)
	if g.Equals != nil {
		return len(context) == len(g.Equals) && containsPairs(context, g.Equals)
	}
	return containsPairs(context, g.Subset)
}

// containsPairs compares as grant constraints do: names without regard to case, and values exactly.
func containsPairs(context, pairs map[string]string) bool {
	for wantName, wantValue := range pairs {
		found := false
		for name, value := range context {
			found = found || strings.EqualFold(name, wantName) && value == wantValue
		}
		if !found {
			return false
		}
	}
	return true
}

func accountRoot(account string) string { return aws.IAMARN(account, "root") }
