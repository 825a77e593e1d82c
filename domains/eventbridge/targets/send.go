package targets

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	"github.com/mulgadc/spinifex/foundation/aws/api/sns"
	"github.com/mulgadc/spinifex/foundation/aws/api/sqs"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// failure is a failed attempt in the terms of the dead-letter queue's attributes.
type failure struct {
	// code is one of AWS's values of ERROR_CODE.
	code    string
	message string
	// temporary is true if another attempt may succeed.
	temporary bool
	// retryAfter is the least delay that the target has requested.
	retryAfter time.Duration
	// exhausted names the limit of the retry policy that was reached, if any.
	exhausted string
	// targetCode is the target's own error code, if it returned one.
	targetCode string
}

func (f *failure) Error() string { return f.code + ": " + f.message }

// classify describes an error without its internal cause, because the account sees the result.
func classify(err error) *failure {
	if known, ok := errors.AsType[*failure](err); ok {
		return known
	}
	if errors.Is(err, stsapi.ErrNotTrusted) {
		return &failure{code: "FAILED_TO_ASSUME_ROLE", message: "The role is missing or does not trust the service."}
	}
	refusal, ok := errors.AsType[*aws.Error](err)
	if !ok {
		return &failure{code: "INTERNAL_ERROR", message: "The target could not be reached.", temporary: true}
	}
	f := &failure{code: "ERROR_FROM_TARGET", message: refusal.Code + ": " + refusal.Message, targetCode: refusal.Code}
	has := func(part string) bool { return strings.Contains(refusal.Code, part) }
	switch {
	case has("Throttl") || has("LimitExceeded") || has("OverLimit") || has("TooManyRequests") ||
		refusal.Status == http.StatusTooManyRequests:
		f.code = "THROTTLING"
		f.temporary = true
	case refusal.Status >= http.StatusInternalServerError || has("Internal") || has("Unavailable"):
		f.temporary = true
	case has("InsufficientCapacity") || has("ServerException") || has("ServiceException"): // as when the cloud's disk is full
		f.temporary = true
	case has("AccessDenied") || has("Authorization") || refusal.Status == http.StatusForbidden:
		f.code = "NO_PERMISSIONS"
	case has("NotFound") || has("NonExistent") || has("DoesNotExist"):
		f.code = "NO_RESOURCE"
	case has("Invalid") || has("Missing") || has("Validation"):
		f.code = "INVALID_PARAMETER"
	}
	return f
}

func (p *Dispatcher) client(d *Delivery, role string) aws.Client {
	return p.opts.Host.Client(d.Identity(p.opts.Service, role))
}

// Identity acts as a role or, if role is empty, as a service with only the rights that a resource policy gives it.
func (d *Delivery) Identity(service, role string) aws.Identity {
	as := aws.Identity{Service: service, Account: d.Account, SourceARN: cmp.Or(d.TrustARN, d.SourceARN)}
	as.TraceHeader = withoutLineage(d.TraceHeader)
	if role == "" {
		as.NeedsPolicy = true
	} else {
		as.Role = role
		as.SessionName = strings.ReplaceAll(StableID(d.SourceARN), "-", "")
	}
	return as
}

// withoutLineage removes Lambda's loop counts from a trace header. AWS does not stop loops that pass through a bus, and
// applications rely on that.
func withoutLineage(header string) string {
	isLineage := func(field string) bool { return strings.HasPrefix(strings.TrimSpace(field), "Lineage=") }
	return strings.Join(slices.DeleteFunc(strings.Split(header, ";"), isLineage), ";")
}

// send makes one attempt.
func (p *Dispatcher) send(ctx context.Context, d *Delivery) error {
	t := &d.Target
	kind, err := KindOf(t.ARN, p.opts.Host.Region)
	if err != nil {
		return &failure{code: "INVALID_PARAMETER", message: err.Error()}
	}
	input, err := t.Input.apply(ctx, d)
	if err != nil && ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return &failure{code: "INVALID_JSON", message: err.Error()}
	}
	client := p.client(d, t.Role)
	switch kind {
	case Queue:
		in := &sqs.SendMessageRequest{
			QueueUrl:       new(t.ARN),
			MessageBody:    &input,
			MessageGroupId: resource.Optional(t.MessageGroupID),
		}
		_, err = client.Call(ctx, sqs.Service, sqs.OpSendMessage, in)
	case Topic:
		_, err = client.Call(ctx, sns.Service, sns.OpPublish, &sns.PublishInput{TopicArn: new(t.ARN), Message: &input})
	case LogGroup:
		err = p.writeLog(ctx, d, input)
	case Bus:
		err = p.putEvent(ctx, client, d, input)
	default:
		_, err = p.call(ctx, d.Identity(p.opts.Service, t.Role), kind, &Request{Delivery: *d, Input: input})
	}
	return err
}

func (p *Dispatcher) writeLog(ctx context.Context, d *Delivery, input string) error {
	arn, _ := aws.ParseARN(d.Target.ARN) // KindOf has accepted it
	if p.opts.Logs == nil || arn.Account != d.Account {
		return &failure{code: "INVALID_PARAMETER", message: "This log group cannot be a target."}
	}
	at, message := logEvent(d, input)
	return p.opts.Logs.Write(ctx, logsapi.Batch{
		Target: logsapi.Target{
			Account:     d.Account,
			Group:       LogGroupName(d.Target.ARN),
			Stream:      StableID(d.SourceARN),
			Service:     p.opts.Service,
			SourceARN:   d.SourceARN,
			NeedsPolicy: true,
		},
		ID:     d.ID,
		Events: []logsapi.Event{{Time: at.UnixMilli(), Message: message}},
	})
}

func runTask(ctx context.Context, client aws.Client, d *Delivery, input string) error {
	if d.Target.Task == nil {
		return &failure{code: "INVALID_PARAMETER", message: "An ECS target needs EcsParameters."}
	}
	in := *d.Target.Task
	in.Cluster = new(d.Target.ARN)
	in.ClientToken = new(d.ID)
	if input != "" {
		in.Overrides = &ecs.TaskOverride{}
		if err := json.Unmarshal([]byte(input), in.Overrides); err != nil {
			return &failure{code: "INVALID_JSON", message: "The input of an ECS target must be a TaskOverride in JSON."}
		}
	}
	out, err := aws.Invoke[ecs.RunTaskResponse](ctx, client, "ecs", ecs.OpRunTask, &in)
	if err != nil || len(out.Failures) == 0 {
		return err
	}
	// With the same client token, another attempt would only return the tasks that exist.
	return &failure{
		code: "ERROR_FROM_TARGET",
		message: fmt.Sprintf("ECS started %d tasks and could not place %d: %s",
			len(out.Tasks), len(out.Failures), resource.Value(out.Failures[0].Reason)),
		temporary: len(out.Tasks) == 0,
	}
}

func (p *Dispatcher) putEvent(ctx context.Context, client aws.Client, d *Delivery, input string) error {
	t := &d.Target
	if d.Forwarded {
		return &failure{code: "THIRD_ACCOUNT_HOP_DETECTED", message: "A forwarded event cannot be forwarded again."}
	}
	if t.Source == "" && p.opts.Forward != nil {
		return p.opts.Forward(ctx, client, d)
	}
	request := Request{Delivery: *d, Input: input, Resources: []string{d.SourceARN}}
	results := make([]error, 1)
	if err := putEvents(ctx, client, []Request{request}, results); err != nil {
		return err
	}
	return results[0]
}

// sendDeadLetter sends the payload of a failed delivery to its dead-letter queue.
func (p *Dispatcher) sendDeadLetter(ctx context.Context, d *Delivery, f *failure, retries int) error {
	code := f.code
	role := ""
	if p.opts.DeadLetterAsRole {
		role = d.Target.Role
		code = cmp.Or(f.targetCode, f.code)
	}
	attributes := map[string]sqs.MessageAttributeValue{}
	set := func(name, value string) {
		if value != "" {
			attributes[name] = sqs.MessageAttributeValue{DataType: new("String"), StringValue: &value}
		}
	}
	for name, value := range d.Attributes {
		set(name, value)
	}
	set("TARGET_ARN", d.Target.ARN)
	set("ERROR_CODE", code)
	set("ERROR_MESSAGE", printable(f.message))
	set("EXHAUSTED_RETRY_CONDITION", f.exhausted)
	if f.exhausted != "" || p.opts.DeadLetterAsRole {
		set("RETRY_ATTEMPTS", fmt.Sprint(retries))
	}
	in := &sqs.SendMessageRequest{
		QueueUrl:          new(d.Target.DeadLetterARN),
		MessageBody:       new(cmp.Or(d.Payload, "{}")),
		MessageAttributes: attributes,
	}
	_, err := p.client(d, role).Call(ctx, sqs.Service, sqs.OpSendMessage, in)
	return err
}

// printable shortens an error message and removes the characters that SQS would reject.
func printable(message string) string {
	const maxLength = 1024
	message = strings.ToValidUTF8(message[:min(len(message), maxLength)], "")
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0xFFFE || r == 0xFFFF {
			return ' '
		}
		return r
	}, message)
}
