package executions

import (
	"bytes"
	"context"
	"encoding/json"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/events"
	"github.com/mulgadc/spinifex/foundation/events/sealeddetail"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/tablestore"
)

const (
	// maxEventData is AWS's limit for the escaped input and output of an event.
	maxEventData = 248 << 10
	// maxEventAge bounds the outbox while the stream rejects events. The stream keeps them no longer either.
	maxEventAge     = 24 * time.Hour
	relayBatch      = 512
	relayBatchBytes = 4 << 20
	relayWorkers    = 32
	// relayPause lets events accumulate, so that they share the commit that deletes them.
	relayPause = 20 * time.Millisecond
)

// outboxRow is an event that waits for the stream. It is stored as three lines, of which the relay decodes only the
// first: the envelope without its detail, the statusData and the statusDetail.
type outboxRow struct {
	events.Envelope
	private json.RawMessage
}

func parseOutboxRow(value []byte) (row outboxRow, ok bool) {
	lines := bytes.Split(bytes.Clone(value), []byte("\n"))
	if len(lines) != 3 || json.Unmarshal(lines[0], &row.Envelope) != nil {
		return row, false
	}
	row.private = lines[1]
	row.Detail = lines[2]
	return row, json.Valid(row.Detail)
}

// statusDetail is the part of a status event's detail that the stream stores in plain text.
type statusDetail struct {
	ExecutionARN        string       `json:"executionArn"`
	MachineARN          string       `json:"stateMachineArn"`
	VersionARN          *string      `json:"stateMachineVersionArn"`
	AliasARN            *string      `json:"stateMachineAliasArn"`
	Name                string       `json:"name"`
	Status              string       `json:"status"`
	StartDate           *int64       `json:"startDate"`
	StopDate            *int64       `json:"stopDate"`
	RedriveCount        int32        `json:"redriveCount"`
	RedriveDate         *int64       `json:"redriveDate"`
	RedriveStatus       string       `json:"redriveStatus"`
	RedriveStatusReason *string      `json:"redriveStatusReason"`
	InputDetails        dataDetails  `json:"inputDetails"`
	OutputDetails       *dataDetails `json:"outputDetails"`
}

type dataDetails struct {
	Included bool `json:"included"`
}

// statusData is the sealed part of the detail. Each member is a string or null.
type statusData struct {
	Input  json.RawMessage `json:"input"`
	Output json.RawMessage `json:"output"`
	Error  json.RawMessage `json:"error"`
	Cause  json.RawMessage `json:"cause"`
}

// emitStatus adds an event with the execution's status to the outbox. It has no data that a customer's key protects.
func (c *change) emitStatus(result outcome) {
	if !c.s.host.Events.Enabled() {
		return
	}
	e := &c.e
	arn := e.arn(c.s.host.Region)
	status, reason := c.s.redriveStatus(e)
	detail := statusDetail{
		ExecutionARN:        arn.String(),
		MachineARN:          arn.Machine(),
		VersionARN:          resource.Optional(e.VersionARN),
		AliasARN:            resource.Optional(e.AliasARN),
		Name:                e.Name,
		Status:              e.Status,
		StartDate:           epochMillis(e.Started),
		StopDate:            epochMillis(e.Stopped),
		RedriveCount:        e.RedriveCount,
		RedriveDate:         epochMillis(e.redriven()),
		RedriveStatus:       status,
		RedriveStatusReason: resource.Optional(reason),
	}
	room := 0
	var input *string
	if payload := c.get(e.Ref.dataKey(sectionInput)); len(payload) > 0 && payload[0] == payloadPlain {
		input = new(string(payload[1:]))
		room = maxEventData
	}
	include := func(text *string) json.RawMessage {
		escaped := bytes.TrimSpace(c.encode(text))
		if len(escaped) > room {
			return nil
		}
		room -= len(escaped)
		return escaped
	}
	var data statusData
	data.Error = include(result.Error)
	data.Cause = include(result.Cause)
	data.Output = include(result.Output)
	data.Input = include(input)
	detail.InputDetails.Included = data.Input != nil
	if result.Output != nil {
		detail.OutputDetails = &dataDetails{Included: data.Output != nil}
	}
	envelope, err := c.s.host.Events.Wrap(events.Event{
		Account:     arn.Account,
		Source:      "aws.states",
		DetailType:  "Step Functions Execution Status Change",
		Resources:   []string{detail.ExecutionARN},
		Detail:      detail,
		TraceHeader: e.CallTrace,
	})
	c.fail(err)
	envelope.Time = c.now.Truncate(time.Second)
	public := envelope.Detail
	envelope.Detail = nil
	c.outbox = append(c.outbox, slices.Concat(c.encode(envelope), c.encode(data), public))
}

func epochMillis(t time.Time) *int64 {
	if t.IsZero() {
		return nil
	}
	return new(t.UnixMilli())
}

// relayEvents publishes the outbox. The events of one execution keep their order.
func (t *term) relayEvents(ctx context.Context) error {
	span := below(key(kindOutbox))
	for ctx.Err() == nil {
		changed := t.db.Changed()
		relayed, err := t.relayBatch(ctx, span)
		switch {
		case err != nil:
			t.warn("publish events", err)
			_ = retry.Sleep(ctx, failurePause)
		case len(relayed) > 0:
			span.Start = []byte(relayed[len(relayed)-1])
		default:
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
		if len(relayed) < relayBatch {
			_ = retry.Sleep(ctx, relayPause)
		}
	}
	return nil
}

// publish seals an event as it leaves the outbox, where a rotation of the sealing key would not find a sealed value.
func (s *Service) publish(ctx context.Context, event outboxRow) error {
	sealed, err := sealeddetail.Seal(s.host.Sealer, event.Envelope, event.private)
	if err != nil {
		return err
	}
	return s.host.Events.Publish(ctx, sealed)
}

// relayBatch publishes and deletes the first events of a range, and returns their keys.
func (t *term) relayBatch(ctx context.Context, span tablestore.Range) (keys []string, err error) {
	// All events of an execution have the same worker.
	var byWorker [relayWorkers][]outboxRow
	dropped := 0
	err = view(ctx, t.db, func(r *rows) error {
		size := 0
		now := t.s.host.Clock.JumpHold().ExpiryTime(t.s.now())
		for k, value := range r.scan(span) {
			event, ok := parseOutboxRow(value)
			if !ok || now.After(t.s.host.Clock.Deadline(event.Time, maxEventAge)) {
				dropped++
			} else {
				arn := strings.Join(event.Resources, " ")
				worker := crc32.ChecksumIEEE([]byte(arn)) % relayWorkers
				byWorker[worker] = append(byWorker[worker], event)
			}
			keys = append(keys, k)
			size += len(value)
			if len(keys) == relayBatch || size > relayBatchBytes {
				break
			}
		}
		return nil
	})
	if err != nil || len(keys) == 0 {
		return nil, err
	}
	publishers, publishing := errgroup.WithContext(ctx)
	for _, ordered := range byWorker {
		if len(ordered) == 0 {
			continue
		}
		publishers.Go(func() error {
			for _, event := range ordered {
				if err := t.s.publish(publishing, event); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := publishers.Wait(); err != nil {
		return nil, err
	}
	if dropped > 0 {
		t.s.host.Log.Warn("dropped expired or undecodable events of executions", "events", dropped)
	}
	return keys, update(ctx, t.db, func(r *rows, _ tablestore.Tx) error {
		for _, k := range keys {
			r.remove(k)
		}
		return nil
	})
}
