package awsingress

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/secretsmanager"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/secretsmanager"
	"github.com/mulgadc/spinifex/foundation/messaging"
)

const secretARN = "arn:aws:secretsmanager:eu-west-1:" + ownAccount + ":secret:db-AbCdEf"

// withResolver gives the rig's Invoker one operation with a Ref, on a resource that has facts.
func (r *invokerRig) withResolver(facts *aws.Facts) {
	resolve := aws.NewResolveOperation("secretsmanager",
		func(context.Context, *aws.Call, *aws.ResolveInput) (*aws.Facts, error) { return facts, nil })
	describe := aws.NewOperation("secretsmanager", api.OpDescribeSecret, false, nil,
		func(_ context.Context, _ *aws.Call, in *api.DescribeSecretRequest) (*api.DescribeSecretResponse, error) {
			return &api.DescribeSecretResponse{ARN: in.SecretId}, nil
		})
	describe = aws.WithRefs(describe, func(_ *aws.Call, in *api.DescribeSecretRequest) []aws.Ref {
		return []aws.Ref{{Type: "secret", Name: *in.SecretId, Pin: &in.SecretId}}
	})
	r.opts.Operations = func() []aws.Operation { return []aws.Operation{describe, resolve} }
}

func TestInvoker_ResourcePolicies(t *testing.T) {
	r := newInvokerRig(t)
	facts := &aws.Facts{ARN: secretARN, Tags: map[string]string{"Team": "web"}}
	r.withResolver(facts)
	r.createRole(`"Effect":"Allow","Action":"*","Resource":"*",
		"Condition":{"StringEquals":{"aws:ResourceTag/team":"web"}}`)
	role := aws.Identity{Service: callerName, SourceARN: sourceARN, Role: workerRole, SessionName: "task"}
	service := aws.Identity{Service: callerName, Account: ownAccount}
	document := func(effect, principal string) string {
		return policyOf(`"Effect":"` + effect + `","Action":"*","Resource":"*","Principal":{"AWS":"` + principal + `"}`)
	}
	grant := func(grantee, id string) []aws.Grant {
		return []aws.Grant{{Grantee: grantee, GranteeID: id, Issuer: ownAccount}}
	}
	for name, c := range map[string]struct {
		as      aws.Identity
		on      aws.ResourcePolicy
		allowed bool
	}{
		"role, by the tag": {role, aws.ResourcePolicy{}, true},
		"role, denied":     {role, aws.ResourcePolicy{Document: document("Deny", workerRole)}, false},
		"role, not named":  {role, aws.ResourcePolicy{Required: true}, false},
		"role, account named": {
			role, aws.ResourcePolicy{Required: true, Document: document("Allow", ownAccount)}, true,
		},
		"role, granted":           {role, aws.ResourcePolicy{Required: true, Grants: grant(workerRole, "")}, true},
		"role, namesake's grant":  {role, aws.ResourcePolicy{Required: true, Grants: grant(workerRole, "OLD")}, false},
		"service, own account":    {service, aws.ResourcePolicy{}, true},
		"service, denied":         {service, aws.ResourcePolicy{Document: document("Deny", "*")}, false},
		"service, policy decides": {service, aws.ResourcePolicy{Required: true}, false},
		"service, granted":        {service, aws.ResourcePolicy{Required: true, Grants: grant(callerName, "")}, true},
	} {
		facts.Policy = c.on
		facts.Policy.Account = ownAccount
		client := aws.NewClient(r, c.as)
		in := &api.DescribeSecretRequest{SecretId: new("db")}
		out, called := aws.Invoke[api.DescribeSecretResponse](
			t.Context(), client, "secretsmanager", "DescribeSecret", in)

		// A task reads its secrets after this check.
		may, err := client.Permit(t.Context())
		require.NoError(t, err, name)
		need := aws.Permission{Action: "secretsmanager:GetSecretValue", Resource: secretARN}
		permitted := may(t.Context(), need, aws.ResourcePolicy{})

		if !c.allowed {
			assert.Equal(t, "AccessDeniedException", codeOf(called), name)
			assert.Equal(t, "AccessDeniedException", codeOf(permitted), name)
			continue
		}
		require.NoError(t, called, name)
		assert.NoError(t, permitted, name)
		assert.Equal(t, secretARN, *out.ARN, "the handler gets the ARN that was authorized")
	}
}

func TestFacts_DaemonsWithoutResolver(t *testing.T) {
	var policy *string
	daemons := dispatcherFunc(func(_ context.Context, _ *aws.Call, op aws.Operation, _ any) (any, error) {
		switch op.Name {
		case api.OpDescribeSecret:
			return &api.DescribeSecretResponse{
				ARN: new(secretARN), Tags: []api.Tag{{Key: new("a"), Value: new("1")}},
			}, nil
		case api.OpGetResourcePolicy:
			return &api.GetResourcePolicyResponse{ResourcePolicy: policy}, nil
		}
		return nil, aws.Unavailable("no daemon").WithCause(messaging.ErrNoResponder)
	})
	p, err := newPipeline(Options{
		Operations: secretsmanager.Module().Operations,
		Dispatcher: daemons,
		Log:        slog.New(slog.DiscardHandler),
	})
	require.NoError(t, err)
	call := &aws.Call{Account: ownAccount, Deadline: time.Now().Add(time.Minute)}
	query := &aws.ResolveInput{Type: "secret", Name: "db"}

	facts, err := p.facts(t.Context(), call, "secretsmanager", query)
	require.NoError(t, err)
	assert.Equal(t, secretARN, facts.ARN)
	assert.Equal(t, map[string]string{"a": "1"}, facts.Tags)

	policy = new("{}")
	_, err = p.facts(t.Context(), call, "secretsmanager", query)
	assert.Equal(t, "ServiceUnavailable", codeOf(err), "a policy is never skipped")
}

func TestAuthorizeRefs_ServiceWithoutResolver(t *testing.T) {
	op := aws.NewOperation("secretsmanager", api.OpDescribeSecret, false, nil,
		func(context.Context, *aws.Call, *api.DescribeSecretRequest) (*api.DescribeSecretResponse, error) {
			return &api.DescribeSecretResponse{}, nil
		})
	p, err := newPipeline(Options{
		Operations: []aws.Operation{op},
		Dispatcher: dispatcherFunc(nil),
		Log:        slog.New(slog.DiscardHandler),
	})
	require.NoError(t, err)
	x := &exchange{call: &aws.Call{Account: ownAccount}, op: &op}
	_, err = p.authorizeRefs(t.Context(), x, &aws.Authorization{}, []aws.Ref{{Type: "secret", Name: "db"}})
	assert.ErrorContains(t, err, "must set Refs")
}
