package rules

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/cloudformation/resources/serverless"
	"github.com/mulgadc/spinifex/domains/eventbridge/pipes"
	"github.com/mulgadc/spinifex/domains/stepfunctions/asl"
)

// unquotedUnknown matches a sketch's placeholder in the place of a number or a boolean.
var unquotedUnknown = regexp.MustCompile(`":\s*\x{27e6}[^\x{27e7}]*\x{27e7}`)

// checkStateMachine validates a definition as the service does, except for the syntax of JSONata expressions.
func checkStateMachine(r *resource) {
	sources := []string{"Definition", "DefinitionString", "DefinitionS3Location"}
	index := slices.IndexFunc(sources, func(name string) bool { return r.Properties[name] != nil })
	file := r.definitions[r.id]
	if index < 0 || r.Properties["DefinitionS3Location"] != nil && file == nil {
		return
	}
	path := sources[index]
	text, err := serverless.RenderDefinition(r.Properties, string(file))
	if err != nil {
		r.failOn(path, err)
		return
	}
	_, unknownSubstitutions := r.Properties["DefinitionSubstitutions"].(string)
	complete := known(text) && !unknownSubstitutions
	if !json.Valid([]byte(text)) {
		text = unquotedUnknown.ReplaceAllString(text, `":1`)
	}
	// aboutTasks has the messages about known integrations.
	aboutTasks := map[string]bool{}
	checkTask := func(task asl.TaskSpec) []asl.Diagnostic {
		if !known(task.Resource.ARN) || unknownSubstitutions && strings.Contains(task.Resource.ARN, "${") {
			return nil
		}
		diagnostics := r.tasks().CheckTask(task)
		service := task.Resource.Service
		callsModel := service == "bedrockruntime" || service == "bedrock" && task.Resource.Action == "invokeModel"
		if callsModel {
			r.warn(path, "A task calls Bedrock, which has only the models that the operator has added.")
		}
		for _, d := range diagnostics {
			aboutTasks[d.Message] = true
		}
		return diagnostics
	}
	express := r.text("StateMachineType") == "EXPRESS"
	_, diagnostics := asl.Parse(text, asl.Options{Express: express, CheckTask: checkTask})
	for _, d := range diagnostics {
		// An unknown value can cause any other diagnostic.
		certain := complete || aboutTasks[d.Message] || strings.HasPrefix(d.Message, "Distributed Map")
		if d.Severity == asl.SeverityError && certain && known(d.Message) {
			r.fail(path, "Property %s%s: %s", path, d.Location, d.Message)
		}
	}
}

func checkPipe(r *resource) {
	region := r.cfg.AWS.Region
	checkTargets(r, "Source", func(arn string) error { return pipes.CheckSourceARN(arn, region) })
	checkTargets(r, "Enrichment", func(arn string) error { return pipes.CheckEnrichmentARN(arn, region) })
	checkTargets(r, "Target", func(arn string) error { return pipes.CheckTargetARN(arn, region) })
}
