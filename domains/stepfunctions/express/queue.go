package express

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
	"github.com/mulgadc/spinifex/domains/stepfunctions/asl"
	"github.com/mulgadc/spinifex/domains/stepfunctions/catalog"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/stepfunctions"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	queueName   = "states-express"
	loadTimeout = 20 * time.Second
	// maxLoadAge is how long a queued execution is retried while its definition or input cannot be read.
	maxLoadAge = 24 * time.Hour
	// admissionAttempts is how often a handler checks for free memory. Returning the item immediately would make the
	// queue deliver its whole backlog again and again.
	admissionAttempts = 60
)

var errMachineDeleted = errors.New("the state machine has been deleted")

// item is a queued execution.
type item struct {
	Request request `json:"request"`
	// Definition replaces the revision's Parts, which a key rotation would not find here. It and Input are encrypted if
	// the state machine has a customer's key.
	Definition []byte `json:"definition"`
	Input      []byte `json:"input"`
}

// Start implements StartExecution for an Express state machine. It returns once the execution is stored.
func (s *Service) Start(
	ctx context.Context, call *aws.Call, to *catalog.Resolved, in *api.StartExecutionInput,
) (*api.StartExecutionOutput, error) {
	req, input, err := s.accept(call, to, in)
	if err != nil {
		return nil, err
	}
	encrypted, err := s.deps.Catalog.Cipher(to.Revision.Encryption, to.Revision.AsRole()).Encrypt(ctx, []byte(input))
	if err != nil {
		return nil, err
	}
	definition, err := s.deps.Catalog.Unseal(to.Revision)
	if err != nil {
		return nil, err
	}
	req.Revision = new(*to.Revision)
	req.Revision.Parts = nil
	body, err := json.Marshal(item{Request: *req, Definition: definition, Input: encrypted})
	if err != nil {
		return nil, err
	}
	if len(body) > sqsapi.MaxItemBytes {
		return nil, catalog.Invalid("The definition and the input together are too large to queue.")
	}
	queued := sqsapi.Item{Account: call.Account, Body: body, FromClient: call.InvokedBy() == ""}
	err = s.deps.Work.Enqueue(ctx, queueName, queued)
	if _, full := errors.AsType[*sqsapi.FullError](err); full {
		return nil, aws.Errorf("ThrottlingException", "The account %s", sqsapi.FullReason)
	}
	if errors.Is(err, sqsapi.ErrUnavailable) {
		return nil, aws.Unavailable("The execution cannot be stored right now; try again.").WithCause(err)
	}
	if err != nil {
		return nil, fmt.Errorf("queue execution %s: %w", req.ARN, err)
	}
	return &api.StartExecutionOutput{ExecutionArn: &req.ARN, StartDate: &req.Started}, nil
}

// Quiesce takes no more asynchronous executions, and waits until the running ones have ended or are back in the queue.
// A process calls it before it stops the services that tasks use, because a failed task would end its execution.
func (s *Service) Quiesce(ctx context.Context) {
	s.stopOnce.Do(func() { close(s.stopping) })
	select {
	case s.consumer <- struct{}{}:
		<-s.consumer
	case <-ctx.Done():
	}
}

func (s *Service) runQueued(ctx context.Context) error {
	consuming, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-s.stopping:
			cancel()
		case <-consuming.Done():
		}
	}()
	if err := s.consume(consuming); consuming.Err() == nil {
		return err
	}
	<-ctx.Done() // a loop that returns earlier is restarted
	return context.Cause(ctx)
}

func (s *Service) consume(ctx context.Context) error {
	s.consumer <- struct{}{}
	defer func() { <-s.consumer }()
	return s.deps.Work.ConsumeLong(ctx, queueName, s.handle)
}

func (s *Service) handle(ctx context.Context, delivery sqsapi.Delivery) time.Duration {
	var queued item
	if err := json.Unmarshal(delivery.Body, &queued); err != nil || queued.Request.Revision == nil {
		s.host.Log.Error("cannot decode a queued Express execution; retrying", "account", delivery.Account)
		return time.Hour
	}
	for attempt := range admissionAttempts {
		definition, input, err := s.load(ctx, &queued)
		if err != nil {
			return s.loadFailed(ctx, delivery, &queued.Request, err)
		}
		if e, err := s.admit(&queued.Request, definition, input); err == nil {
			e.run(ctx)
			e.close()
			if e.result == nil {
				return 0
			}
			return sqsapi.Done
		}
		pause := retry.Backoff{Min: 50 * time.Millisecond, Max: 4 * time.Second}.Delay(attempt)
		if retry.Sleep(ctx, retry.Jitter(pause)) != nil {
			break
		}
	}
	return 0
}

// load returns the definition and the input of a queued execution.
func (s *Service) load(ctx context.Context, queued *item) (*asl.Definition, string, error) {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	req := &queued.Request
	snap, err := s.deps.Catalog.Read(ctx, req.Account)
	if err != nil {
		return nil, "", err
	}
	arn := catalog.ARN{Region: s.host.Region, Account: req.Account, Name: req.MachineName}
	machine := catalog.FindMachine(snap, arn)
	if machine == nil || machine.UID != req.MachineUID {
		return nil, "", errMachineDeleted
	}
	if stored := records.Find[catalog.Revision](snap, req.Revision.ID); stored != nil {
		req.Revision = stored
	}
	if req.Revision.Parts == nil { // the state machine was updated after the start
		if err := s.deps.Catalog.Seal(req.Revision, queued.Definition); err != nil {
			return nil, "", err
		}
	}
	definition, err := s.deps.Catalog.Definition(ctx, req.Revision)
	if err != nil {
		return nil, "", err
	}
	input, err := s.deps.Catalog.Cipher(req.Revision.Encryption, req.Revision.AsRole()).Decrypt(ctx, queued.Input)
	return definition, string(input), err
}

// loadFailed fails an execution that can never start, and postpones any other.
func (s *Service) loadFailed(ctx context.Context, delivery sqsapi.Delivery, req *request, err error) time.Duration {
	var cause string
	switch refusal, refused := kmsapi.AsError(err); {
	case ctx.Err() != nil:
		return 0
	case refused:
		cause = refusal.Message
	case errors.Is(err, errMachineDeleted):
		cause = "State machine " + req.MachineName + " has been deleted."
	default:
		s.host.Log.Warn("cannot start a queued Express execution", "execution", req.ARN, "error", err)
		if s.host.Clock.Remaining(delivery.EnqueuedAt, maxLoadAge) > 0 {
			return retry.Backoff{Min: time.Second, Max: 5 * time.Minute}.Delay(delivery.Attempt - 1)
		}
		cause = "The definition or the input of the execution could not be read."
	}
	s.reportFailure(req, 0, cause)
	return sqsapi.Done
}

// reportFailure reports the end of an execution that the interpreter cannot end.
func (s *Service) reportFailure(req *request, lastEvent int64, cause string) {
	s.deps.Reporter.Report(req.reported(), []api.HistoryEvent{{
		Id:                          new(lastEvent + 1),
		PreviousEventId:             &lastEvent,
		Timestamp:                   new(s.host.Clock.Now()),
		Type:                        new(api.HistoryEventTypeExecutionFailed),
		ExecutionFailedEventDetails: &api.ExecutionFailedEventDetails{Error: new(errRuntime), Cause: &cause},
	}})
}
