package s3

import (
	"net/url"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// notificationConfig says where the events of a bucket go.
type notificationConfig struct {
	Rules       []notificationRule `json:"rules,omitempty"`
	EventBridge bool               `json:"event_bridge,omitzero"`
}

// notificationRule sends some events to one destination.
type notificationRule struct {
	ID string `json:"id"`
	destination
	// Events are event types, such as "s3:ObjectCreated:*".
	Events []string `json:"events"`
	// Prefix and Suffix are URL-encoded, like the keys in notifications.
	Prefix *string `json:"prefix,omitzero"`
	Suffix *string `json:"suffix,omitzero"`
}

// destination is a queue, a topic or a function.
type destination struct {
	// Service is a key of destinationKinds.
	Service string `json:"service"`
	ARN     string `json:"arn"`
}

func (c *notificationConfig) enabled() bool { return c != nil && (c.EventBridge || len(c.Rules) > 0) }

// match returns the rule for an event on a key, or nil. Rules do not overlap, so there is at most one.
func (c *notificationConfig) match(eventType, key string) *notificationRule {
	for i := range c.Rules {
		rule := &c.Rules[i]
		if rule.wants(eventType) && strings.HasPrefix(key, filterText(rule.Prefix)) &&
			strings.HasSuffix(key, filterText(rule.Suffix)) {
			return rule
		}
	}
	return nil
}

func (rule notificationRule) wants(eventType string) bool {
	return slices.ContainsFunc(rule.Events, func(pattern string) bool {
		family, wildcard := strings.CutSuffix(pattern, "*")
		return pattern == eventType || wildcard && strings.HasPrefix(eventType, family)
	})
}

// overlaps reports whether one event could match both rules.
func (rule notificationRule) overlaps(other notificationRule) bool {
	if !slices.ContainsFunc(other.Events, rule.wants) && !slices.ContainsFunc(rule.Events, other.wants) {
		return false
	}
	either := func(has func(s, part string) bool, a, b *string) bool {
		return has(filterText(a), filterText(b)) || has(filterText(b), filterText(a))
	}
	return either(strings.HasPrefix, rule.Prefix, other.Prefix) && either(strings.HasSuffix, rule.Suffix, other.Suffix)
}

// filterText decodes a prefix or suffix. One that is not valid URL encoding is taken literally.
func filterText(value *string) string {
	text := resource.Value(value)
	if decoded, err := url.QueryUnescape(text); err == nil {
		return decoded
	}
	return text
}
