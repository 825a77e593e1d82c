package sns

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// maxInternalDelay is the longest wait after a failure that is not the endpoint's.
const maxInternalDelay = time.Minute

// message is a job with everything that its delivery needs.
type message struct {
	job
	topic *topic
	// content is decrypted. It is nil for a confirmation.
	content *content

	mu sync.Mutex
	// signatures has the signature of each text that was signed, because most subscribers get the same one.
	signatures map[string]string
}

// handle is the handler of both work queues.
func (s *Service) handle(ctx context.Context, delivery sqsapi.Delivery) time.Duration {
	j, err := decodeJob(delivery.Body)
	retryAfter := sqsapi.Done
	if err == nil {
		retryAfter, err = s.process(ctx, delivery.Account, j, delivery.Attempt)
	}
	if err == nil {
		return retryAfter
	}
	// A disabled key is the account's choice, and the doctor reports it. The message waits for the key.
	if _, refused := kmsapi.AsError(err); !refused && !errors.Is(ctx.Err(), context.Canceled) {
		s.host.Log.Warn("cannot process an SNS message; will retry",
			"account", delivery.Account, "message_id", j.MessageID, "error", err)
	}
	return min(time.Duration(delivery.Attempt)*time.Second, maxInternalDelay)
}

// process runs a job. An error is a failure of the cloud itself, after which the job is always repeated.
func (s *Service) process(ctx context.Context, account string, j job, attempt int) (time.Duration, error) {
	snap, err := s.read(ctx, account)
	if err != nil {
		return 0, err
	}
	m := &message{job: j, topic: records.Find[topic](snap, j.TopicID)}
	sub := records.Find[subscription](snap, j.SubscriptionID)
	if m.topic == nil || j.SubscriptionID != "" && !expects(sub, j.Type) {
		return sqsapi.Done, nil
	}
	if m.content, err = s.contentOf(ctx, m.topic, j); err != nil {
		if refusal, refused := kmsapi.AsError(err); refused {
			s.noteFault(ctx, m.topic, fault{Reason: refusal.Code})
		}
		return 0, err
	}
	if j.Ciphertext != nil {
		s.clearFault(ctx, m.topic)
	}
	if sub == nil {
		return sqsapi.Done, s.fanOut(ctx, snap, m, attempt)
	}
	return s.deliver(ctx, m, sub, attempt)
}

// expects reports whether a subscription is still in the state that a type of message is for.
func expects(sub *subscription, messageType string) bool {
	if sub == nil || sub.expired(time.Now()) {
		return false
	}
	switch messageType {
	case typeSubscriptionConfirmation:
		return sub.State == statePending
	case typeUnsubscribeConfirmation:
		return sub.State == stateDeleted
	}
	return sub.State == stateConfirmed
}

// deliver makes one attempt, and decides what follows a failure.
func (s *Service) deliver(ctx context.Context, m *message, sub *subscription, attempt int) (time.Duration, error) {
	protocol, known := s.protocols[sub.Protocol]
	if !known {
		return 0, fmt.Errorf("this release does not know the protocol %q", sub.Protocol)
	}
	if m.GaveUp != "" {
		return sqsapi.Done, s.giveUp(ctx, m, sub, m.GaveUp)
	}
	retries := protocol.retries
	if protocol.customPolicy {
		policy := effectivePolicy(m.topic, sub)
		retries = *policy.Retry
		if postponed, err := s.awaitTurn(ctx, m, sub, policy.Throttle); postponed || err != nil {
			return sqsapi.Done, err
		}
	}
	err := s.attempt(ctx, m, sub)
	failure, ofEndpoint := errors.AsType[*endpointError](err)
	if !ofEndpoint || ctx.Err() != nil {
		return sqsapi.Done, err
	}
	if !failure.permanent {
		if retryAfter, more := s.scheduleRetry(ctx, m, sub, retries, attempt); more {
			return retryAfter, nil
		}
	}
	err = s.giveUp(ctx, m, sub, failure.reason)
	if err == nil || m.topic.FIFO {
		return sqsapi.Done, err
	}
	// A new job waits for the dead-letter queue, so that the endpoint is not called again.
	next := m.job
	next.GaveUp = failure.reason
	return sqsapi.Done, s.postpone(ctx, next, sub, time.Second)
}

// scheduleRetry arranges the next attempt and returns the handler's result, or false if the retries are used up.
func (s *Service) scheduleRetry(
	ctx context.Context, m *message, sub *subscription, retries retryPolicy, attempt int,
) (time.Duration, bool) {
	delay, more := retries.delay(m.Attempts + 1)
	if !more {
		return 0, false
	}
	// A new job carries the count, so that only the endpoint's own failures use up its retries.
	next := m.job
	next.Attempts++
	next.Throttled = false
	if !m.topic.FIFO && s.postpone(ctx, next, sub, delay) == nil {
		return sqsapi.Done, true
	}
	// This job is repeated instead: it must keep its place in a FIFO group, or there is no room for a new one.
	return retries.delay(m.Attempts + attempt)
}

func (s *Service) postpone(ctx context.Context, j job, sub *subscription, delay time.Duration) error {
	item, err := j.continuation(sub.Account)
	if err != nil {
		return err
	}
	item.Delay = delay
	return s.enqueue(ctx, s.protocols[sub.Protocol].queue, item)
}

// attempt sends a message to a subscription's endpoint once.
func (s *Service) attempt(ctx context.Context, m *message, sub *subscription) error {
	err := s.protocols[sub.Protocol].send(ctx, m, sub)
	if failure, ok := errors.AsType[*endpointError](err); ok {
		s.noteFault(ctx, sub, fault{Reason: failure.reason})
	}
	if err == nil {
		s.clearFault(ctx, sub)
		if m.Type == typeNotification {
			s.count(m.topic, metricDelivered)
		}
	}
	return err
}

// giveUp moves a notification to the subscription's dead-letter queue, or drops it if there is none that accepts it.
func (s *Service) giveUp(ctx context.Context, m *message, sub *subscription, reason string) error {
	if m.Type != typeNotification {
		return nil
	}
	if queue := sub.deadLetterQueue(); queue != "" {
		err := s.sendToQueue(ctx, m, sub, queue)
		failure, ofEndpoint := errors.AsType[*endpointError](err)
		switch {
		case err == nil:
			s.count(m.topic, metricRedriven)
		case ofEndpoint && failure.permanent:
			s.count(m.topic, metricRedriveFailed)
			s.noteFault(ctx, sub, fault{Reason: reason, DeadLetter: failure.reason})
		default:
			return fmt.Errorf("send to the dead-letter queue: %w", err)
		}
	}
	s.count(m.topic, metricFailed)
	return nil
}
