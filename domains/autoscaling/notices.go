package autoscaling

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/sns"
	"github.com/mulgadc/spinifex/foundation/aws/api/sqs"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/events"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// The types of SNS notifications.
const (
	launchSuccess    = "autoscaling:EC2_INSTANCE_LAUNCH"
	launchError      = "autoscaling:EC2_INSTANCE_LAUNCH_ERROR"
	terminateSuccess = "autoscaling:EC2_INSTANCE_TERMINATE"
	terminateError   = "autoscaling:EC2_INSTANCE_TERMINATE_ERROR"
	testNotification = "autoscaling:TEST_NOTIFICATION"
	// Detachments go only to EventBridge: no topic can subscribe to them.
	detachSuccess = "detach"
	detachError   = "detach error"
)

const (
	noticeQueue = "autoscaling"
	// noticeLifetime is how long the delivery of a notice is retried.
	noticeLifetime = time.Hour
	timeLayout     = "2006-01-02T15:04:05.000Z"
	maxSubject     = 99
)

// notice is a message for SNS topics or an SQS queue.
type notice struct {
	Targets []string `json:"targets"`
	// Role publishes the message. Without one, the service principal does.
	Role     string         `json:"role,omitzero"`
	GroupARN string         `json:"group_arn"`
	Subject  string         `json:"subject"`
	Message  map[string]any `json:"message"`
}

// newNotice returns a notice with the fields that all messages have, and more.
func (c *change) newNotice(subject string, more map[string]any, targets ...string) notice {
	message := map[string]any{
		"Service":              "AWS Auto Scaling",
		"AccountId":            c.group.Account,
		"AutoScalingGroupName": c.group.Name,
		"RequestId":            resource.NewUUID(),
		"Time":                 c.now.Format(timeLayout),
	}
	maps.Copy(message, more)
	return notice{Targets: targets, GroupARN: c.arn, Subject: "Auto Scaling: " + subject, Message: message}
}

func (c *change) emit(detailType string, detail map[string]any, resources ...string) {
	detail["AutoScalingGroupName"] = c.group.Name
	c.events = append(c.events, events.Event{
		Account:    c.group.Account,
		Source:     "aws.autoscaling",
		DetailType: detailType,
		Resources:  append([]string{c.arn}, resources...),
		Detail:     detail,
	})
}

// addRoute adds where an instance comes from and goes to.
func addRoute(detail map[string]any, launching bool) {
	origin, destination := "AutoScalingGroup", "EC2"
	if launching {
		origin, destination = destination, origin
	}
	detail["Origin"] = origin
	detail["Destination"] = destination
}

func (a *activity) details() map[string]string {
	details := map[string]string{"Availability Zone": a.Zone}
	if a.Subnet != "" {
		details["Subnet ID"] = a.Subnet
	}
	return details
}

// announce reports the end of a launch, a termination or a detachment to EventBridge and to the group's topics.
func (c *change) announce(m *member, a *activity, notificationType string) {
	if a == nil {
		return
	}
	detail := map[string]any{
		"ActivityId":    a.ID,
		"RequestId":     a.ID,
		"EC2InstanceId": m.ID,
		"Description":   a.Description,
		"Cause":         a.Cause,
		"Details":       a.details(),
		"StartTime":     a.Created.Format(timeLayout),
		"EndTime":       a.Ended.Format(timeLayout),
		"StatusCode":    "InProgress", // as AWS reports a success
		"StatusMessage": a.Message,
	}
	addRoute(detail, notificationType == launchSuccess || notificationType == launchError)
	detailType, subject := "EC2 Instance Launch Successful", "launch"
	switch notificationType {
	case launchError:
		detailType, subject = "EC2 Instance Launch Unsuccessful", "failed launch"
		detail["StatusCode"] = a.Status
	case terminateSuccess:
		detailType, subject = "EC2 Instance Terminate Successful", "termination"
	case terminateError:
		detailType, subject = "EC2 Instance Terminate Unsuccessful", "failed termination"
		detail["StatusCode"] = a.Status
	case detachError:
		detailType = "EC2 Instance Detach Unsuccessful"
		detail["StatusCode"] = a.Status
	case detachSuccess:
		detailType = "EC2 Instance Detach Successful"
	}
	var resources []string
	if parsed, err := aws.ParseARN(c.arn); err == nil && m.ID != "" {
		parsed.Service = "ec2"
		parsed.Resource = "instance/" + m.ID
		resources = append(resources, parsed.String())
	}
	c.emit(detailType, detail, resources...)

	topics := filter(slices.Sorted(maps.Keys(c.group.Topics)), func(topic string) bool {
		return slices.Contains(c.group.Topics[topic], notificationType)
	})
	if len(topics) > 0 {
		n := c.newNotice(fmt.Sprintf("%s for group %q", subject, c.group.Name), detail, topics...)
		n.Message["Event"] = notificationType
		n.Message["AutoScalingGroupARN"] = c.arn
		n.Message["Progress"] = 100
		c.notices = append(c.notices, n)
	}
}

// announceAction reports a new lifecycle action to EventBridge and to the hook's target.
func (c *change) announceAction(m *member, h hook, action *lifecycleAction) {
	detail := map[string]any{
		"LifecycleActionToken": action.Token,
		"LifecycleHookName":    h.Name,
		"LifecycleTransition":  h.Transition,
		"EC2InstanceId":        m.ID,
	}
	if h.Metadata != "" {
		detail["NotificationMetadata"] = h.Metadata
	}
	addRoute(detail, h.Transition == transitionLaunching)
	detailType, verb := "EC2 Instance-launch Lifecycle Action", "LAUNCHING"
	if h.Transition == transitionTerminating {
		detailType, verb = "EC2 Instance-terminate Lifecycle Action", "TERMINATING"
	}
	c.emit(detailType, detail)
	if h.Target != "" {
		subject := fmt.Sprintf("Lifecycle action '%s' for instance %s in progress.", verb, m.ID)
		n := c.newNotice(subject, detail, h.Target)
		n.Role = h.Role
		c.notices = append(c.notices, n)
	}
}

func (c *change) announceRefresh(r *refresh, what string, more map[string]any) {
	detail := map[string]any{"InstanceRefreshId": r.ID}
	maps.Copy(detail, more)
	c.emit("EC2 Auto Scaling Instance Refresh "+what, detail)
}

// sendTest publishes the message with which a new target is checked.
func (s *Service) sendTest(ctx context.Context, g *group, target, role string) error {
	c := change{group: g, arn: s.arn(g), now: time.Now().UTC()}
	fields := map[string]any{"Event": testNotification, "AutoScalingGroupARN": c.arn}
	n := c.newNotice(fmt.Sprintf("test notification for group %q", g.Name), fields, target)
	n.Role = role
	err := s.publish(ctx, g.Account, n)
	if refused := refusal(err); refused != nil {
		return invalid("Unable to publish test message to notification target %s: %s", target, refused.Message)
	}
	return err
}

// publish sends a notice to its first target.
func (s *Service) publish(ctx context.Context, account string, n notice) error {
	encoded, err := json.Marshal(n.Message)
	if err != nil {
		return err
	}
	client := s.host.Client(aws.Identity{
		Service:     servicePrincipal,
		Account:     account,
		SourceARN:   n.GroupARN,
		Role:        n.Role,
		SessionName: "AutoScaling",
	})
	target := n.Targets[0]
	if strings.HasPrefix(target, "arn:aws:sqs:") {
		in := &sqs.SendMessageRequest{QueueUrl: &target, MessageBody: new(string(encoded))}
		_, err = client.Call(ctx, sqs.Service, sqs.OpSendMessage, in)
		return err
	}
	printable := func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}
	subject := clip(strings.Map(printable, n.Subject), maxSubject)
	in := &sns.PublishInput{TopicArn: &target, Subject: &subject, Message: new(string(encoded))}
	_, err = client.Call(ctx, sns.Service, sns.OpPublish, in)
	return err
}

// flushNotices moves a group's notices from its outbox to the work queue, which drops those that a crash repeats.
func (s *Service) flushNotices(ctx context.Context, key groupKey) error {
	snap, err := s.read(ctx, key.account)
	if err != nil {
		return err
	}
	pending := slices.SortedFunc(records.Where[outbox](snap, byGroup.Is(key.id)), func(a, b *outbox) int {
		return cmp.Or(a.Created.Compare(b.Created), cmp.Compare(a.ID, b.ID))
	})
	for _, o := range pending {
		err := s.enqueue(ctx, o)
		if _, full := errors.AsType[*sqsapi.FullError](err); err != nil && !full {
			return err
		} else if full {
			s.host.Log.Warn("dropped Auto Scaling notices", "account", o.Account, "error", err)
		}
		_, err = records.Change(ctx, s.records, func(tx *records.Tx) (any, error) {
			tx.Delete(o)
			return nil, nil
		}, o.Account)
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) enqueue(ctx context.Context, o *outbox) error {
	var items []sqsapi.Item
	for _, n := range o.Notices {
		for _, target := range n.Targets {
			single := n
			single.Targets = []string{target}
			body, err := json.Marshal(single)
			if err != nil {
				return err
			}
			id := fmt.Sprintf("%s-%d", o.ID, len(items))
			items = append(items, sqsapi.Item{Account: o.Account, Body: body, DeduplicationID: id})
		}
	}
	return s.deps.Work.Enqueue(ctx, noticeQueue, items...)
}

func (s *Service) runDeliveries(ctx context.Context) error {
	return s.deps.Work.Consume(ctx, noticeQueue, s.deliver)
}

func (s *Service) deliver(ctx context.Context, delivery sqsapi.Delivery) time.Duration {
	var n notice
	if err := json.Unmarshal(delivery.Body, &n); err != nil || len(n.Targets) == 0 {
		s.host.Log.Error("cannot decode an Auto Scaling notice", "account", delivery.Account, "error", err)
		return sqsapi.Done
	}
	err := s.publish(ctx, delivery.Account, n)
	if err == nil {
		return sqsapi.Done
	}
	if s.host.Clock.Remaining(delivery.EnqueuedAt, noticeLifetime) <= 0 {
		s.host.Log.Warn("cannot deliver an Auto Scaling notice", "target", n.Targets[0], "error", err)
		return sqsapi.Done
	}
	return time.Second << min(delivery.Attempt, 8)
}
