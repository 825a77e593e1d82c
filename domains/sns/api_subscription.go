package sns

import (
	"context"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/sns"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// findSubscription returns a pending or confirmed subscription and its topic.
func findSubscription(snap *records.Snapshot, arn string) (*topic, *subscription, error) {
	_, id, err := splitSubscriptionARN(arn)
	if err != nil {
		return nil, nil, err
	}
	sub := records.Find[subscription](snap, id)
	if sub == nil || sub.arn() != arn || sub.State == stateDeleted || !sub.live(snap, time.Now()) {
		return nil, nil, notFound("Subscription")
	}
	return records.Find[topic](snap, sub.TopicID), sub, nil
}

// checkSubscriptionAccess admits the accounts that own the subscription, its topic or its queue.
func (s *Service) checkSubscriptionAccess(call *aws.Call, sub *subscription) error {
	queue, _ := s.parseQueueARN(sub.Endpoint)
	if !slices.Contains([]string{sub.Subscriber, sub.Account, queue.Account}, call.Account) {
		return forbidden(codeDenied, "The account owns neither the subscription nor its topic.")
	}
	return nil
}

// GetSubscriptionAttributes returns a subscription's settings.
func (s *Service) GetSubscriptionAttributes(
	ctx context.Context, call *aws.Call, in *api.GetSubscriptionAttributesInput,
) (*api.GetSubscriptionAttributesResponse, error) {
	arn := resource.Value(in.SubscriptionArn)
	snap, err := s.read(ctx, s.topics().Owner(call, arn))
	if err != nil {
		return nil, err
	}
	t, sub, err := findSubscription(snap, arn)
	if err != nil {
		return nil, err
	}
	if err := s.checkSubscriptionAccess(call, sub); err != nil {
		return nil, err
	}
	return &api.GetSubscriptionAttributesResponse{Attributes: s.describeSubscription(t, sub)}, nil
}

// SetSubscriptionAttributes sets or removes one attribute. Only the subscription's owner may.
func (s *Service) SetSubscriptionAttributes(
	ctx context.Context, call *aws.Call, in *api.SetSubscriptionAttributesInput,
) (*none, error) {
	arn := resource.Value(in.SubscriptionArn)
	attribute := map[string]string{resource.Value(in.AttributeName): resource.Value(in.AttributeValue)}
	return &none{}, s.change(ctx, s.topics().Owner(call, arn), func(tx *records.Tx, snap *records.Snapshot) error {
		t, before, err := findSubscription(snap, arn)
		if err != nil {
			return err
		}
		if call.Account != before.Subscriber {
			return forbidden(codeDenied, "The account does not own the subscription.")
		}
		sub := records.Edit[subscription](tx, before.Account, before.ID)
		if err := s.setAttributes(t, sub, attribute); err != nil {
			return err
		}
		if before.Attributes[attrFilterPolicy] != sub.Attributes[attrFilterPolicy] {
			if err := checkFilterLimits(snap, sub); err != nil {
				return err
			}
		}
		tx.Put(sub)
		return nil
	})
}

// ListSubscriptions lists the subscriptions that the account has created, to topics of any account.
func (s *Service) ListSubscriptions(
	ctx context.Context, call *aws.Call, in *api.ListSubscriptionsInput,
) (*api.ListSubscriptionsResponse, error) {
	snaps, err := s.records.ReadAll(ctx)
	if err != nil {
		return nil, resource.StoreError(signingName, err)
	}
	var all []*subscription
	for _, snap := range snaps {
		all = appendLive(all, snap, byOwner.Is(call.Account))
	}
	page, next, err := s.pageOf(call, "", all, in.NextToken)
	return &api.ListSubscriptionsResponse{Subscriptions: page, NextToken: next}, err
}

// ListSubscriptionsByTopic lists a topic's subscriptions.
func (s *Service) ListSubscriptionsByTopic(
	ctx context.Context, call *aws.Call, in *api.ListSubscriptionsByTopicInput,
) (*api.ListSubscriptionsByTopicResponse, error) {
	t, snap, err := s.readTopic(ctx, call, resource.Value(in.TopicArn))
	if err != nil {
		return nil, err
	}
	page, next, err := s.pageOf(call, t.ARN, appendLive(nil, snap, byTopic.Is(t.ID)), in.NextToken)
	return &api.ListSubscriptionsByTopicResponse{Subscriptions: page, NextToken: next}, err
}

func appendLive(all []*subscription, snap *records.Snapshot, term records.Term) []*subscription {
	now := time.Now()
	for sub := range records.Where[subscription](snap, term) {
		if sub.live(snap, now) {
			all = append(all, sub)
		}
	}
	return all
}

func (s *Service) pageOf(
	call *aws.Call, topicARN string, all []*subscription, token *string,
) ([]api.Subscription, *string, error) {
	request := resource.PageRequest{
		Call:      call,
		Operation: "sns ListSubscriptions",
		Filters:   topicARN,
		Token:     token,
		Size:      pageSize,
		Code:      codeInvalidParameter,
	}
	page, next, err := resource.Page(s.host.Sealer, request, all, func(sub *subscription) string { return sub.ID })
	listed := []api.Subscription{}
	for _, sub := range page {
		arn := sub.arn()
		switch sub.State {
		case statePending:
			arn = "PendingConfirmation"
		case stateDeleted:
			arn = "Deleted"
		}
		listed = append(listed, api.Subscription{
			SubscriptionArn: &arn,
			TopicArn:        &sub.TopicARN,
			Owner:           &sub.Subscriber,
			Protocol:        &sub.Protocol,
			Endpoint:        &sub.Endpoint,
		})
	}
	return listed, next, err
}
