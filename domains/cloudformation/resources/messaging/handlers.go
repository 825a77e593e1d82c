package messaging

import (
	"context"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
)

// Handlers returns the handlers of the package's types.
func Handlers() provider.Handlers {
	return mapping.Handlers(mapping.Types{
		"AWS::SNS::Subscription":      subscription(),
		"AWS::SNS::Topic":             topic(),
		"AWS::SNS::TopicInlinePolicy": topicInlinePolicy(),
		"AWS::SNS::TopicPolicy":       topicPolicy(),
		"AWS::SQS::Queue":             queue(),
		"AWS::SQS::QueueInlinePolicy": queueInlinePolicy(),
		"AWS::SQS::QueuePolicy":       queuePolicy(),
	})
}

// fifoName declares a name that ends in .fifo if the property flag is true.
func fifoName(property, flag string, limit int) mapping.Name {
	const suffix = ".fifo"
	format := func(name string, properties provider.Properties) string {
		if properties[flag] == true {
			return name + suffix
		}
		return name
	}
	return mapping.Name{Property: property, Max: limit - len(suffix), Format: format}
}

// sharedPolicy declares a policy that is set on each resource of a list. get returns the policy of an item.
func sharedPolicy(list, notFound string, get, set, reset mapping.Call) mapping.Type {
	set.Each = list
	set.Remove = &reset
	set.Detach = true
	read := func(ctx context.Context, s *mapping.Step) (any, error) {
		actual := mapping.Args{}
		return actual, s.ReadCopies(ctx, actual, list, "PolicyDocument", get)
	}
	return mapping.Type{
		Name:     mapping.Name{Property: "Id"},
		NotFound: []string{notFound},
		Updates:  []mapping.Call{set},
		Find:     mapping.Call{Func: mapping.FindNothing},
		Read:     mapping.Call{Func: read},
	}
}
