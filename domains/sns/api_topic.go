package sns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/sns"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const pageSize = 100

// CreateTopic creates a topic, or returns the existing one if it has the same attributes and tags.
func (s *Service) CreateTopic(
	ctx context.Context, call *aws.Call, in *api.CreateTopicInput,
) (*api.CreateTopicResponse, error) {
	if !s.host.FormatEnabled(formats.Notifications) {
		return nil, aws.Unavailable(fmt.Sprintf(formats.NotEnabled, "SNS"))
	}
	t, err := s.newTopic(ctx, call, in)
	if err != nil {
		return nil, err
	}
	create := func(ctx context.Context) error {
		return s.change(ctx, call.Account, func(tx *records.Tx, snap *records.Snapshot) error {
			if existing := records.FindBy[topic](snap, byName.Is(t.Name)); existing != nil {
				return checkSameTopic(existing, t, in)
			}
			created := *t
			created.Tags = resource.ApplyStackTags(ctx, t.Tags)
			tx.Put(&created)
			return nil
		})
	}
	// Applications call CreateTopic to look a topic up. That must work at the quota too.
	_, err = s.topics().Get(ctx, call, t.ARN)
	if hasCode(err, codeNotFound) {
		err = s.host.Calls.WithinQuota(ctx, call.Account, []aws.Use{s.topics().Use()}, create)
	} else if err == nil {
		err = create(ctx)
	}
	if err != nil {
		return nil, err
	}
	return &api.CreateTopicResponse{TopicArn: &t.ARN}, nil
}

func hasCode(err error, code string) bool {
	failure, ok := errors.AsType[*aws.Error](err)
	return ok && failure.Code == code
}

func (s *Service) newTopic(ctx context.Context, call *aws.Call, in *api.CreateTopicInput) (*topic, error) {
	name := resource.Value(in.Name)
	fifo, err := parseFlag(attrFIFO, in.Attributes[attrFIFO])
	switch {
	case err != nil:
		return nil, err
	case !validTopicName(name):
		return nil, invalid("Topic Name Reason: a name has 1 to 256 letters, digits, hyphens and underscores")
	case strings.HasSuffix(name, fifoSuffix) != (fifo != ""):
		return nil, invalid("Topic Name Reason: a name must end with .fifo if, and only if, FifoTopic is true")
	case !isEmptyDocument(resource.Value(in.DataProtectionPolicy)):
		return nil, invalid("DataProtectionPolicy Reason: data protection policies are not supported")
	}
	t := &topic{
		Head: resource.Head{Account: call.Account, ID: resource.NewUUID(), Created: time.Now().UTC()},
		Name: name,
		ARN:  s.topicARN(call.Account, name),
		FIFO: fifo != "",
	}
	if t.Tags, err = s.topics().Tags.Add(nil, resource.TagsFrom(in.Tags)); err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(in.Attributes)) {
		if name == attrPolicy || name == attrFIFO {
			continue
		}
		if err := t.setAttribute(name, in.Attributes[name]); err != nil {
			return nil, err
		}
	}
	t.Policy, err = s.newPolicy(ctx, cmp.Or(in.Attributes[attrPolicy], defaultPolicy(t)))
	return t, err
}

// checkSameTopic compares the attributes and tags that a repeated CreateTopic names with the existing topic's.
func checkSameTopic(existing, requested *topic, in *api.CreateTopicInput) error {
	for name := range in.Attributes {
		same := existing.inEffect(name) == requested.inEffect(name)
		if name == attrPolicy {
			same = existing.Policy.Document == requested.Policy.Document
		}
		if !same {
			return invalid("Attributes Reason: Topic already exists with different attributes")
		}
	}
	isNew := func(tag resource.Tag) bool { return !slices.Contains(existing.Tags, tag) }
	if slices.ContainsFunc(requested.Tags, isNew) {
		return invalid("Tags Reason: Topic already exists with different tags")
	}
	return nil
}

// DeleteTopic deletes a topic and its subscriptions. The sweep deletes those that do not fit into the transaction.
func (s *Service) DeleteTopic(ctx context.Context, call *aws.Call, in *api.DeleteTopicInput) (*none, error) {
	arn := resource.Value(in.TopicArn)
	return &none{}, s.change(ctx, s.topics().Owner(call, arn), func(tx *records.Tx, snap *records.Snapshot) error {
		t, err := findTopic(snap, arn)
		if hasCode(err, codeNotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		tx.Delete(t)
		for sub := range records.Where[subscription](snap, byTopic.Is(t.ID)) {
			if tx.Room() == 0 {
				break
			}
			tx.Delete(sub)
		}
		return nil
	})
}

// ListTopics lists the account's topics by name.
func (s *Service) ListTopics(
	ctx context.Context, call *aws.Call, in *api.ListTopicsInput,
) (*api.ListTopicsResponse, error) {
	snap, err := s.read(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	request := pageRequest(call, api.OpListTopics, in.NextToken)
	all := slices.Collect(records.Each[topic](snap))
	page, next, err := resource.Page(s.host.Sealer, request, all, func(t *topic) string { return t.Name })
	out := &api.ListTopicsResponse{Topics: []api.Topic{}, NextToken: next}
	for _, t := range page {
		out.Topics = append(out.Topics, api.Topic{TopicArn: &t.ARN})
	}
	return out, err
}

// GetTopicAttributes returns a topic's settings and the numbers of its subscriptions.
func (s *Service) GetTopicAttributes(
	ctx context.Context, call *aws.Call, in *api.GetTopicAttributesInput,
) (*api.GetTopicAttributesResponse, error) {
	t, snap, err := s.readTopic(ctx, call, resource.Value(in.TopicArn))
	if err != nil {
		return nil, err
	}
	document, err := t.Policy.Show(ctx, s.host.Principals)
	if err != nil {
		return nil, resource.StoreError(signingName, err)
	}
	count := func(state string) string {
		return strconv.Itoa(records.Count[subscription](snap, byState.Is(state, t.ID)))
	}
	attributes := map[string]string{
		"TopicArn":                t.ARN,
		"Owner":                   t.Account,
		attrPolicy:                document,
		attrDisplayName:           "",
		"EffectiveDeliveryPolicy": string(encodeJSON(t.deliveryDefaults())),
		"SubscriptionsConfirmed":  count(stateConfirmed),
		"SubscriptionsPending":    count(statePending),
		"SubscriptionsDeleted":    count(stateDeleted),
	}
	if t.FIFO {
		attributes[attrFIFO] = "true"
		attributes[attrContentDedup] = "false"
	}
	maps.Copy(attributes, t.Attributes)
	if policy := attributes[attrDeliveryPolicy]; policy != "" {
		attributes[attrDeliveryPolicy] = showTopicDeliveryPolicy(policy)
	}
	return &api.GetTopicAttributesResponse{Attributes: attributes}, nil
}

// SetTopicAttributes sets or removes one attribute.
func (s *Service) SetTopicAttributes(
	ctx context.Context, call *aws.Call, in *api.SetTopicAttributesInput,
) (*none, error) {
	name := resource.Value(in.AttributeName)
	value := resource.Value(in.AttributeValue)
	if name == attrPolicy {
		return &none{}, s.editPolicy(ctx, call, resource.Value(in.TopicArn), func(t *topic) (string, error) {
			return cmp.Or(value, defaultPolicy(t)), nil
		})
	}
	_, err := s.topics().Edit(ctx, call, resource.Value(in.TopicArn), func(_ *records.Tx, t *topic) error {
		return t.setAttribute(name, value)
	})
	return &none{}, err
}
