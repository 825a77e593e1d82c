package kms

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/kms"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	// policyName is the name of a key's only policy.
	policyName     = "default"
	maxPolicyBytes = 32 << 10
)

const defaultPolicyFormat = `{
  "Version" : "2012-10-17",
  "Id" : "key-default-1",
  "Statement" : [ {
    "Sid" : "Enable IAM User Permissions",
    "Effect" : "Allow",
    "Principal" : {
      "AWS" : %q
    },
    "Action" : "kms:*",
    "Resource" : "*"
  } ]
}`

// defaultPolicy leaves all decisions to the account's IAM policies.
func defaultPolicy(account string) resource.Policy {
	return resource.Policy{Document: fmt.Sprintf(defaultPolicyFormat, accountRoot(account))}
}

// newPolicy validates a policy for a key.
func (s *Service) newPolicy(
	ctx context.Context, call *aws.Call, k *key, document string, bypassLockoutCheck *bool,
) (resource.Policy, error) {
	if len(document) > maxPolicyBytes {
		return resource.Policy{}, aws.Errorf(api.CodeLimitExceededException,
			"A key policy can have at most %d bytes.", maxPolicyBytes)
	}
	policy, err := resource.NewPolicy(ctx, s.host.Principals, document)
	if errors.Is(err, resource.ErrMalformedPolicy) {
		return policy, aws.Errorf(api.CodeMalformedPolicyDocumentException, "%s", err)
	}
	if err != nil || resource.Value(bypassLockoutCheck) {
		return policy, resource.StoreError(api.Service, err)
	}
	return policy, s.checkLockout(ctx, call, k, policy)
}

// checkLockout refuses a policy under which the caller could not change the policy again.
func (s *Service) checkLockout(ctx context.Context, call *aws.Call, k *key, policy resource.Policy) error {
	permit, err := s.host.Client(aws.Identity{Service: "kms.amazonaws.com", Caller: call}).Permit(ctx)
	if err != nil {
		return err
	}
	keys := keyConditions(call, k, aliasesOf(s.records.Snapshot(k.Account), k.ID))
	for _, tag := range k.Tags {
		keys["aws:ResourceTag/"+tag.Key] = []string{tag.Value}
	}
	// The future request comes from the caller directly, not through KMS.
	if len(call.Via) == 0 {
		maps.Copy(keys, call.Forwarded)
		if call.Forwarded == nil { // from a gateway of an earlier release
			keys["aws:SourceIp"] = []string{call.SourceIP}
		}
		keys["aws:ViaAWSService"] = []string{"false"}
		for _, absent := range []string{"aws:CalledVia", "aws:CalledViaFirst", "aws:CalledViaLast"} {
			keys[absent] = nil
		}
		if call.Session == "" {
			keys["aws:MultiFactorAuthPresent"] = nil
		}
	}
	need := aws.Permission{Action: action(api.OpPutKeyPolicy), Resource: s.arn(k), Conditions: keys}
	err = permit(ctx, need, aws.ResourcePolicy{
		Account:      k.Account,
		Document:     policy.Document,
		PrincipalIDs: policy.PrincipalIDs,
		Required:     true,
	})
	failure, ok := errors.AsType[*aws.Error](err)
	if ok && (failure.Status == http.StatusForbidden || strings.HasPrefix(failure.Code, "AccessDenied")) {
		return aws.Errorf(api.CodeMalformedPolicyDocumentException,
			"The new key policy will not allow you to update the key policy in the future.")
	}
	return err
}

func checkPolicyName(name *string) error {
	if valueOr(name, policyName) != policyName {
		return aws.Errorf(api.CodeNotFoundException, "No such policy exists. The only policy name is %q.", policyName)
	}
	return nil
}

// PutKeyPolicy replaces a key's policy.
func (s *Service) PutKeyPolicy(ctx context.Context, call *aws.Call, in *api.PutKeyPolicyRequest) (*none, error) {
	if err := checkPolicyName(in.PolicyName); err != nil {
		return nil, err
	}
	k, err := s.ownKey(ctx, call, *in.KeyId)
	if err != nil {
		return nil, err
	}
	policy, err := s.newPolicy(ctx, call, k, *in.Policy, in.BypassPolicyLockoutSafetyCheck)
	if err != nil {
		return nil, err
	}
	_, err = s.editKey(ctx, call, *in.KeyId, func(k *key) error {
		grows := len(policy.Document) > len(k.Policy.Document)
		k.Policy = policy
		if grows {
			return checkRoom(s.records.Snapshot(k.Account))
		}
		return nil
	})
	return &none{}, err
}

// GetKeyPolicy returns a key's policy.
func (s *Service) GetKeyPolicy(
	ctx context.Context, call *aws.Call, in *api.GetKeyPolicyRequest,
) (*api.GetKeyPolicyResponse, error) {
	if err := checkPolicyName(in.PolicyName); err != nil {
		return nil, err
	}
	k, err := s.ownKey(ctx, call, *in.KeyId)
	if err != nil {
		return nil, err
	}
	document, err := k.Policy.Show(ctx, s.host.Principals)
	if err != nil {
		return nil, resource.StoreError(api.Service, err)
	}
	return &api.GetKeyPolicyResponse{Policy: &document, PolicyName: new(policyName)}, nil
}

// ListKeyPolicies returns the name of a key's only policy.
func (s *Service) ListKeyPolicies(
	ctx context.Context, call *aws.Call, in *api.ListKeyPoliciesRequest,
) (*api.ListKeyPoliciesResponse, error) {
	if _, err := s.ownKey(ctx, call, *in.KeyId); err != nil {
		return nil, err
	}
	query := listing{operation: api.OpListKeyPolicies, limit: in.Limit, marker: in.Marker}
	names, _, err := page(s, call, query, []string{policyName}, func(name string) string { return name })
	return &api.ListKeyPoliciesResponse{PolicyNames: names, Truncated: new(false)}, err
}
