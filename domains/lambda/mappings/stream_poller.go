package mappings

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/domains/dynamodb/streamapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/messaging/eventsource"
	"github.com/mulgadc/spinifex/foundation/messaging/streamconsumer"
)

const (
	// envelopeBytes is room for the members of an event other than its records and its state.
	envelopeBytes = 2 << 10
	// startAllowance is what an invocation may take beyond its function's timeout, for a cold start.
	startAllowance = 30 * time.Second
)

// streamPoller consumes the stream of one mapping, with one generation of its settings.
type streamPoller struct {
	trigger
	// noteSuccess is called after each batch that has succeeded.
	noteSuccess func()
	// timeout is the function's, as a time.Duration, at the last invocation.
	timeout atomic.Int64
}

// Run implements eventsource.Poller.
func (p *streamPoller) Run(ctx context.Context) {
	stream := eventsource.Stream{
		Checkpoints:  p.checkpoints(),
		Account:      p.mapping.Account,
		ID:           p.mapping.ID,
		StartAfter:   p.mapping.Stream.StartAfter,
		Runner:       p.runner,
		NewConsumer:  p.newConsumer,
		BatchTimeout: func() time.Duration { return time.Duration(p.timeout.Load()) + startAllowance },
		SaveFailed:   func(err error) { p.faults.noteBatch(p.mapping, err, false) },
	}
	eventsource.Repeat(ctx, stream.Consume, p.Polled)
}

func (l *leader) checkpoints() eventsource.Checkpoints {
	return eventsource.Checkpoints{Bucket: l.host.Bucket(Bucket), Fence: l.fence, Sealer: l.host.Sealer}
}

func (p *streamPoller) newConsumer() *streamconsumer.Consumer {
	m := p.mapping
	return &streamconsumer.Consumer{
		Settings: streamconsumer.Settings{
			BatchSize:      int(m.BatchSize),
			Lanes:          int(m.Stream.Parallelization),
			BatchBytes:     maxPayload - envelopeBytes,
			BatchWindow:    time.Duration(m.WindowSeconds) * time.Second,
			Retries:        int(m.Stream.MaxRetries),
			Bisect:         m.Stream.Bisect,
			TumblingWindow: time.Duration(m.Stream.TumblingSeconds) * time.Second,
		},
		Source: &streamapi.Source{Streams: p.deps.Streams, ARN: m.Source, Client: p.client},
		Target: p,
		Clock:  p.host.Clock,
		Memory: p.budgets.Streams.Of(m.Account),
	}
}

func (p *streamPoller) client(ctx context.Context) (aws.Client, error) {
	target, err := p.resolve(ctx)
	if err != nil {
		return aws.Client{}, err
	}
	return p.roleClient(target.Version), nil
}
