package messaging

import (
	"context"
	"maps"
	"path"
	"slices"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/foundation/aws/api/sqs"
)

func queue() mapping.Type {
	defaults := mapping.Args{
		"ContentBasedDeduplication":     false,
		"DeduplicationScope":            removedScope,
		"DelaySeconds":                  0,
		"FifoThroughputLimit":           removedThroughputLimit,
		"KmsDataKeyReusePeriodSeconds":  300,
		"KmsMasterKeyId":                "",
		"MaximumMessageSize":            1 << 20,
		"MessageRetentionPeriod":        4 * 24 * 3600,
		"ReceiveMessageWaitTimeSeconds": 0,
		"RedriveAllowPolicy":            "",
		"RedrivePolicy":                 "",
		"SqsManagedSseEnabled":          func(s *mapping.Step) any { return s.Text("${KmsMasterKeyId}") == "" },
		"VisibilityTimeout":             30,
	}
	attributes := slices.Sorted(maps.Keys(defaults))
	// SQS rejects a call without attributes, which is left if an update only removes those that keep their values.
	hasAttributes := func(s *mapping.Step) bool {
		return s.RollingBack || slices.ContainsFunc(attributes, func(name string) bool {
			keepsValue := name == "DeduplicationScope" || name == "FifoThroughputLimit"
			return s.Properties[name] != nil || s.Previous[name] != nil && !keepsValue
		})
	}
	return mapping.Type{
		Valuable:   true,
		Name:       fifoName("QueueName", "FifoQueue", 80),
		Attributes: mapping.Args{"Arn": "arn:aws:sqs:${region}:${account}:${name}", "QueueUrl": "${id}"},
		ID:         "${out.QueueUrl}",
		Key:        mapping.Args{"QueueUrl": "${id}"},
		NotFound:   []string{sqs.CodeQueueDoesNotExist},
		Find:       mapping.Call{In: sqs.GetQueueUrlRequest{}, Props: []string{"QueueName"}},
		Create: mapping.Call{
			In:    sqs.CreateQueueRequest{},
			Props: append([]string{"FifoQueue"}, attributes...),
			Into:  "Attributes",
			Retry: []string{sqs.CodeQueueDeletedRecently},
		},
		Updates: []mapping.Call{{
			In:    sqs.SetQueueAttributesRequest{},
			Props: attributes,
			Into:  "Attributes",
			When:  hasAttributes,
			Edit:  resetThroughputLimit,
		}},
		Defaults: defaults,
		Tags: mapping.Tags{
			Add:    mapping.Call{In: sqs.TagQueueRequest{}},
			Remove: mapping.Call{In: sqs.UntagQueueRequest{}},
			Read:   mapping.Call{In: sqs.ListQueueTagsRequest{}, Result: "Tags"},
		},
		Read: mapping.Call{In: sqs.GetQueueAttributesRequest{AttributeNames: []string{"All"}}, Result: "Attributes"},
		Drift: map[string]mapping.Call{
			"KmsDataKeyReusePeriodSeconds": {Result: "KmsDataKeyReusePeriodSeconds || '300'"},
		},
		Delete: mapping.Call{In: sqs.DeleteQueueRequest{}},
	}
}

// removedScope keeps a removed DeduplicationScope, as AWS does. A rollback resets it unless the limit needs it.
func removedScope(s *mapping.Step) any {
	if s.RollingBack && s.Text("${FifoThroughputLimit}") != "perMessageGroupId" {
		return "queue"
	}
	return nil
}

// removedThroughputLimit keeps a removed FifoThroughputLimit, as AWS does. A rollback resets it.
func removedThroughputLimit(s *mapping.Step) any {
	if s.RollingBack {
		return "perQueue"
	}
	return nil
}

// resetThroughputLimit overwrites a kept limit when the scope allows only the default.
func resetThroughputLimit(_ context.Context, _ *mapping.Step, in any) error {
	attributes := in.(*sqs.SetQueueAttributesRequest).Attributes
	if attributes["DeduplicationScope"] == "queue" && attributes["FifoThroughputLimit"] == "" {
		attributes["FifoThroughputLimit"] = "perQueue"
	}
	return nil
}

func setQueuePolicy(url, policy string) mapping.Call {
	args := mapping.Args{"QueueUrl": url, "Attributes.Policy": policy}
	return mapping.Call{In: sqs.SetQueueAttributesRequest{}, Args: args}
}

// queuePolicyPart names a queue by account and name, because its URL may have any host.
func queuePolicyPart(url string) mapping.Part {
	name := func(s *mapping.Step) any {
		folder, queue := path.Split(s.Text(url))
		if folder == "" {
			folder = s.Stack.Account
		}
		return "policy of queue " + path.Base(folder) + "/" + queue
	}
	return mapping.Part{Name: name, Content: "${PolicyDocument}"}
}

func queuePolicy() mapping.Type {
	set := setQueuePolicy("${item}", "${PolicyDocument}")
	set.Part = queuePolicyPart("${item}")
	get := mapping.Call{
		In:     sqs.GetQueueAttributesRequest{AttributeNames: []string{"Policy"}},
		Args:   mapping.Args{"QueueUrl": "${item}"},
		Result: "Attributes.Policy",
	}
	return sharedPolicy("Queues", sqs.CodeQueueDoesNotExist, get, set, setQueuePolicy("${item}", ""))
}

func queueInlinePolicy() mapping.Type {
	set := setQueuePolicy("${Queue}", "${PolicyDocument}")
	return mapping.Type{
		Key:      mapping.Args{"QueueUrl": "${Queue}"},
		NotFound: []string{sqs.CodeQueueDoesNotExist},
		Unique:   true,
		Part:     queuePolicyPart("${Queue}"),
		Create:   set,
		Updates:  []mapping.Call{set},
		Read: mapping.Call{
			In:     sqs.GetQueueAttributesRequest{AttributeNames: []string{"Policy"}},
			Result: "Attributes.Policy.{PolicyDocument: @}",
		},
		Delete: setQueuePolicy("${Queue}", ""),
	}
}
