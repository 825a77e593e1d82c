package scheduler

import (
	"context"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/eventbridge/targets"
	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/foundation/metrics/periodic"
)

// The first byte of a queued payload says what follows: the input, or its KMS envelope in base64.
const (
	plainPayload     = "p"
	encryptedPayload = "k"
)

const scheduledTimeAttribute = "SCHEDULED_TIME"

// firings builds the deliveries for some times of a schedule.
func (s *Service) firings(sc *schedule, times []time.Time, now time.Time) ([]targets.Delivery, error) {
	target, err := deliveryTarget(&sc.Target)
	if err != nil {
		return nil, fmt.Errorf("convert the target of schedule %s: %w", sc.path(), err)
	}
	input, err := s.unseal(sc)
	if err != nil {
		return nil, err
	}
	payload := plainPayload + string(input)
	if sc.KMSKey != "" {
		payload = encryptedPayload + base64.StdEncoding.EncodeToString(input)
	}
	arn := s.arnOf(sc)
	var out []targets.Delivery
	for _, at := range times {
		scheduled := at.UTC().Format(time.RFC3339)
		// The creation time distinguishes a schedule from an earlier one with the same name.
		id := targets.StableID(arn, strconv.FormatInt(sc.Created.UnixNano(), 10), scheduled)
		out = append(out, targets.Delivery{
			ID:        id,
			Account:   sc.Account,
			SourceARN: arn,
			TrustARN:  groupARN(s.host.Region, sc.Account, sc.Group),
			Target:    target,
			// The age counts from now, so that a time that fell into an outage does not expire without an attempt.
			Time:    now,
			Payload: payload,
			Attributes: map[string]string{
				"SCHEDULE_ARN":         arn,
				scheduledTimeAttribute: scheduled,
				"EXECUTION_ID":         id,
				"IS_PAYLOAD_TRUNCATED": "false",
			},
		})
	}
	return out, nil
}

// prepare turns the queued payload into the target's input before each attempt. It calls a universal target itself.
func (s *Service) prepare(ctx context.Context, d *targets.Delivery, attempt int) (bool, error) {
	stored := d.Payload
	d.Payload = "" // the dead-letter queue gets no ciphertext if decryption fails
	input, plain := strings.CutPrefix(stored, plainPayload)
	if !plain {
		envelope, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(stored, encryptedPayload))
		if err != nil {
			return false, fmt.Errorf("decode the payload: %w", err)
		}
		role := s.roleIdentity(d.Account, groupOf(d), d.Target.Role, d.SourceARN)
		data, err := kmsapi.OpenEnvelope(ctx, s.keys, role, envelope, encryptionContext(d.SourceARN))
		if err != nil {
			return false, err
		}
		input = string(data)
	}
	d.Payload = strings.NewReplacer(
		"<aws.scheduler.schedule-arn>", d.SourceARN,
		"<aws.scheduler.scheduled-time>", d.Attributes[scheduledTimeAttribute],
		"<aws.scheduler.execution-id>", d.ID,
		"<aws.scheduler.attempt-number>", strconv.Itoa(attempt),
	).Replace(input)
	if strings.HasPrefix(d.Target.ARN, universalPrefix) {
		if s.host.Clock.Remaining(d.Time, d.Target.MaxAge) <= 0 {
			return false, nil // the dispatcher only wants the payload for the dead-letter queue
		}
		err := s.callUniversal(ctx, d)
		return err == nil, err
	}
	if input == "" && d.Target.Task == nil && d.Target.Source == "" {
		d.Payload = s.defaultNotification(d)
	}
	return false, nil
}

// defaultNotification is what a queue, a topic or a function receives from a schedule without an input.
func (s *Service) defaultNotification(d *targets.Delivery) string {
	return string(targets.Marshal(map[string]any{
		"version":     "0",
		"id":          d.ID,
		"detail-type": "Scheduled Event",
		"source":      "aws.scheduler",
		"account":     d.Account,
		"time":        d.Attributes[scheduledTimeAttribute],
		"region":      s.host.Region,
		"resources":   []string{d.SourceARN},
		"detail":      "{}",
	}))
}

func groupOf(d *targets.Delivery) string {
	_, name, _ := strings.Cut(d.TrustARN, "/")
	return name
}

// observe reports AWS's metrics for a delivery.
func (s *Service) observe(d *targets.Delivery, outcome targets.Outcome) {
	var name string
	switch outcome {
	case targets.Attempted:
		name = "InvocationAttemptCount"
	case targets.AttemptFailed:
		name = "TargetErrorCount"
	case targets.Failed:
		name = "InvocationDroppedCount"
	case targets.DeadLettered:
		name = "InvocationsSentToDeadLetterCount"
	case targets.DeadLetterFailed:
		name = "InvocationsFailedToBeSentToDeadLetterCount"
	default:
		return
	}
	series := periodic.Series{Account: d.Account, Namespace: "AWS/Scheduler", Name: name, Unit: periodic.Count}
	s.tally.Add(s.host.Metrics, series, 1)
	series.Dimensions[0] = periodic.Dimension{Name: "ScheduleGroup", Value: groupOf(d)}
	s.tally.Add(s.host.Metrics, series, 1)
}
