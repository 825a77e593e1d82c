package cloudformation

import (
	"context"
	"errors"
	"reflect"
	"strings"

	"github.com/mulgadc/spinifex/domains/cloudformation/store"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudformation"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	reads  = false
	writes = true
)

func (s *Service) operations() []aws.Operation {
	create := operation(api.OpCreateStack, writes, s.CreateStack).WithQuota(s.stacks().Use())
	create.Refs = nil
	create.Resources = func(call *aws.Call, in any) []string {
		return []string{stackARN(call.Region, call.Account, resource.Member(in, "StackName"), "*")}
	}
	return []aws.Operation{
		create,
		aws.WithPlan(operation(api.OpUpdateStack, writes, s.UpdateStack), planUpdate),
		operation(api.OpDeleteStack, writes, s.DeleteStack),
		operation(api.OpCancelUpdateStack, writes, s.CancelUpdateStack),
		operation(api.OpContinueUpdateRollback, writes, s.ContinueUpdateRollback),
		operation(api.OpRollbackStack, writes, s.RollbackStack),
		operation(api.OpUpdateTerminationProtection, writes, s.UpdateTerminationProtection),
		operation(api.OpSignalResource, writes, s.SignalResource),
		operation(api.OpSetStackPolicy, writes, s.SetStackPolicy),
		operation(api.OpGetStackPolicy, reads, s.GetStackPolicy),

		operation(api.OpDescribeStacks, reads, s.DescribeStacks),
		operation(api.OpListStacks, reads, s.ListStacks),
		operation(api.OpListExports, reads, s.ListExports),
		operation(api.OpListImports, reads, s.ListImports),
		operation(api.OpDescribeStackEvents, reads, s.DescribeStackEvents),
		aws.WithPlan(operation(api.OpDescribeEvents, reads, s.DescribeEvents), planEvents),
		operation(api.OpDescribeStackResource, reads, s.DescribeStackResource),
		operation(api.OpDescribeStackResources, reads, s.DescribeStackResources),
		operation(api.OpListStackResources, reads, s.ListStackResources),

		operation(api.OpCreateChangeSet, writes, s.CreateChangeSet),
		operation(api.OpExecuteChangeSet, writes, s.ExecuteChangeSet),
		operation(api.OpDeleteChangeSet, writes, s.DeleteChangeSet),
		operation(api.OpDescribeChangeSet, reads, s.DescribeChangeSet),
		operation(api.OpListChangeSets, reads, s.ListChangeSets),

		operation(api.OpGetTemplate, reads, s.GetTemplate),
		operation(api.OpGetTemplateSummary, reads, s.GetTemplateSummary),
		operation(api.OpValidateTemplate, reads, s.ValidateTemplate),

		operation(api.OpDetectStackDrift, writes, s.DetectStackDrift),
		operation(api.OpDetectStackResourceDrift, writes, s.DetectStackResourceDrift),
		operation(api.OpDescribeStackDriftDetectionStatus, reads, s.DescribeStackDriftDetectionStatus),
		operation(api.OpDescribeStackResourceDrifts, reads, s.DescribeStackResourceDrifts),
	}
}

// operation authorizes a handler on the stack, role and template that its input names, and converts its errors.
func operation[In, Out any](
	name string, mutating bool, handler func(context.Context, *aws.Call, In) (Out, error),
) aws.Operation {
	converted := func(ctx context.Context, call *aws.Call, in In) (Out, error) {
		out, err := handler(ctx, call, in)
		if missing, ok := errors.AsType[missingStack](err); ok {
			return out, missing.forOperation(name)
		}
		return out, apiError(err)
	}
	op := aws.NewOperation(api.Service, name, mutating, nil, converted)
	op.CallsAsCaller = true
	op.Refs = stackRefs
	op.Conditions = conditionKeys
	op.Passes = passedRole
	return op
}

// stackRefs pins StackName to the ARN of the stack that the input names, perhaps through a change set or an operation.
func stackRefs(_ *aws.Call, in any) []aws.Ref {
	name := resource.Member(in, "StackName")
	if changeSet := resource.Member(in, "ChangeSetName"); name == "" && strings.HasPrefix(changeSet, "arn:") {
		name = changeSet
	}
	if id := resource.Member(in, "OperationId"); name == "" && id != "" {
		name = operationPrefix + id
	}
	if name == "" {
		return nil
	}
	pin := reflect.ValueOf(in).Elem().FieldByName("StackName").Addr().Interface().(**string)
	return []aws.Ref{{Type: store.KindStack, Name: name, Pin: pin, Optional: true}}
}

func conditionKeys(_ *aws.Call, in any) map[string][]string {
	keys := map[string][]string{}
	for member, key := range map[string]string{
		"RoleARN": "RoleArn", "TemplateURL": "TemplateUrl", "StackPolicyURL": "StackPolicyUrl",
	} {
		if value := resource.Member(in, member); value != "" {
			keys["cloudformation:"+key] = []string{value}
		}
	}
	if name := resource.Member(in, "ChangeSetName"); name != "" {
		keys["cloudformation:ChangeSetName"] = []string{nameInARN(name)}
	}
	if types := reflect.ValueOf(in).Elem().FieldByName("ResourceTypes"); types.IsValid() && types.Len() > 0 {
		keys["cloudformation:ResourceTypes"] = types.Interface().([]string)
	}
	if in, ok := in.(*api.CreateChangeSetInput); ok {
		for _, imported := range in.ResourcesToImport {
			const key = "cloudformation:ImportResourceTypes"
			keys[key] = append(keys[key], resource.Value(imported.ResourceType))
		}
	}
	return keys
}

func passedRole(_ *aws.Call, in any) []aws.PassedRole {
	if role := resource.Member(in, "RoleARN"); role != "" {
		return []aws.PassedRole{{ARN: role, Service: servicePrincipal}}
	}
	return nil
}
