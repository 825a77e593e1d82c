package async

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

const (
	maxEventBytes  = 1 << 20
	enqueueTimeout = 25 * time.Second
)

// enqueueCall stores an event for a gateway that has no daemon. The response is false if the account's queue is full.
func enqueueCall() rpc.Method[[]byte, bool] {
	return rpc.Method[[]byte, bool]{
		Subject:  "spinifex.lambda.enqueue",
		From:     []rpc.Role{rpc.Gateway},
		Request:  rpc.Raw[[]byte]{},
		Response: rpc.Envelope[bool]{Field: "stored"},
		Parallel: 128,
		Timeout:  enqueueTimeout,
	}
}

// Enqueue implements lambdaapi.EventQueue. Every error is an *aws.Error.
func (s *Service) Enqueue(ctx context.Context, request lambdaapi.Request) error {
	if len(request.Payload) > maxEventBytes {
		tooLarge := aws.Errorf(api.CodeRequestTooLargeException,
			"%d byte payload is too large for the Event invocation type (limit %d bytes)",
			len(request.Payload), maxEventBytes)
		tooLarge.Status = http.StatusRequestEntityTooLarge
		return tooLarge
	}
	version := request.Target.Version
	e := event{
		invoked:   invoked{Account: version.Account, Function: version.Function, Qualifier: request.Target.Qualifier},
		RequestID: request.RequestID,
		TraceID:   aws.CleanTraceHeader(request.TraceID),
		Received:  time.Now().UTC(),
	}
	if e.RequestID == "" {
		e.RequestID = resource.NewUUID()
	}
	body := pack(e, request.Payload)

	ctx, cancel := context.WithTimeout(ctx, enqueueTimeout)
	defer cancel()
	var stored bool
	var err error
	if s.work != nil {
		stored, err = s.store(ctx, e.invoked, body)
	} else {
		stored, err = enqueueCall().Call(ctx, s.host.RPC, body)
	}
	if err != nil {
		return aws.Unavailable("The event cannot be stored now. Please try again shortly.").WithCause(err)
	}
	if !stored {
		return &aws.Error{
			Code:    api.CodeTooManyRequestsException,
			Status:  http.StatusTooManyRequests,
			Message: "The account " + sqsapi.FullReason,
		}
	}
	return nil
}

func (s *Service) serveEnqueue(ctx context.Context, _ string, body []byte) (bool, error) {
	e, err := decodeEvent(body)
	if err != nil {
		return false, err
	}
	return s.store(ctx, e.invoked, body)
}

// store returns false if the account's queue is full.
func (s *Service) store(ctx context.Context, f invoked, body []byte) (bool, error) {
	err := s.work.Enqueue(ctx, eventQueue, sqsapi.Item{Account: f.Account, Body: body})
	if _, full := errors.AsType[*sqsapi.FullError](err); full {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	s.count(f, metricReceived)
	return true, nil
}
