package series

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/cloudwatch/cloudwatchapi"
	"github.com/mulgadc/spinifex/foundation/metrics"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
	"github.com/mulgadc/spinifex/foundation/state/streamview"
)

const (
	// Every daemon copies reported metrics into the log, so that no lease has to expire first. The leader starts
	// sooner, and the others usually find nothing left to do.
	leaderIngestDelay   = 100 * time.Millisecond
	followerIngestDelay = 700 * time.Millisecond
	// maxIngestBytes bounds the messages that are copied into one record.
	maxIngestBytes = 1 << 20

	// A reported point may be this much before or after the time at which the stream stored it.
	maxLate  = 14 * 24 * time.Hour
	maxEarly = 2 * time.Hour
)

// ingest copies the stream of the services' metrics into the log.
func (s *Store) ingest(ctx context.Context) error {
	delay := func() time.Duration {
		if s.options.Lease.Held() {
			return leaderIngestDelay
		}
		return followerIngestDelay
	}
	s.ingestBehind.Store(true)
	return s.react(ctx, reaction{
		subject: metrics.StreamConfig().Subject + "*",
		delay:   delay,
		// A message is seen when it is sent, and the stream may store it later.
		repeats: []time.Duration{time.Second, 5 * time.Second},
		run:     s.copyReported,
	})
}

// copyReported appends the messages after the head's position. A record names the message at which it ends, and is
// admitted only if it begins at the head's position, so every message is counted once.
func (s *Store) copyReported(ctx context.Context) (err error) {
	defer func() { s.ingestBehind.Store(err != nil) }()
	for {
		stream, err := s.streams.Inspect(ctx, metrics.Stream)
		if errors.Is(err, streamview.ErrNoStream) {
			return nil
		}
		if err != nil || stream.Messages == 0 {
			return err
		}
		if err := s.checkWritable(); err != nil {
			return err
		}
		if err := s.catchUp(ctx); err != nil {
			return err
		}
		w, err := s.readReported(ctx, stream)
		if err != nil || w.reported.Sequence == 0 {
			return err
		}
		err = s.writePoints(ctx, w)
		if errors.Is(err, errSuperseded) {
			continue
		}
		if err != nil || w.reported.Sequence >= stream.LastSequence {
			return err
		}
	}
}

func (s *Store) readReported(ctx context.Context, stream streamview.Stream) (*write, error) {
	s.mu.Lock()
	w := &write{reportedFrom: s.head.reported}
	s.mu.Unlock()
	after := w.reportedFrom.Sequence
	restarted, err := hasRestarted(ctx, stream, w.reportedFrom)
	if err != nil {
		return nil, err
	}
	if restarted {
		after = 0
	}
	subject := metrics.StreamConfig().Subject
	for size := 0; size < maxIngestBytes && after < stream.LastSequence; {
		message, err := stream.Next(ctx, after)
		if err != nil {
			return nil, err
		}
		if message.Sequence == 0 {
			break
		}
		if after > 0 && message.Sequence > after+1 {
			s.noteOverflow(time.Unix(0, cmp.Or(w.reported.Time, w.reportedFrom.Time)), message.Time)
		}
		after = message.Sequence
		size += len(message.Data)
		w.reported = reportedPosition{Sequence: message.Sequence, Time: message.Time.UnixNano()}
		b, err := s.decodeReported(strings.TrimPrefix(message.Subject, subject), message)
		if err != nil {
			s.logger.Warn("skipping invalid reported metrics", "sequence", message.Sequence, "error", err)
			continue
		}
		w.batches = append(w.batches, b)
	}
	return w, nil
}

// hasRestarted reports whether the stream was re-created since a position, so that its sequences have started again.
func hasRestarted(ctx context.Context, stream streamview.Stream, position reportedPosition) (bool, error) {
	if stream.FirstSequence > position.Sequence || stream.FirstTime.UnixNano() <= position.Time {
		return false, nil
	}
	// The clocks of two leaders of the stream can differ, so only the message itself is proof.
	message, err := stream.Next(ctx, position.Sequence-1)
	if err != nil {
		return false, err
	}
	if message.Sequence != position.Sequence {
		return stream.LastSequence < position.Sequence, nil
	}
	return message.Time.UnixNano() != position.Time, nil
}

// decodeReported omits the samples that PutMetricData would reject.
func (s *Store) decodeReported(account string, message streamview.Message) (batch, error) {
	if !streamlog.ValidAccount(account) || len(message.Data) > maxIngestBytes {
		return batch{}, fmt.Errorf("%d bytes for account %q", len(message.Data), account)
	}
	var samples []metrics.Sample
	if err := json.Unmarshal(message.Data, &samples); err != nil {
		return batch{}, err
	}
	var points []Point
	for _, sample := range samples {
		point := Point{
			Metric: cloudwatchapi.Metric{Namespace: sample.Namespace, Name: sample.Name, Dimensions: sample.Dimensions},
			Unit:   cmp.Or(sample.Unit, "None"),
			Time:   sample.Time,
			Values: []Weighted{{Value: sample.Value, Count: cmp.Or(sample.Count, 1)}},
		}
		ofService := strings.HasPrefix(sample.Namespace, servicePrefix)
		point.HighResolution = sample.HighResolution || ofService && s.options.HighResolutionServices
		if sample.Set != nil {
			point.Summary = new(Summary(*sample.Set))
		}
		age := message.Time.Sub(sample.Time)
		if _, err := point.cell(); err == nil && age <= maxLate && age >= -maxEarly {
			points = append(points, point)
		}
	}
	return newBatch(account, points)
}
