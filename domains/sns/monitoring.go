package sns

import (
	"maps"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/metrics"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// The metrics of the namespace AWS/SNS.
const (
	metricPublished     = "NumberOfMessagesPublished"
	metricPublishSize   = "PublishSize"
	metricDelivered     = "NumberOfNotificationsDelivered"
	metricFailed        = "NumberOfNotificationsFailed"
	metricFilteredOut   = "NumberOfNotificationsFilteredOut"
	metricRedriven      = "NumberOfNotificationsRedrivenToDlq"
	metricRedriveFailed = "NumberOfNotificationsFailedToRedriveToDlq"
)

// failureMemory is how long the doctor reports a failed delivery that no successful one has followed.
const failureMemory = 15 * time.Minute

func (s *Service) report(t *topic, point metrics.Point) {
	point.Dimensions = map[string]string{"TopicName": t.Name}
	s.host.Metrics.Put(t.Account, "AWS/SNS", point)
}

func (s *Service) count(t *topic, metric string) {
	s.report(t, metrics.Point{Name: metric, Value: 1, Unit: "Count"})
}

// findProblems reports the topics and subscriptions whose latest delivery on this node has failed.
func (s *Service) findProblems(snap *records.Snapshot) []domainapi.Problem {
	var problems []domainapi.Problem
	for t := range records.Each[topic](snap) {
		if reason, failed := s.failures.get(t.ID); failed {
			problems = append(problems, domainapi.Problem{
				Resource: "topic " + t.Name,
				Severity: domainapi.Warning,
				Detail:   "has messages that wait for their KMS key: " + reason,
				Remedy:   "aws sns get-topic-attributes --topic-arn " + t.ARN,
			})
		}
	}
	for sub := range records.Each[subscription](snap) {
		if reason, failed := s.failures.get(sub.ID); failed {
			problems = append(problems, domainapi.Problem{
				Resource: "subscription " + sub.arn(),
				Severity: domainapi.Warning,
				Detail:   "cannot be delivered to: " + reason,
				Remedy:   "aws sns get-subscription-attributes --subscription-arn " + sub.arn(),
			})
		}
	}
	return problems
}

// findIgnored reports the settings for delivery status logs and X-Ray.
func findIgnored(snap *records.Snapshot) []domainapi.IgnoredSetting {
	var settings []domainapi.IgnoredSetting
	for t := range records.Each[topic](snap) {
		for _, name := range slices.Sorted(maps.Keys(t.Attributes)) {
			value := t.Attributes[name]
			if feedbackSetting(name) != "" && value != "0" || name == attrTracing && value == "Active" {
				settings = append(settings, domainapi.IgnoredSetting{Resource: "topic " + t.Name, Name: name, Value: value})
			}
		}
	}
	return settings
}
