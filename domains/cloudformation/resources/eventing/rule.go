package eventing

import (
	"context"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/foundation/aws/api/events"
)

// busPrefix is a derived property. A rule's physical ID is NAME on the default bus, and BUS|NAME on another.
const busPrefix = "BusPrefix"

func rule() mapping.Type {
	return mapping.Type{
		Name:       mapping.Name{Property: "Name", Max: maxName},
		ID:         "${" + busPrefix + "}${name}",
		Attributes: mapping.Args{"Arn": "${out.RuleArn || Arn}", "RuleName": "${name}"},
		Key: mapping.Args{
			"Name": "${name}", "Rule": "${name}", "EventBusName": "${EventBusName}", "ResourceARN": "${attr.Arn}",
		},
		NotFound: []string{codeNotFound},
		Create:   mapping.Call{In: events.PutRuleRequest{}},
		Updates: []mapping.Call{
			{In: events.PutRuleRequest{}, Props: []string{"*"}, Put: true},
			{
				In:     events.PutTargetsRequest{},
				Each:   "Targets",
				By:     "Id",
				Args:   mapping.Args{"Targets": "${item}"},
				Remove: &mapping.Call{In: events.RemoveTargetsRequest{}, Args: mapping.Args{"Ids": "${item.Id}"}},
			},
		},
		Rename: map[string]string{
			"Targets.EcsParameters.PlacementStrategies": "PlacementStrategy",
			"Targets.EcsParameters.TagList":             "Tags",
		},
		Refuse: []string{
			"Targets.AppSyncParameters", "Targets.BatchParameters", "Targets.KinesisParameters",
			"Targets.RedshiftDataParameters", "Targets.RunCommandParameters", "Targets.SageMakerPipelineParameters",
		},
		Read: mapping.Call{In: events.DescribeRuleRequest{}},
		Drift: map[string]mapping.Call{
			"EventBusName": {},
			"Targets":      {In: events.ListTargetsByRuleRequest{}, Result: "Targets"},
		},
		BeforeDelete: []mapping.Call{{Func: removeAllTargets}},
		Delete:       mapping.Call{In: events.DeleteRuleRequest{}},
		Tags:         eventTags(),
		Normalize:    setBusPrefix,
		Check:        checkRule,
		Replaces:     replacesOnMove("EventBusName"),
	}
}

func setBusPrefix(p provider.Properties) {
	p[busPrefix] = ""
	if bus := parentName(p["EventBusName"]); bus != defaultParent {
		p[busPrefix] = bus + "|"
	}
}

func checkRule(p provider.Properties) (findings []string) {
	seen := map[string]bool{}
	for _, target := range mapping.List(p["Targets"]) {
		id, known := mapping.Get(target, "Id").(string)
		if known && seen[id] {
			return append(findings, "Each of the Targets needs a different Id.")
		}
		seen[id] = true
	}
	return findings
}

// removeAllTargets includes targets that were added outside of the stack, which would prevent the rule's deletion.
func removeAllTargets(ctx context.Context, s *mapping.Step) (any, error) {
	ids, err := s.Run(ctx, mapping.Call{In: events.ListTargetsByRuleRequest{}, Result: "Targets[].Id"})
	if len(mapping.List(ids)) == 0 {
		return nil, err
	}
	return s.Run(ctx, mapping.Call{In: events.RemoveTargetsRequest{}, Args: mapping.Args{"Ids": ids}})
}
