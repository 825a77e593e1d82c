package sns

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/sns"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	maxPolicyBytes = 30 << 10
	maxLabel       = 100
	// policyEditAttempts bounds how often an edit starts again because another call has changed the policy.
	policyEditAttempts = 8
)

const defaultPolicyFormat = `{"Version":"2008-10-17","Id":"__default_policy_ID","Statement":[{` +
	`"Sid":"__default_statement_ID","Effect":"Allow","Principal":{"AWS":"*"},"Action":["SNS:GetTopicAttributes",` +
	`"SNS:SetTopicAttributes","SNS:AddPermission","SNS:RemovePermission","SNS:DeleteTopic","SNS:Subscribe",` +
	`"SNS:ListSubscriptionsByTopic","SNS:Publish"],"Resource":%q,` +
	`"Condition":{"StringEquals":{"AWS:SourceOwner":%q}}}]}`

func defaultPolicy(t *topic) string { return fmt.Sprintf(defaultPolicyFormat, t.ARN, t.Account) }

func (s *Service) newPolicy(ctx context.Context, document string) (resource.Policy, error) {
	if len(document) > maxPolicyBytes {
		return resource.Policy{}, invalid("Policy Reason: a policy can have at most %d bytes", maxPolicyBytes)
	}
	policy, err := resource.NewPolicy(ctx, s.host.Principals, document)
	if errors.Is(err, resource.ErrMalformedPolicy) {
		return policy, invalid("Policy Error: %v", err)
	}
	return policy, resource.StoreError(signingName, err)
}

// editPolicy replaces a topic's policy with the result of rewrite. Binding a policy needs IAM and so cannot be part of
// the transaction, which only checks that the policy has not changed meanwhile.
func (s *Service) editPolicy(
	ctx context.Context, call *aws.Call, arn string, rewrite func(*topic) (string, error),
) error {
	changed := errors.New("the policy has changed")
	for range policyEditAttempts {
		before, err := s.topics().Get(ctx, call, arn)
		if err != nil {
			return err
		}
		document, err := rewrite(before)
		if err != nil {
			return err
		}
		policy, err := s.newPolicy(ctx, document)
		if err != nil {
			return err
		}
		_, err = s.topics().Edit(ctx, call, arn, func(_ *records.Tx, t *topic) error {
			if t.Policy.Document != before.Policy.Document {
				return changed
			}
			t.Policy = policy
			return nil
		})
		if !errors.Is(err, changed) {
			return err
		}
	}
	return resource.StoreError(signingName, kvstore.ErrConflict)
}

// statement is a policy statement whose members are kept as they are.
type statement = map[string]any

// editStatements changes the statements of a topic's policy. It starts from the policy as clients see it, so that a
// statement about a deleted user is not bound to a new user of that name.
func (s *Service) editStatements(
	ctx context.Context, call *aws.Call, arn string, change func([]statement) ([]statement, error),
) error {
	return s.editPolicy(ctx, call, arn, func(t *topic) (string, error) {
		shown, err := t.Policy.Show(ctx, s.host.Principals)
		if err != nil {
			return "", resource.StoreError(signingName, err)
		}
		var document map[string]any
		decoder := json.NewDecoder(strings.NewReader(shown))
		decoder.UseNumber()
		if err := decoder.Decode(&document); err != nil {
			return "", fmt.Errorf("decode the policy of %s: %w", t.ARN, err)
		}
		list, isList := document["Statement"].([]any)
		if !isList {
			list = []any{document["Statement"]}
		}
		var statements []statement
		for _, item := range list {
			if one, ok := item.(statement); ok {
				statements = append(statements, one)
			}
		}
		if document["Statement"], err = change(statements); err != nil {
			return "", err
		}
		return string(encodeJSON(document)), nil
	})
}

func hasLabel(label string) func(statement) bool {
	return func(one statement) bool { return one["Sid"] == label }
}

// grantableActions are the actions that AddPermission accepts.
func grantableActions() []string {
	return []string{
		api.OpAddPermission, api.OpDeleteTopic, api.OpGetTopicAttributes, api.OpListSubscriptionsByTopic,
		api.OpListTagsForResource, api.OpPublish, api.OpRemovePermission, api.OpSetTopicAttributes, api.OpSubscribe,
		"Receive",
	}
}

// AddPermission adds a statement that allows accounts some actions.
func (s *Service) AddPermission(ctx context.Context, call *aws.Call, in *api.AddPermissionInput) (*none, error) {
	label := resource.Value(in.Label)
	if label == "" || len(label) > maxLabel || !consistsOf(label, "-_") {
		return nil, invalid("Label Reason: a label has 1 to 100 letters, digits, hyphens and underscores")
	}
	if len(in.AWSAccountId) == 0 || len(in.ActionName) == 0 {
		return nil, invalid("AWSAccountId and ActionName must not be empty")
	}
	var principals, actions []string
	for _, account := range in.AWSAccountId {
		if !aws.IsAccount(account) {
			return nil, invalid("AWSAccountId Reason: an account ID has 12 digits")
		}
		principals = append(principals, aws.IAMARN(account, "root"))
	}
	for _, name := range in.ActionName {
		if !slices.Contains(grantableActions(), name) {
			return nil, invalid("Policy statement action out of service scope! The actions are %s",
				strings.Join(grantableActions(), ", "))
		}
		actions = append(actions, "SNS:"+name)
	}
	arn := resource.Value(in.TopicArn)
	return &none{}, s.editStatements(ctx, call, arn, func(statements []statement) ([]statement, error) {
		if slices.ContainsFunc(statements, hasLabel(label)) {
			return nil, invalid("Statement already exists")
		}
		return append(statements, statement{
			"Sid":       label,
			"Effect":    "Allow",
			"Principal": map[string]any{"AWS": scalarIfSingle(principals)},
			"Action":    scalarIfSingle(actions),
			"Resource":  arn,
		}), nil
	})
}

func scalarIfSingle(values []string) any {
	if len(values) == 1 {
		return values[0]
	}
	return values
}

// RemovePermission removes the statement with a label, if there is one.
func (s *Service) RemovePermission(ctx context.Context, call *aws.Call, in *api.RemovePermissionInput) (*none, error) {
	remove := func(statements []statement) ([]statement, error) {
		statements = slices.DeleteFunc(statements, hasLabel(resource.Value(in.Label)))
		if len(statements) == 0 {
			return nil, invalid("Label Reason: the last statement of a policy cannot be removed")
		}
		return statements, nil
	}
	return &none{}, s.editStatements(ctx, call, resource.Value(in.TopicArn), remove)
}
