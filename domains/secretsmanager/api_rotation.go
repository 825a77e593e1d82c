package secretsmanager

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	lambda "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	api "github.com/mulgadc/spinifex/foundation/aws/api/secretsmanager"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

func invalidRequest(format string, args ...any) error {
	return aws.Errorf(api.CodeInvalidRequestException, format, args...)
}

func (s *Service) rotateOperation() aws.Operation {
	op := onSecret(api.OpRotateSecret, writes, s.RotateSecret)
	op = aws.WithRefs(op, func(_ *aws.Call, in *api.RotateSecretRequest) []aws.Ref {
		// The resolver must see the requested function, or it would state the current one.
		ref := s.secrets().Ref(&in.SecretId)
		ref.Conditions = rotationKeys(in)
		return []aws.Ref{ref}
	})
	op.CallsAsCaller = true
	return op
}

func rotationKeys(in *api.RotateSecretRequest) map[string][]string {
	keys := map[string][]string{
		"secretsmanager:ModifyRotationRules": {strconv.FormatBool(in.RotationRules != nil)},
		"secretsmanager:RotateImmediately":   {strconv.FormatBool(rotatesNow(in))},
	}
	if function := resource.Value(in.RotationLambdaARN); function != "" {
		keys["secretsmanager:RotationLambdaARN"] = []string{function}
	}
	return keys
}

func rotatesNow(in *api.RotateSecretRequest) bool {
	return in.RotateImmediately == nil || *in.RotateImmediately
}

// RotateSecret stores a secret's rotation settings, and by default starts a rotation. It does not wait for it.
func (s *Service) RotateSecret(
	ctx context.Context, call *aws.Call, in *api.RotateSecretRequest,
) (*api.RotateSecretResponse, error) {
	if !s.host.FormatEnabled(formats.Functions) {
		return nil, invalidRequest(formats.NotEnabled, "Rotation")
	}
	if resource.Value(in.ExternalSecretRotationRoleArn) != "" || len(in.ExternalSecretRotationMetadata) > 0 {
		return nil, invalid("Managed external secrets are not supported: omit ExternalSecretRotationRoleArn and " +
			"ExternalSecretRotationMetadata.")
	}
	seen, err := s.secrets().Get(ctx, call, *in.SecretId)
	if err != nil {
		return nil, err
	}
	now := time.Now().UTC()
	rules := seen.Rotation.Rules
	if in.RotationRules != nil {
		if rules, err = parseRules(in.RotationRules, now); err != nil {
			return nil, err
		}
	}
	function, err := s.rotationFunction(ctx, call, seen, resource.Value(in.RotationLambdaARN))
	if err != nil {
		return nil, err
	}
	token := resource.Value(in.ClientRequestToken)
	if token == "" {
		token = resource.NewUUID()
	}
	var blocked bool
	c, err := s.edit(ctx, call, seen.ARN, func(c *secret) (err error) {
		if err := c.checkLive(); err != nil {
			return err
		}
		c.enableRotation(function, rules, now)
		if rotatesNow(in) {
			blocked, err = c.requestRotation(token, now)
		}
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case blocked:
		return nil, invalidRequest("A previous rotation isn't complete. That rotation will be reattempted.")
	case !rotatesNow(in):
		return &api.RotateSecretResponse{ARN: &c.ARN, Name: &c.Name}, nil
	case c.Rotation.Run.Token != "" && c.version(token) == nil:
		token = c.Rotation.Run.Token
	}
	return &api.RotateSecretResponse{ARN: &c.ARN, Name: &c.Name, VersionId: &token}, nil
}

func (c *secret) enableRotation(function string, rules rotationRules, now time.Time) {
	r := &c.Rotation
	if !r.Enabled || r.Rules != rules {
		r.Next = rules.next(now)
	}
	r.Enabled = true
	r.Function = function
	r.Rules = rules
}

// requestRotation starts a rotation unless the request is a repetition. blocked reports that an earlier rotation is
// unfinished, which is attempted again instead.
func (c *secret) requestRotation(token string, now time.Time) (blocked bool, err error) {
	run := c.Rotation.Run
	unfinished := c.unfinishedVersion()
	switch {
	case token == run.Token, token != unfinished && c.version(token) != nil:
		return false, nil
	case c.manager() != "" && run.Token != "" && run.Failure == "":
		return false, nil // it joins the rotation in progress
	case unfinished != "" && unfinished == run.Token && run.Failure == "":
		return true, nil // the function is running
	}
	return c.manager() == "" && unfinished != "" && unfinished != token, c.startRotation(token, now)
}

// rotationFunction returns the ARN of the function that is to rotate a secret, once both the caller and the service
// have proved to be allowed to invoke it. It is empty for a managed secret.
func (s *Service) rotationFunction(ctx context.Context, call *aws.Call, c *secret, given string) (string, error) {
	if err := c.checkLive(); err != nil {
		return "", err
	}
	if manager := c.manager(); manager != "" {
		if given != "" || s.rotators[manager] == nil {
			return "", invalidRequest("The secret is managed by %s, and cannot be rotated by a function.", manager)
		}
		return "", nil
	}
	if given == "" {
		given = c.Rotation.Function
	}
	if given == "" {
		return "", invalidRequest("No Lambda rotation function ARN is associated with this secret.")
	}
	_, err := lambdaapi.ParseName(s.host.Region, c.Account, given, "")
	if err != nil || !strings.HasPrefix(given, "arn:") {
		return "", invalid("RotationLambdaARN must be the ARN of a Lambda function in %s.", s.host.Region)
	}
	for _, as := range []aws.Identity{asCaller(call), c.invoker()} {
		probe := &lambda.InvocationRequest{FunctionName: new(given), InvocationType: new(lambda.InvocationTypeDryRun)}
		_, err := s.host.Client(as).Call(ctx, lambdaapi.SigningName, lambda.OpInvoke, probe)
		switch refused := refusal(err); {
		case refused != nil && as.Caller != nil:
			return "", aws.Errorf("AccessDeniedException", "The rotation function cannot be invoked: %s", refused.Message)
		case refused != nil:
			return "", aws.Errorf("AccessDeniedException", "Secrets Manager cannot invoke the specified Lambda "+
				"function. Ensure that the function policy grants access to the principal %s.", servicePrincipal)
		case err != nil:
			return "", err
		}
	}
	return given, nil
}

// invoker returns the identity under which a secret's rotation function is invoked.
func (c *secret) invoker() aws.Identity {
	return aws.Identity{Service: servicePrincipal, Account: c.Account, SourceARN: c.ARN, NeedsPolicy: true}
}

// CancelRotateSecret turns rotation off, and abandons a function's rotation that is in progress.
func (s *Service) CancelRotateSecret(
	ctx context.Context, call *aws.Call, in *api.CancelRotateSecretRequest,
) (*api.CancelRotateSecretResponse, error) {
	var abandoned string
	c, err := s.edit(ctx, call, *in.SecretId, func(c *secret) error {
		abandoned = c.Rotation.Run.Token
		if abandoned != "" && c.Stages[stagePending] == abandoned && c.version(abandoned) == nil {
			delete(c.Stages, stagePending)
		}
		c.Rotation.Enabled = false
		c.Rotation.Next = time.Time{}
		c.Rotation.Run = rotationRun{}
		return c.checkLive()
	})
	if err != nil {
		return nil, err
	}
	return &api.CancelRotateSecretResponse{ARN: &c.ARN, Name: &c.Name, VersionId: resource.Optional(abandoned)}, nil
}
