package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/stepfunctions/asl"
	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/sdkcall"
)

// maxErrorBytes is the limit of an error's name.
const maxErrorBytes = 256

var errTooLarge = errors.New("the result is too large")

// errorNames are the names in the errors of an optimized integration.
type errorNames struct {
	// prefix begins an error's name, and fallback ends it if the model has no exception. client appears in the cause.
	prefix, fallback, client string
}

var optimizedErrors = map[string]errorNames{
	"apigateway": {"ApiGateway", "ApiGatewayException", "AmazonApiGateway"},
	"bedrock":    {"Bedrock", "BedrockRuntimeException", "AmazonBedrockRuntime"},
	"dynamodb":   {"DynamoDB", "AmazonDynamoDBException", "AmazonDynamoDBv2"},
	"ecs":        {"ECS", "AmazonECSException", "AmazonECS"},
	"eks":        {"EKS", "AmazonEKSException", "AmazonEKS"},
	"events":     {"EventBridge", "AmazonEventBridgeException", "AmazonEventBridge"},
	"lambda":     {"Lambda", "AWSLambdaException", "AWSLambda"},
	"sns":        {"SNS", "AmazonSNSException", "AmazonSNS"},
	"sqs":        {"SQS", "AmazonSQSException", "AmazonSQS"},
	"states":     {"StepFunctions", "AWSStepFunctionsException", "AWSStepFunctions"},
}

func invalidParameters(format string, args ...any) *Failure {
	return failf(errRuntime, "The Parameters could not be used to start the Task: [%s]", fmt.Sprintf(format, args...))
}

func invalidField(name string) *Failure {
	return invalidParameters("The value of the field '%s' has an invalid format", name)
}

// failureOf converts any error of an attempt.
func (a *attempt) failureOf(ctx context.Context, err error) *Failure {
	if failure, ok := errors.AsType[*Failure](err); ok {
		return failure
	}
	refusal, isRefusal := errors.AsType[*aws.Error](err)
	switch {
	case errors.Is(err, errTooLarge):
		return failf(errDataLimit, "The state/task '%s' returned a result with a size exceeding the maximum number "+
			"of bytes service limit.", a.target.label())
	case isRefusal:
		return a.serviceFailure(refusal)
	case errors.Is(err, stsapi.ErrNotTrusted):
		return failf(errTaskFailed, "The principal %s is not authorized to assume the provided role. (role: %s)",
			servicePrincipal, a.call.Caller.Role)
	case !a.acted && isOutage(err):
		return a.serviceFailure(aws.Unavailable("The service is temporarily unavailable."))
	case ctx.Err() == nil:
		a.runner.deps.Log.Error("a task failed with an internal error", "execution", a.call.Caller.ExecutionARN,
			"resource", a.call.Resource, "request_id", a.requestID, "error", err)
	}
	return a.serviceFailure(aws.InternalFailure())
}

// serviceFailure words a service's error as AWS does. Its optimized integrations and its SDK integrations differ.
func (a *attempt) serviceFailure(e *aws.Error) *Failure {
	op := a.target.op
	exception := ""
	if op.API != nil {
		e, exception = op.API.ClientError(op.Model.Name, e)
	}
	if exception == "" && a.target.service == "lambda" && e.Status >= http.StatusInternalServerError {
		exception = "ServiceException" // the usual retriers name it
	}
	if a.target.service == "s3" && exception == "AccessDenied" {
		exception = "" // a late addition to the model; existing catchers name S3.S3Exception
	}
	if exception != "" {
		exception = strings.TrimSuffix(strings.TrimSuffix(exception, "Exception"), "Fault") + "Exception"
	}
	if a.target.resource.Kind == asl.ResourceSDK {
		class := op.ClassName()
		ids := a.requestID
		if class == "S3" {
			ids += ", Extended Request ID: " + a.requestID
		}
		return failf(class+"."+cmp.Or(sdkcall.MemberName(exception), class+"Exception"),
			"%s (Service: %s, Status Code: %d, Request ID: %s) (SDK Attempt Count: 1)", e.Message, class, e.Status, ids)
	}
	names, known := optimizedErrors[a.target.resource.Service]
	if !known {
		return failf(errTaskFailed, "%s", e.Message)
	}
	return failf(names.prefix+"."+cmp.Or(exception, names.fallback),
		"%s (Service: %s; Status Code: %d; Error Code: %s; Request ID: %s; Proxy: null)",
		e.Message, names.client, e.Status, e.Code, a.requestID)
}

// hasCode reports whether err is a service's error whose code contains one of the parts.
func hasCode(err error, parts ...string) bool {
	refusal, ok := errors.AsType[*aws.Error](err)
	return ok && slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(refusal.Code, part) })
}

// isTransient reports whether the same call may succeed later.
func isTransient(err error) bool {
	if refusal, ok := errors.AsType[*aws.Error](err); ok {
		return refusal.Status >= http.StatusInternalServerError || refusal.Status == http.StatusTooManyRequests ||
			hasCode(err, "Throttl", "Internal", "Unavailable", "ServerException", "InsufficientCapacity")
	}
	_, failed := errors.AsType[*Failure](err)
	return err != nil && !failed && !errors.Is(err, stsapi.ErrNotTrusted) && !errors.Is(err, errTooLarge)
}

func clip(s string, limit int) string { return strings.ToValidUTF8(s[:min(len(s), limit)], "") }
