package async

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/domains/lambda/lineage"
	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/metrics/periodic"
)

const (
	// The wait after a throttle or a system error doubles from firstBackoff up to maxBackoff, as in AWS.
	firstBackoff = time.Second
	maxBackoff   = 5 * time.Minute
	// storeAttempts is how often the outcome of an invocation is offered to the work queue, a second apart.
	storeAttempts = 30
)

// handleEvent is the handler of eventQueue.
func (s *Service) handleEvent(ctx context.Context, d sqsapi.Delivery) time.Duration {
	e, err := decodeEvent(d.Body)
	if err != nil {
		return s.keepUnreadable(d, err)
	}
	target, err := s.catalog.Resolve(ctx, e.Account, e.Function, e.Qualifier)
	if hasCode(err, api.CodeResourceNotFoundException) {
		s.count(e.invoked, metricDropped)
		return sqsapi.Done
	}
	if err != nil {
		s.faults.note(e.invoked, faultWaiting, err.Error())
		return backoff(d.Attempt)
	}
	err = s.run(ctx, e, target, d.Share)
	switch {
	case err == nil:
		return sqsapi.Done
	case ctx.Err() != nil: // the daemon is stopping, which says nothing about the function
		return firstBackoff
	case hasCode(err, api.CodeResourceNotFoundException): // the next attempt drops the event
		return firstBackoff
	case !errors.Is(err, errBusy) && !hasCode(err, api.CodeTooManyRequestsException):
		s.faults.note(e.invoked, faultWaiting, err.Error())
	}
	// The event is looked at when it expires, so that its destination hears of that in time.
	left := s.host.Clock.Remaining(e.Received, target.Async.MaxEventAge)
	return min(backoff(d.Attempt), max(left, firstBackoff))
}

// run invokes the function once, and stores what follows from the outcome. After an error the event is due again.
func (s *Service) run(ctx context.Context, e event, target *lambdaapi.Target, share int) error {
	remaining := s.host.Clock.Remaining(e.Received, target.Async.MaxEventAge)
	expires := time.Now().Add(remaining) // on the monotonic clock, which no step changes
	if remaining <= 0 {
		return s.finish(ctx, e, target, conditionExpired, nil)
	}
	if target.Reserved != nil && *target.Reserved == 0 {
		return s.finish(ctx, e, target, conditionNoConcurrency, nil)
	}
	leave, waited, err := s.gate.enter(ctx, e.invoked, share, target.Reserved, expires)
	if err != nil {
		return err
	}
	defer leave()
	if waited {
		// The reservation may have been lowered meanwhile, or the alias moved.
		if target, err = s.catalog.Resolve(ctx, e.Account, e.Function, e.Qualifier); err != nil {
			return err
		}
	}

	s.report(e.invoked, metricAge, periodic.Milliseconds, float64(time.Since(e.Received).Milliseconds()))
	request := lambdaapi.Request{Target: target, RequestID: e.RequestID, TraceID: e.TraceID, Payload: e.payload}
	result, err := s.invoker.Invoke(ctx, request)
	if hasCode(err, api.CodeRecursiveInvocationException) {
		return s.finish(ctx, e, target, conditionRecursive, nil)
	}
	if err != nil {
		return err
	}
	s.faults.clear(e.invoked, faultWaiting)
	if result.FunctionError == "" {
		return s.finish(ctx, e, target, conditionSuccess, result)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx) // the sandbox may have been killed for the shutdown
	}
	if e.Failures >= target.Async.MaxRetries {
		return s.finish(ctx, e, target, conditionExhausted, result)
	}
	delay := s.host.Config.Lambda.RetryDelay << e.Failures
	if delay >= time.Until(expires) {
		return s.finish(ctx, e, target, conditionExpired, result)
	}
	e.Failures++
	retry := sqsapi.Item{Account: e.Account, Body: pack(e, e.payload), Delay: delay}
	retry.DeduplicationID = fmt.Sprint(e.RequestID, "/", e.Failures)
	return s.storeOutcome(ctx, eventQueue, retry)
}

// finish ends an event. result is nil if the function did not run this time.
func (s *Service) finish(
	ctx context.Context, e event, target *lambdaapi.Target, condition string, result *lambdaapi.Result,
) error {
	o := outcome{event: e, target: target, condition: condition, result: result, time: time.Now().UTC()}
	reports := o.reports()
	if condition == conditionRecursive && lineage.Count(e.TraceID, target.Version.ARN) > lineage.Limit {
		// The event stems from the report of a dropped one, so reporting it would be a loop of its own.
		reports = nil
	}
	var items []sqsapi.Item
	for _, r := range reports {
		body := pack(r, r.body)
		if len(body) > sqsapi.MaxItemBytes {
			s.reportFailed(r, "the invocation record is too large")
			continue
		}
		items = append(items, sqsapi.Item{Account: e.Account, Body: body, DeduplicationID: r.id()})
	}
	if err := s.storeOutcome(ctx, reportQueue, items...); err != nil {
		return err
	}
	if condition != conditionSuccess {
		s.count(e.invoked, metricDropped)
		if len(reports) == 0 {
			s.faults.note(e.invoked, faultDropped, condition)
		}
	}
	return nil
}

// storeOutcome outlasts a failover of the work queue, because the function runs again if it fails.
func (s *Service) storeOutcome(ctx context.Context, queue string, items ...sqsapi.Item) error {
	if len(items) == 0 {
		return nil
	}
	for i := range items {
		items[i].Continuation = true
	}
	for attempt := 1; ; attempt++ {
		err := s.work.Enqueue(ctx, queue, items...)
		if !errors.Is(err, sqsapi.ErrUnavailable) || attempt == storeAttempts {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(time.Second):
		}
	}
}

// backoff returns the pause after the nth attempt. Its jitter spreads a burst of throttled events.
func backoff(n int) time.Duration {
	return retry.Jitter(retry.Backoff{Min: firstBackoff, Max: maxBackoff}.Delay(n))
}

func hasCode(err error, code string) bool {
	refusal, ok := errors.AsType[*aws.Error](err)
	return ok && refusal.Code == code
}
