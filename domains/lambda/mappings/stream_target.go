package mappings

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/messaging/streamconsumer"
)

// attempt describes a failed invocation for the destination.
type attempt struct{ requestID, version, functionError string }

// Filter implements streamconsumer.Target.
func (p *streamPoller) Filter(records []streamconsumer.Record) []streamconsumer.Record {
	polled := len(records)
	records = p.filters.Select(records)
	p.count(metricPolled, polled)
	p.count(metricFiltered, polled-len(records))
	return records
}

// Handle implements streamconsumer.Target.
func (p *streamPoller) Handle(ctx context.Context, batch streamconsumer.Batch) (streamconsumer.Outcome, error) {
	if n := len(batch.Records); n > 0 {
		p.reportIteratorAge(time.Since(batch.Records[n-1].Time))
	}
	request := lambdaapi.Request{RequestID: resource.NewUUID()}
	result, err := p.invoke(ctx, &request, batch)
	if err != nil {
		if ctx.Err() == nil {
			p.faults.noteBatch(p.mapping, err, errors.Is(err, errNoConcurrency))
		}
		return streamconsumer.Outcome{}, err
	}
	outcome, err := readStreamResult(batch, result, p.mapping.PartialFailures)
	p.faults.noteBatch(p.mapping, err, true)
	p.count(metricInvoked, len(batch.Records))
	if err == nil {
		p.noteSuccess()
		return outcome, nil
	}
	p.count(metricFailed, len(batch.Records)-outcome.Done)
	outcome.Failed = true
	outcome.Detail = attempt{
		requestID:     request.RequestID,
		version:       request.Target.Version.Version,
		functionError: result.FunctionError,
	}
	return outcome, nil
}

// invoke completes a request and sends it.
func (p *streamPoller) invoke(
	ctx context.Context, request *lambdaapi.Request, batch streamconsumer.Batch,
) (*lambdaapi.Result, error) {
	target, err := p.resolve(ctx)
	if err != nil {
		return nil, err
	}
	if target.Reserved != nil && *target.Reserved == 0 {
		return nil, errNoConcurrency
	}
	p.timeout.Store(int64(target.Version.Timeout))
	request.Target = target
	request.Payload = streamPayload(batch, p.mapping.Source)
	return p.invoker.Invoke(ctx, *request)
}

// Expired implements streamconsumer.Target. Neither a pause of the cloud nor an unconfirmed jump of its clock counts.
func (p *streamPoller) Expired(r streamconsumer.Record) bool {
	return p.host.Clock.Expired(r.Time, p.mapping.Stream.maxAge())
}

// Discard implements streamconsumer.Target.
func (p *streamPoller) Discard(ctx context.Context, failure streamconsumer.Failure) error {
	delivered, err := p.sendToDestination(ctx, failure)
	if err != nil {
		p.faults.noteBatch(p.mapping, fmt.Errorf("send to %s: %w", p.mapping.Stream.OnFailure, err), false)
		return err
	}
	if delivered {
		p.count(metricDelivered, len(failure.Records))
		return nil
	}
	p.count(metricDropped, len(failure.Records))
	p.faults.noteLoss(p.mapping, "dropped records without telling a destination: "+failure.Reason)
	return nil
}

func (p *streamPoller) sendToDestination(ctx context.Context, failure streamconsumer.Failure) (bool, error) {
	destination := p.mapping.Stream.OnFailure
	if destination == "" {
		return false, nil
	}
	target, err := p.resolve(ctx)
	if err != nil {
		return false, err
	}
	objectKey, record := invocationRecord(p.mapping, target.ARN(), failure, time.Now().UTC())
	return p.deps.Destinations.SendDiscarded(ctx, target, destination, objectKey, record)
}

// Polled implements streamconsumer.Target.
func (p *streamPoller) Polled(err error) { p.faults.note(p.mapping, err) }

// Missed implements streamconsumer.Target.
func (p *streamPoller) Missed() {
	p.faults.noteLoss(p.mapping, "skipped records that expired before it read them")
}

// DroppedWindow implements streamconsumer.Target.
func (p *streamPoller) DroppedWindow(reason string) {
	p.faults.noteLoss(p.mapping, "dropped the state of a window whose final invocation failed: "+reason)
}
