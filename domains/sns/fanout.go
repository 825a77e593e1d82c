package sns

import (
	"context"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
	"github.com/mulgadc/spinifex/foundation/events/pattern"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// fanOutStep is how many subscriptions one job handles. It leaves the rest to a new job, so that a large topic
	// makes progress within a handler's time. A FIFO topic always fits into one step, which keeps its order.
	fanOutStep = maxFIFOSubscriptions
	// maxDirect is how many queues a standard topic's job sends to itself, which saves storing a job for each.
	maxDirect     = 16
	directTimeout = 5 * time.Second
	// maxCachedFilterBytes bounds the memory of the cache of compiled filter policies.
	maxCachedFilterBytes = 4 << 10
)

// fanOut gives each subscription that wants a message its own job, so that it has its own retries and its own order.
func (s *Service) fanOut(ctx context.Context, snap *records.Snapshot, m *message, attempt int) error {
	recipients, last, err := s.selectRecipients(snap, m)
	if err != nil {
		return err
	}
	delivered := make([]bool, len(recipients))
	// In a FIFO topic an earlier message may be waiting for a retry. A job that keeps failing must not keep sending.
	if !m.topic.FIFO && attempt == 1 {
		delivered = s.deliverDirectly(ctx, m, recipients)
	}
	items := map[string][]sqsapi.Item{}
	for i, sub := range recipients {
		if delivered[i] {
			continue
		}
		next := m.job
		next.SubscriptionID = sub.ID
		item, err := next.continuation(sub.Account)
		if err != nil {
			return err
		}
		if m.topic.FIFO {
			item.Group = digest(sub.ID, m.Group)
			item.DeduplicationID = digest(sub.ID, m.MessageID)
		}
		queue := s.protocols[sub.Protocol].queue
		items[queue] = append(items[queue], item)
	}
	if last != "" {
		rest := m.job
		rest.After = last
		item, err := rest.continuation(m.topic.Account)
		if err != nil {
			return err
		}
		items[mainQueue] = append(items[mainQueue], item)
	}
	// The job for the remaining subscriptions is stored last, so that a failed step does not repeat the later ones.
	if err := s.enqueue(ctx, externalQueue, items[externalQueue]...); err != nil {
		return err
	}
	return s.enqueue(ctx, mainQueue, items[mainQueue]...)
}

// selectRecipients returns the subscriptions of this step whose filters accept the message. If there are more, last is
// the ID after which the next step continues.
func (s *Service) selectRecipients(snap *records.Snapshot, m *message) (to []*subscription, last string, err error) {
	events := filterInput{content: m.content, bodies: map[string]*pattern.Event{}}
	examined := 0
	for sub := range records.Where[subscription](snap, byState.Is(stateConfirmed, m.TopicID)) {
		if sub.ID <= m.After || sub.Activation > m.Activations {
			continue
		}
		if examined == fanOutStep {
			return to, last, nil
		}
		examined++
		last = sub.ID
		metric, err := s.applyFilter(sub, &events)
		if err != nil {
			return nil, "", err
		}
		if metric == "" {
			to = append(to, sub)
			continue
		}
		s.count(m.topic, metricFilteredOut)
		s.count(m.topic, metricFilteredOut+"-"+metric)
	}
	return to, "", nil
}

// deliverDirectly tries the first few deliveries to SQS, and reports which recipients have the message.
func (s *Service) deliverDirectly(ctx context.Context, m *message, recipients []*subscription) []bool {
	delivered := make([]bool, len(recipients))
	ctx, cancel := context.WithTimeout(ctx, directTimeout)
	defer cancel()
	var attempts sync.WaitGroup
	started := 0
	for i, sub := range recipients {
		if sub.Protocol == protocolSQS && started < maxDirect {
			started++
			attempts.Go(func() { delivered[i] = s.attempt(ctx, m, sub) == nil })
		}
	}
	attempts.Wait()
	return delivered
}

// filterInput parses a message for filter policies, at most once for all subscriptions.
type filterInput struct {
	content    *content
	attributes *pattern.Event
	bodies     map[string]*pattern.Event // by protocol
}

// applyFilter returns "" if a subscription wants the message, and otherwise the suffix of the metric for the reason.
func (s *Service) applyFilter(sub *subscription, in *filterInput) (string, error) {
	key := sub.filterKey()
	if key.policy == "" {
		return "", nil
	}
	filter, cached := s.filters.Get(key, time.Now())
	if !cached {
		var err error
		if filter, err = key.compile(); err != nil {
			return "", err
		}
		if len(key.policy) <= maxCachedFilterBytes {
			s.filters.Put(key, filter, time.Now().Add(time.Hour))
		}
	}
	var event *pattern.Event
	var mismatch, missing string
	if key.onBody {
		event = in.body(sub.Protocol)
		mismatch, missing = scopeBody, "InvalidMessageBody"
	} else {
		event = in.attributeEvent()
		mismatch, missing = scopeAttributes, "NoMessageAttributes"
	}
	switch {
	case filter.Matches(event):
		return "", nil
	case event == nil:
		return missing, nil
	}
	return mismatch, nil
}

func (in *filterInput) body(protocol string) *pattern.Event {
	event, parsed := in.bodies[protocol]
	if !parsed {
		event, _ = pattern.ParseEvent([]byte(in.content.textFor(protocol))) // nil, which matches nothing, if not JSON
		in.bodies[protocol] = event
	}
	return event
}

func (in *filterInput) attributeEvent() *pattern.Event {
	if in.attributes == nil {
		attributes := make(map[string]pattern.Attribute, len(in.content.Attributes))
		for name, a := range in.content.Attributes {
			attributes[name] = pattern.Attribute{DataType: a.Type, Value: a.Value}
		}
		in.attributes = pattern.FromAttributes(attributes)
	}
	return in.attributes
}
