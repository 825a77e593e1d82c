package workloads

import (
	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/foundation/aws/api/ecs"
)

func taskSet() mapping.Type {
	return mapping.Type{
		ID:      "${Cluster}|${Service}|${out.Id}",
		Private: mapping.Args{"Arn": "${out.TaskSetArn}"},
		Key: mapping.Args{
			"Cluster":     "${Cluster}",
			"Service":     "${Service}",
			"TaskSet":     "${attr.Id}",
			"TaskSets":    "${attr.Id}",
			"ResourceArn": "${private.Arn}",
		},
		NotFound: taskSetNotFound(),
		Create:   mapping.Call{In: ecs.CreateTaskSetRequest{}, Result: "TaskSet"},
		Updates:  []mapping.Call{{In: ecs.UpdateTaskSetRequest{}, Props: []string{"Scale"}}},
		Read:     mapping.Call{In: ecs.DescribeTaskSetsRequest{Include: []string{"TAGS"}}, Result: "TaskSets[0]"},
		// Both are immutable, and ECS returns them resolved.
		Drift:   map[string]mapping.Call{"TaskDefinition": {}, "PlatformVersion": {}},
		Ready:   "StabilityStatus == 'STEADY_STATE'",
		Timeout: deploymentTimeout,
		Delete:  mapping.Call{In: ecs.DeleteTaskSetRequest{Force: new(true)}},
		Tags:    ecsTags(),
	}
}

// primaryTaskSet has no deletion: a set stays primary until it is deleted or another one is chosen.
func primaryTaskSet() mapping.Type {
	choose := mapping.Call{
		In:   ecs.UpdateServicePrimaryTaskSetRequest{},
		Args: mapping.Args{"PrimaryTaskSet": "${TaskSetId}"},
	}
	return mapping.Type{
		ID:         "${Cluster}|${Service}",
		Key:        mapping.Args{"Cluster": "${Cluster}", "Service": "${Service}"},
		NotFound:   taskSetNotFound(),
		Repeatable: true,
		Part:       mapping.Part{Name: "primary task set of service ${Cluster}/${Service}", Content: "${TaskSetId}"},
		Create:     choose,
		Updates:    []mapping.Call{choose},
		Read:       mapping.Call{In: ecs.DescribeTaskSetsRequest{}, Result: "TaskSets[?Status == 'PRIMARY'] | [0]"},
		Drift:      map[string]mapping.Call{"TaskSetId": {Result: "(TaskSetArn == ${TaskSetId} && TaskSetArn) || Id"}},
	}
}

func taskSetNotFound() []string {
	return []string{
		ecs.CodeClusterNotFoundException, ecs.CodeServiceNotFoundException, ecs.CodeServiceNotActiveException,
		ecs.CodeTaskSetNotFoundException,
	}
}
