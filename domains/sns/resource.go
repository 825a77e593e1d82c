package sns

import (
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/sns"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// topics gives topics their ARNs, tags, policies and quota. It works on a zero Service.
func (s *Service) topics() resource.Type[*topic] {
	return resource.Type[*topic]{
		Service:    signingName,
		Name:       kindTopic,
		BareARN:    true,
		Region:     s.host.Region,
		Records:    s.records,
		ARNOf:      func(t *topic) string { return t.ARN },
		Lookup:     findTopic,
		NotFound:   func(string) error { return notFound("Topic") },
		MissingARN: s.missingARN,
		Tags:       resource.StandardTags(codeInvalidParameter, "TagLimitExceeded", "topic"),
		Policy:     func(t *topic) resource.Policy { return t.Policy },
		Describe:   describeTopic,
		Quota: &resource.Quota{
			Dimension: "sns.topics",
			Code:      "L-61103206",
			Title:     "Topics per Account",
			Default:   100_000,
			Bucket:    Bucket,
			Denied: func(limit int64) *aws.Error {
				return forbidden("TopicLimitExceeded", "The account can have at most %d topics.", limit)
			},
		},
	}
}

// subscriptionRefs resolves a subscription's ARN to its topic, on which AWS authorizes the operations on subscriptions.
// Topic policies cannot grant those, so the caller's own policies decide, and the handler checks the owner.
func (s *Service) subscriptionRefs() resource.Type[*topic] {
	refs := s.topics()
	refs.Name = kindSubscription
	refs.Kind = kindTopic
	refs.Tags = resource.TagRules{}
	refs.Quota = nil
	refs.Lookup = func(snap *records.Snapshot, arn string) (*topic, error) {
		topicARN, _, err := splitSubscriptionARN(arn)
		if err != nil {
			return nil, err
		}
		t, err := findTopic(snap, topicARN)
		if err != nil {
			return nil, notFound("Subscription")
		}
		return t, nil
	}
	refs.MissingARN = func(account, arn string) string {
		topicARN, _, _ := splitSubscriptionARN(arn)
		return s.missingARN(account, topicARN)
	}
	refs.Describe = func(call *aws.Call, _ *aws.ResolveInput, _ *records.Snapshot, _ *topic, facts *aws.Facts) {
		facts.Policy = aws.ResourcePolicy{Account: call.Account}
	}
	return refs
}

func describeTopic(call *aws.Call, query *aws.ResolveInput, _ *records.Snapshot, _ *topic, facts *aws.Facts) {
	// The token is the topic's permission: the owner of a queue confirms without being named in the topic's policy.
	if query.Action == action(api.OpConfirmSubscription) {
		facts.Policy = aws.ResourcePolicy{Account: call.Account}
	}
}

func action(operation string) string { return signingName + ":" + operation }

func (s *Service) missingARN(account, name string) string {
	if _, err := parseTopicARN(name); err == nil {
		return name
	}
	return s.topicARN(account, "unknown")
}

func (s *Service) topicARN(account, name string) string {
	return aws.ARN{Service: signingName, Region: s.host.Region, Account: account, Resource: name}.String()
}

func parseTopicARN(text string) (aws.ARN, error) {
	arn, err := aws.ParseARN(text)
	if err != nil || arn.Service != signingName || !aws.IsAccount(arn.Account) || !validTopicName(arn.Resource) {
		return arn, invalid("TopicArn Reason: expected arn:aws:sns:<region>:<account>:<name>")
	}
	return arn, nil
}

func findTopic(snap *records.Snapshot, text string) (*topic, error) {
	arn, err := parseTopicARN(text)
	if err != nil {
		return nil, err
	}
	t := records.FindBy[topic](snap, byName.Is(arn.Resource))
	if t == nil || t.ARN != text {
		return nil, notFound("Topic")
	}
	return t, nil
}

func splitSubscriptionARN(text string) (topicARN, id string, err error) {
	if i := strings.LastIndexByte(text, ':'); i >= 0 {
		if _, err := parseTopicARN(text[:i]); err == nil {
			return text[:i], text[i+1:], nil
		}
	}
	return "", "", invalid("SubscriptionArn Reason: expected arn:aws:sns:<region>:<account>:<topic>:<id>")
}

const (
	fifoSuffix   = ".fifo"
	maxTopicName = 256
)

func validTopicName(name string) bool {
	base := strings.TrimSuffix(name, fifoSuffix)
	return base != "" && len(name) <= maxTopicName && consistsOf(base, "-_")
}

// consistsOf reports whether text has only ASCII letters, digits and the characters of others.
func consistsOf(text, others string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool {
		alphanumeric := 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9'
		return !alphanumeric && !strings.ContainsRune(others, r)
	})
}
