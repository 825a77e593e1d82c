package pipes

import (
	"cmp"
	"context"
	"time"

	"github.com/mulgadc/spinifex/domains/dynamodb/streamapi"
	"github.com/mulgadc/spinifex/domains/eventbridge/targets"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/pipes"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/messaging/eventsource"
	"github.com/mulgadc/spinifex/foundation/messaging/streamconsumer"
)

// shortBatchTimeout is how long a successor waits for a batch that runs none of the account's code.
const shortBatchTimeout = 30 * time.Second

// resolveStart fixes the starting position before the pipe is stored, so that LATEST misses no later write.
func (s *Service) resolveStart(ctx context.Context, p *pipe, position string) error {
	bounds, err := s.deps.Streams.Wait(ctx, p.Source, 0, 0)
	if err != nil && !targets.Unavailable(err) {
		return invalid("Invalid Source: %s", targets.Explain(err))
	}
	p.StartAfter = bounds.Trimmed
	if position == api.DynamoDBStreamStartPositionLatest {
		p.StartAfter = bounds.Last
	}
	return err
}

// deadLetters returns the queue or topic for the discarded records of a stream. The ARN may be empty.
func (f *flow) deadLetters() (string, targets.Kind) {
	arn := resource.Value(resource.Value(f.stream.DeadLetterConfig).Arn)
	kind, _ := targets.KindOf(arn, f.service.host.Region)
	return arn, kind
}

// streamPoller runs an execution for each batch of a stream.
type streamPoller struct {
	service     *Service
	flow        *flow
	faults      *faults
	checkpoints eventsource.Checkpoints
}

// Run implements eventsource.Poller.
func (p *streamPoller) Run(ctx context.Context) {
	timeout := shortBatchTimeout
	if p.flow.enrichment.arn != "" || p.flow.target.wait {
		timeout = executionTimeout
	}
	stream := eventsource.Stream{
		Checkpoints:  p.checkpoints,
		Account:      p.flow.pipe.Account,
		ID:           p.flow.pipe.ID,
		StartAfter:   p.flow.pipe.StartAfter,
		Runner:       p.service.runner,
		NewConsumer:  p.newConsumer,
		BatchTimeout: func() time.Duration { return timeout },
		SaveFailed:   p.faults.noteBatch,
	}
	eventsource.Repeat(ctx, stream.Consume, p.Polled)
}

func (p *streamPoller) memory() streamconsumer.Memory {
	return p.service.deps.Budgets.Streams.Of(p.flow.pipe.Account)
}

func (p *streamPoller) newConsumer() *streamconsumer.Consumer {
	f := p.flow
	client := func(context.Context) (aws.Client, error) { return p.service.clientOf(f.pipe), nil }
	return &streamconsumer.Consumer{
		Settings: streamconsumer.Settings{
			BatchSize:   f.batchSize,
			Lanes:       max(int(resource.Value(f.stream.ParallelizationFactor)), 1),
			BatchBytes:  eventsource.MaxPayload,
			BatchWindow: f.window,
			Retries:     int(*cmp.Or(f.stream.MaximumRetryAttempts, new(int32(unlimited)))),
			Bisect:      f.stream.OnPartialBatchItemFailure != nil,
		},
		Source: &streamapi.Source{Streams: p, ARN: f.pipe.Source, Client: client},
		Target: p,
		Memory: p.memory(),
	}
}

// Wait implements streamapi.Streams. It reports a closed stream, whose pipe would otherwise seem healthy and idle.
func (p *streamPoller) Wait(
	ctx context.Context, arn string, after uint64, timeout time.Duration,
) (streamconsumer.Bounds, error) {
	bounds, err := p.service.deps.Streams.Wait(ctx, arn, after, timeout)
	if err == nil && bounds.Closed && after >= bounds.Last {
		cause := targets.Reject("The stream was disabled, or its table deleted. A new stream needs a new pipe.")
		p.faults.ended.Store(newFault(problemEnded, cause))
	}
	return bounds, err
}

// Filter implements streamconsumer.Target.
func (p *streamPoller) Filter(changes []streamconsumer.Record) []streamconsumer.Record {
	return p.flow.filters.Select(changes)
}

// Handle implements streamconsumer.Target. A fault of the cloud itself uses up no retry.
func (p *streamPoller) Handle(ctx context.Context, changes streamconsumer.Batch) (streamconsumer.Outcome, error) {
	batch := make([]record, len(changes.Records))
	for i, r := range changes.Records {
		// A checkpoint is one position, so all records after a failed one are repeated.
		batch[i] = record{id: idOf(r.Data), sequence: streamapi.FormatSequence(r.Sequence), order: "all", data: r.Data}
	}
	result := p.flow.execute(ctx, batch, "", p.memory())
	p.faults.noteBatch(result.err)
	if result.err == nil {
		return streamconsumer.Outcome{}, nil
	}
	done := len(result.succeeded())
	if done == 0 && (targets.Unavailable(result.err) || ctx.Err() != nil) {
		return streamconsumer.Outcome{}, result.err
	}
	return streamconsumer.Outcome{Failed: true, Done: done}, nil
}

// Expired implements streamconsumer.Target. Neither a pause of the cloud nor an unconfirmed jump of its clock counts.
func (p *streamPoller) Expired(r streamconsumer.Record) bool {
	maxAge := streamapi.Retention
	if seconds := resource.Value(p.flow.stream.MaximumRecordAgeInSeconds); seconds > 0 {
		maxAge = min(maxAge, time.Duration(seconds)*time.Second)
	}
	return p.service.host.Clock.Expired(r.Time, maxAge)
}

// Discard implements streamconsumer.Target. The pipe waits as long as its dead-letter queue fails.
func (p *streamPoller) Discard(ctx context.Context, failure streamconsumer.Failure) error {
	arn, kind := p.flow.deadLetters()
	if arn == "" {
		p.faults.noteLoss(failure.Reason + ", and there is no dead-letter queue.")
		return nil
	}
	letter := targets.Marshal(map[string]any{
		"context":            map[string]string{"partnerResourceArn": p.flow.arn, "condition": failure.Reason},
		"version":            "1.0",
		"timestamp":          timestamp(),
		"DDBStreamBatchInfo": streamapi.DescribeBatch(p.flow.pipe.Source, failure.Records),
	})
	request := targets.Request{Input: string(letter)}
	request.Target.ARN = arn
	ctx, cancel := context.WithTimeout(ctx, shortBatchTimeout)
	defer cancel()
	err := p.service.deps.Targets.SendBatch(ctx, p.service.roleOf(p.flow.pipe, ""), kind, []targets.Request{request})[0]
	p.faults.deadLetter.Store(newFault(problemDeadLetter, err))
	return err
}

// Polled implements streamconsumer.Target.
func (p *streamPoller) Polled(err error) { p.faults.notePoll(err) }

// Missed implements streamconsumer.Target.
func (p *streamPoller) Missed() { p.faults.noteLoss("They expired before the pipe read them.") }

// DroppedWindow implements streamconsumer.Target. A pipe has no tumbling windows.
func (p *streamPoller) DroppedWindow(string) {}
