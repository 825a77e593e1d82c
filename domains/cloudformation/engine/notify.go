package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/cloudformation/store"
	"github.com/mulgadc/spinifex/foundation/aws/api/sns"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
)

const (
	notifyTimeout = 10 * time.Second
	// notifyPatience outlasts a failover. The stack's next phase waits meanwhile, to keep events in order.
	notifyPatience = time.Minute
	notifyPause    = time.Second
)

// notify publishes the new events up to the number upTo to the stack's topics, and reports whether another try could
// publish more. A failure does not fail the stack.
func (p *phase) notify(ctx context.Context, upTo int) (again bool) {
	if len(p.stack.Current.Topics) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, notifyTimeout)
	defer cancel()
	err := p.publishEvents(ctx, upTo)
	if err != nil {
		p.engine.Host.Log.Info("cannot publish a stack's events", "stack", p.stack.ARN, "error", err)
	}
	return Transient(err) && !errors.Is(err, errStale)
}

// notifyEnd publishes the phase's last events, which no later phase repeats. It tries once even if term has ended.
func (p *phase) notifyEnd(term context.Context, upTo int) {
	deadline := time.Now().Add(notifyPatience)
	for again := p.notify(context.WithoutCancel(term), upTo); again; again = p.notify(term, upTo) {
		if time.Now().After(deadline) || retry.Sleep(term, notifyPause) != nil {
			p.engine.Host.Log.Warn("dropped notifications of a stack",
				"stack", p.stack.ARN, "events", upTo-p.notified)
			return
		}
	}
}

func (p *phase) publishEvents(ctx context.Context, upTo int) (last error) {
	snap, err := p.engine.Store.Read(ctx, p.stack.Account)
	if err != nil {
		return err
	}
	stack := store.FindStack(snap, p.stack.ARN)
	if stack == nil {
		return errStale
	}
	var pending []store.Event
	for event, err := range p.engine.Store.Events(snap, stack, stack.Events) {
		if err != nil {
			return err
		}
		if event.Number <= p.notified {
			break
		}
		if event.Number <= upTo {
			pending = append(pending, event)
		}
	}
	for _, event := range slices.Backward(pending) {
		for _, topic := range p.stack.Current.Topics[p.notifiedTopics:] {
			in := &sns.PublishInput{
				TopicArn: &topic, Subject: new("AWS CloudFormation Notification"), Message: new(message(stack, event)),
			}
			if _, err := p.api.Call(ctx, sns.Service, sns.OpPublish, in); Transient(err) {
				return err
			} else if err != nil {
				last = err
			}
			p.notifiedTopics++
		}
		p.notified = event.Number
		p.notifiedTopics = 0
	}
	return last
}

// message formats an event as AWS does: one quoted field on each line.
func message(stack *store.Stack, event store.Event) string {
	var text strings.Builder
	for _, field := range [][2]string{
		{"StackId", stack.ARN},
		{"Timestamp", event.Time.Format("2006-01-02T15:04:05.000Z")},
		{"EventId", event.ID(stack)},
		{"LogicalResourceId", event.LogicalID},
		{"Namespace", stack.Account},
		{"PhysicalResourceId", event.PhysicalID},
		{"ResourceProperties", cmp.Or(event.Properties, "null")},
		{"ResourceStatus", event.Status},
		{"ResourceStatusReason", event.Reason},
		{"ResourceType", event.Type},
		{"StackName", stack.Name},
		{"ClientRequestToken", event.Token},
	} {
		fmt.Fprintf(&text, "%s='%s'\n", field[0], strings.ReplaceAll(field[1], "\n", " "))
	}
	return text.String()
}
