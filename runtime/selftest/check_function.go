package selftest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/lambda/invoke"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	functionsPath = "/2015-03-31/functions"
	trustLambda   = `{"Version": "2012-10-17", "Statement": [
{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"Service": "lambda.amazonaws.com"}}]}`
)

type function struct{ FunctionARN, RevisionID string }

// checkFunction invokes a function on the node, and then through the API. The API alone would hide a broken node,
// because it tries the others.
func (s *session) checkFunction(ctx context.Context, t *target) error {
	if err := t.runsContainers(machinesapi.WorkFunctions); err != nil {
		return err
	}
	f, err := s.function()
	if err != nil {
		return err
	}
	event := []byte(strconv.Quote(rand.Text()))
	invocation := lambdaapi.Invocation{
		Ref: lambdaapi.VersionRef{
			Account: s.account, Function: resourceName, Version: lambdaapi.Latest, Revision: f.RevisionID,
		},
		RequestID: resource.NewUUID(),
		ARN:       f.FunctionARN,
		Payload:   event,
	}
	err = await(ctx, func() error {
		result, err := invoke.RunOnNode(ctx, s.conn, t.Node, invocation, s.functionTimeout())
		if failure, ok := errors.AsType[*aws.Error](err); ok && failure.Status == http.StatusServiceUnavailable {
			return pendingError{err}
		}
		if err != nil {
			return err
		}
		return checkResponse(event, result.Payload)
	})
	if err != nil {
		return err
	}
	path := functionsPath + "/" + resourceName + "/invocations"
	response, err := s.api.send(ctx, "lambda", http.MethodPost, path, nil, event)
	if err != nil {
		return during("Invoke", err)
	}
	return checkResponse(event, response)
}

func checkResponse(event, response []byte) error {
	if string(response) != strings.ToLower(string(event)) {
		return fmt.Errorf("the function responded with %.1000s", response)
	}
	return nil
}

// functionTimeout ends before the run does, so that Lambda's own error is reported.
func (s *session) functionTimeout() time.Duration {
	return min(max(s.Timeout/2, time.Second), 15*time.Minute)
}

func (s *session) createFunction(ctx context.Context) (*function, error) {
	image, err := s.containerImage()
	if err != nil {
		return nil, err
	}
	var role struct {
		ARN string `xml:"CreateRoleResult>Role>Arn"`
	}
	in := params{"RoleName": resourceName, "AssumeRolePolicyDocument": trustLambda}
	if err := s.api.query(ctx, "iam", "CreateRole", in, &role); err != nil {
		return nil, err
	}
	var created function
	err = s.api.postJSON(ctx, "lambda", functionsPath, nil, object{
		"FunctionName": resourceName,
		"Role":         role.ARN,
		"PackageType":  "Image",
		"Code":         object{"ImageUri": image},
		"ImageConfig":  object{"Command": []string{"function"}},
		"Timeout":      int(s.functionTimeout().Seconds()),
	}, &created)
	return &created, during("CreateFunction", err)
}
