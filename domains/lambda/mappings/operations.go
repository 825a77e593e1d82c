package mappings

import (
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	reads  = false
	writes = true
)

func (s *Service) operations() []aws.Operation {
	const service = lambdaapi.SigningName
	create := aws.NewOperation(service, api.OpCreateEventSourceMapping, writes, nil, s.CreateEventSourceMapping)
	update := aws.NewOperation(service, api.OpUpdateEventSourceMapping, writes, nil, s.UpdateEventSourceMapping)
	return []aws.Operation{
		aws.WithPlan(create, planCreation).WithQuota(s.mappings().Use()),
		onMapping(aws.WithPermissions(update, needsNewFunction)),
		onMapping(aws.NewOperation(service, api.OpGetEventSourceMapping, reads, nil, s.GetEventSourceMapping)),
		onMapping(aws.NewOperation(service, api.OpDeleteEventSourceMapping, writes, nil, s.DeleteEventSourceMapping)),
		aws.NewOperation(service, api.OpListEventSourceMappings, reads, nil, s.ListEventSourceMappings),
	}
}

// onMapping authorizes an operation on the mapping that its input names.
func onMapping(op aws.Operation) aws.Operation {
	op.Refs = func(_ *aws.Call, in any) []aws.Ref {
		return []aws.Ref{{Type: resourceType, Name: resource.Member(in, "UUID")}}
	}
	return op
}

func mappingARN(call *aws.Call, id string) string {
	name := resourceType + ":" + id
	return aws.ARN{Service: lambdaapi.SigningName, Region: call.Region, Account: call.Account, Resource: name}.String()
}

func functionConditions(call *aws.Call, functionName *string) map[string][]string {
	name, err := lambdaapi.ParseName(call.Region, call.Account, resource.Value(functionName), "")
	if err != nil {
		return nil // the handler rejects the name
	}
	return map[string][]string{functionKey: {name.ARN()}}
}

func planCreation(p *aws.Plan, in *api.CreateEventSourceMappingRequest) error {
	p.On(aws.AnyResource, nil)
	p.Keys.Add(functionKey, functionConditions(p.Call, in.FunctionName)[functionKey]...)
	if len(in.Tags) > 0 {
		p.Need("lambda:TagResource", mappingARN(p.Call, "*"), nil)
	}
	return nil
}

// needsNewFunction keeps a caller who is limited to some functions from pointing a mapping at another one.
func needsNewFunction(call *aws.Call, in *api.UpdateEventSourceMappingRequest) []aws.Permission {
	if in.FunctionName == nil {
		return nil
	}
	return []aws.Permission{{
		Action:     "lambda:" + api.OpUpdateEventSourceMapping,
		Resource:   mappingARN(call, resource.Value(in.UUID)),
		Conditions: functionConditions(call, in.FunctionName),
	}}
}
