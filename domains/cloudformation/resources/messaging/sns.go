package messaging

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/foundation/aws/api/sns"
)

const defaultTopicPolicy = `{"Version":"2008-10-17","Id":"__default_policy_ID","Statement":[{` +
	`"Sid":"__default_statement_ID","Effect":"Allow","Principal":{"AWS":"*"},"Action":["SNS:GetTopicAttributes",` +
	`"SNS:SetTopicAttributes","SNS:AddPermission","SNS:RemovePermission","SNS:DeleteTopic","SNS:Subscribe",` +
	`"SNS:ListSubscriptionsByTopic","SNS:Publish"],"Resource":"%s",` +
	`"Condition":{"StringEquals":{"AWS:SourceOwner":"${account}"}}}]}`

// setAttributes returns a call for each attribute, since SNS sets one at a time. An empty value resets it.
func setAttributes(in any, names ...string) []mapping.Call {
	var calls []mapping.Call
	for _, name := range names {
		calls = append(calls, mapping.Call{
			In:     in,
			Args:   mapping.Args{"AttributeName": name, "AttributeValue": "${" + name + "}"},
			Remove: &mapping.Call{In: in, Args: mapping.Args{"AttributeName": name, "AttributeValue": ""}},
		})
	}
	return calls
}

func topic() mapping.Type {
	attributes := []string{
		"ContentBasedDeduplication", "DisplayName", "FifoThroughputScope", "KmsMasterKeyId", "SignatureVersion",
		"TracingConfig",
	}
	return mapping.Type{
		Valuable:   true,
		Name:       fifoName("TopicName", "FifoTopic", 256),
		ID:         "arn:aws:sns:${region}:${account}:${name}",
		Attributes: mapping.Args{"TopicArn": "${id}"},
		Key:        mapping.Args{"TopicArn": "${id}", "ResourceArn": "${id}"},
		NotFound:   []string{sns.CodeNotFoundException},
		Rename:     map[string]string{"TopicName": "Name"},
		Refuse:     []string{"DataProtectionPolicy"},
		Fixed:      mapping.Args{"MaximumMessageSize": 256 << 10},
		Create: mapping.Call{
			In:    sns.CreateTopicInput{},
			Props: append([]string{"FifoTopic"}, attributes...),
			Into:  "Attributes",
		},
		Updates: append(setAttributes(sns.SetTopicAttributesInput{}, attributes...),
			inlineSubscriptions(),
			mapping.Call{
				Each:   "DeliveryStatusLogging",
				Func:   setLogging(true),
				Remove: &mapping.Call{Func: setLogging(false), Tolerate: []string{sns.CodeInvalidParameterException}},
			}),
		Tags: mapping.Tags{
			Add:    mapping.Call{In: sns.TagResourceRequest{}},
			Remove: mapping.Call{In: sns.UntagResourceRequest{}},
			Read:   mapping.Call{In: sns.ListTagsForResourceRequest{}, Result: "Tags"},

			SystemOnCreate: true,
		},
		Read:   mapping.Call{In: sns.GetTopicAttributesInput{}, Result: "Attributes"},
		Drift:  map[string]mapping.Call{"Subscription": {Func: readSubscriptions}},
		Delete: mapping.Call{In: sns.DeleteTopicInput{}},
	}
}

func setLogging(enable bool) func(context.Context, *mapping.Step) (any, error) {
	prefixes := map[string]string{
		"http/s": "HTTP", "sqs": "SQS", "lambda": "Lambda", "firehose": "Firehose", "application": "Application",
	}
	return func(ctx context.Context, s *mapping.Step) (any, error) {
		for _, name := range []string{"SuccessFeedbackRoleArn", "FailureFeedbackRoleArn", "SuccessFeedbackSampleRate"} {
			in := sns.SetTopicAttributesInput{AttributeName: new(prefixes[s.Text("${item.Protocol}")] + name)}
			if enable {
				in.AttributeValue = new(mapping.Text(mapping.Get(s.Item, name)))
			}
			if _, err := s.Run(ctx, mapping.Call{In: in}); err != nil {
				return nil, err
			}
		}
		return nil, nil
	}
}

// listSubscriptions returns the subscriptions of the step's topic.
func listSubscriptions(ctx context.Context, s *mapping.Step) ([]any, error) {
	listed, err := s.Run(ctx, mapping.Call{In: sns.ListSubscriptionsByTopicInput{}, Result: "Subscriptions"})
	return mapping.List(listed), err
}

// target returns a subscription's protocol and endpoint without a password, which listings hide.
func target(subscription any) string {
	endpoint := mapping.Text(mapping.Get(subscription, "Endpoint"))
	if address, err := url.Parse(endpoint); err == nil {
		endpoint = address.Redacted()
	}
	return mapping.Text(mapping.Get(subscription, "Protocol")) + " " + endpoint
}

// readSubscriptions returns only the declared subscriptions that exist, because other resources may add more.
func readSubscriptions(ctx context.Context, s *mapping.Step) (any, error) {
	listed, err := listSubscriptions(ctx, s)
	exists := map[string]bool{}
	for _, item := range listed {
		exists[target(item)] = true
	}
	declared := slices.Clone(mapping.List(s.Properties["Subscription"]))
	return slices.DeleteFunc(declared, func(item any) bool { return !exists[target(item)] }), err
}

// findSubscription finds a confirmed subscription. The listing has no ARN for a pending one, which expires.
func findSubscription(ctx context.Context, s *mapping.Step, declared any) (any, error) {
	listed, err := listSubscriptions(ctx, s)
	for _, item := range listed {
		if target(item) == target(declared) && strings.HasPrefix(subscriptionARN(item), "arn:") {
			return item, nil
		}
	}
	return nil, err
}

func subscriptionARN(listed any) string { return mapping.Text(mapping.Get(listed, "SubscriptionArn")) }

func unsubscribe(ctx context.Context, s *mapping.Step) (any, error) {
	found, err := findSubscription(ctx, s, s.Item)
	if found == nil {
		return nil, err
	}
	return s.Send(ctx, sns.UnsubscribeInput{SubscriptionArn: new(subscriptionARN(found))})
}

func subscriptionAttributes() []string {
	return []string{"DeliveryPolicy", "FilterPolicy", "FilterPolicyScope", "RawMessageDelivery", "RedrivePolicy"}
}

// subscriptionPart describes the subscription in a topic's item or in a resource's properties.
func subscriptionPart(topic string, declared func(*mapping.Step) any) mapping.Part {
	name := func(s *mapping.Step) any {
		return "subscription of " + target(declared(s)) + " to topic " + s.Text(topic)
	}
	attributes := func(s *mapping.Step) any {
		set := mapping.Args{}
		for _, name := range subscriptionAttributes() {
			if value := mapping.Get(declared(s), name); value != nil && value != false {
				set[name] = value
			}
		}
		return set
	}
	return mapping.Part{Name: name, Content: attributes}
}

func inlineSubscriptions() mapping.Call {
	part := subscriptionPart("${id}", func(s *mapping.Step) any { return s.Item })
	part.Reapply = &mapping.Call{Func: resetSubscription}
	remove := &mapping.Call{Func: unsubscribe}
	return mapping.Call{In: sns.SubscribeInput{}, Each: "Subscription", Remove: remove, Part: part}
}

// resetSubscription removes the attributes that an inline subscription cannot have.
func resetSubscription(ctx context.Context, s *mapping.Step) (any, error) {
	found, err := findSubscription(ctx, s, s.Item)
	if found == nil {
		return nil, err
	}
	arn := new(subscriptionARN(found))
	current, err := s.Send(ctx, sns.GetSubscriptionAttributesInput{SubscriptionArn: arn})
	for _, name := range subscriptionAttributes() {
		if value := mapping.Get(current, "Attributes."+name); err == nil && value != nil && value != "false" {
			_, err = s.Send(ctx, sns.SetSubscriptionAttributesInput{
				SubscriptionArn: arn, AttributeName: &name, AttributeValue: new(""),
			})
		}
	}
	return nil, err
}

func subscription() mapping.Type {
	attributes := subscriptionAttributes()
	// A nested filter policy is valid only for bodies, so that scope is set before the policy and left after it.
	scopeFirst := setAttributes(sns.SetSubscriptionAttributesInput{}, "FilterPolicyScope")[0]
	scopeFirst.Remove = nil
	scopeFirst.When = func(s *mapping.Step) bool { return s.Properties["FilterPolicyScope"] == "MessageBody" }
	// Another account's topic may allow nothing but Subscribe, which is idempotent.
	find := mapping.Call{Func: func(ctx context.Context, s *mapping.Step) (any, error) {
		return findSubscription(ctx, s, s.Properties)
	}}
	find.Tolerate = []string{sns.CodeAuthorizationErrorException, "AccessDenied"}
	return mapping.Type{
		ID:         "${out.SubscriptionArn}",
		Attributes: mapping.Args{"Arn": "${id}"},
		Key:        mapping.Args{"SubscriptionArn": "${id}", "TopicArn": "${TopicArn}"},
		NotFound:   []string{sns.CodeNotFoundException},
		Accept:     []string{"Region"},
		Unique:     true,
		Find:       find,
		Part:       subscriptionPart("${TopicArn}", func(s *mapping.Step) any { return s.Properties }),
		Create: mapping.Call{
			In:    sns.SubscribeInput{ReturnSubscriptionArn: new(true)},
			Props: attributes,
			Into:  "Attributes",
		},
		Updates: slices.Insert(setAttributes(sns.SetSubscriptionAttributesInput{}, attributes...), 0, scopeFirst),
		Read:    mapping.Call{In: sns.GetSubscriptionAttributesInput{}, Result: "Attributes"},
		Drift: map[string]mapping.Call{
			"Endpoint":          {},
			"FilterPolicyScope": {Result: "FilterPolicyScope || ${FilterPolicyScope}"},
		},
		Delete: mapping.Call{In: sns.UnsubscribeInput{}},
	}
}

func setTopicPolicy(arn, policy string) mapping.Call {
	args := mapping.Args{"TopicArn": arn, "AttributeName": "Policy", "AttributeValue": policy}
	return mapping.Call{In: sns.SetTopicAttributesInput{}, Args: args}
}

func resetTopicPolicy(arn string) mapping.Call {
	reset := setTopicPolicy(arn, fmt.Sprintf(defaultTopicPolicy, arn))
	reset.Tolerate = []string{sns.CodeInvalidParameterException + ": TopicArn"}
	return reset
}

func topicPolicyPart(arn string) mapping.Part {
	return mapping.Part{Name: "policy of topic " + arn, Content: "${PolicyDocument}"}
}

func topicPolicy() mapping.Type {
	set := setTopicPolicy("${item}", "${PolicyDocument}")
	set.Part = topicPolicyPart("${item}")
	get := mapping.Call{
		In: sns.GetTopicAttributesInput{}, Args: mapping.Args{"TopicArn": "${item}"}, Result: "Attributes.Policy",
	}
	return sharedPolicy("Topics", sns.CodeNotFoundException, get, set, resetTopicPolicy("${item}"))
}

func topicInlinePolicy() mapping.Type {
	set := setTopicPolicy("${TopicArn}", "${PolicyDocument}")
	return mapping.Type{
		Key:      mapping.Args{"TopicArn": "${TopicArn}"},
		NotFound: []string{sns.CodeNotFoundException},
		Unique:   true,
		Find: mapping.Call{
			In:     sns.GetTopicAttributesInput{},
			Result: "[Attributes][?!contains(Policy, '__default_statement_ID')] | [0]",
		},
		Part:    topicPolicyPart("${TopicArn}"),
		Create:  set,
		Updates: []mapping.Call{set},
		Read:    mapping.Call{In: sns.GetTopicAttributesInput{}, Result: "{PolicyDocument: Attributes.Policy}"},
		Delete:  resetTopicPolicy("${TopicArn}"),
	}
}
