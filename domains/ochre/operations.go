package ochre

import (
	"context"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/bedrock"
	rt "github.com/mulgadc/spinifex/foundation/aws/api/bedrockruntime"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// on names the resource of an operation by a member of its input.
func on[In any](kind string, member func(In) *string) func(*aws.Call, In) []string {
	return func(call *aws.Call, in In) []string {
		if name := member(in); name != nil {
			return []string{arnOf(call, kind, *name)}
		}
		return nil
	}
}

func read[In, Out any](s *Service, name string, look func(*records.Snapshot, *aws.Call, In) (Out, error),
	resources func(*aws.Call, In) []string) aws.Operation {
	return aws.NewOperation(api.Service, name, false, resources, reading(s, look))
}

func write[In, Out any](s *Service, name string, decide func(*records.Tx, *aws.Call, In) (Out, error),
	resources func(*aws.Call, In) []string) aws.Operation {
	return aws.NewOperation(api.Service, name, true, resources, changing(s, decide))
}

// creating makes the operation that creates a resource. given returns its tags, and its model if it has one.
func creating[In, Out any](name, kind string, h handler[In, Out], given func(In) ([]api.Tag, *string)) aws.Operation {
	op := aws.NewOperation(api.Service, name, true, nil, h)
	return aws.WithPlan(op, func(p *aws.Plan, in In) error {
		tags, model := given(in)
		created := arnOf(p.Call, kind, "*")
		keys := aws.Keys{}
		for _, tag := range resource.TagsFrom(tags) { // AWS's managed policies test them as the resource's
			keys.AddTag("aws:ResourceTag/", tag.Key, tag.Value)
		}
		p.On(created, keys)
		if len(tags) > 0 {
			p.Need("bedrock:TagResource", created, nil)
		}
		if model != nil {
			p.Need("bedrock:"+name, arnOf(p.Call, kindFoundation, *model), nil)
		}
		return nil
	}).WithQuota(aws.Use{Dimension: dimension(kind), Amount: 1})
}

func (s *Service) modelOperations() []aws.Operation {
	return []aws.Operation{
		read(s, api.OpListFoundationModels, s.listModels, nil),
		read(s, api.OpGetFoundationModel, s.getModel,
			on(kindFoundation, func(in *api.GetFoundationModelRequest) *string { return in.ModelIdentifier })),
		read(s, api.OpGetFoundationModelAvailability, s.getAvailability, nil),

		creating(api.OpCreateInferenceProfile, kindProfile, changing(s, s.createProfile),
			func(in *api.CreateInferenceProfileRequest) ([]api.Tag, *string) {
				return in.Tags, in.ModelSource.CopyFrom
			}),
		read(s, api.OpGetInferenceProfile, getProfile,
			on(kindProfile, func(in *api.GetInferenceProfileRequest) *string { return in.InferenceProfileIdentifier })),
		read(s, api.OpListInferenceProfiles, s.listProfiles, nil),
		write(s, api.OpDeleteInferenceProfile, deleteProfile,
			on(kindProfile, func(in *api.DeleteInferenceProfileRequest) *string { return in.InferenceProfileIdentifier })),

		creating(api.OpCreateProvisionedModelThroughput, kindThroughput, s.createThroughput,
			func(in *api.CreateProvisionedModelThroughputRequest) ([]api.Tag, *string) { return in.Tags, in.ModelId }),
		onThroughput(read(s, api.OpGetProvisionedModelThroughput, s.getThroughput, nil),
			func(in *api.GetProvisionedModelThroughputRequest) *string { return in.ProvisionedModelId }),
		read(s, api.OpListProvisionedModelThroughputs, s.listThroughputs, nil),
		onThroughput(write(s, api.OpDeleteProvisionedModelThroughput, deleteThroughput, nil),
			func(in *api.DeleteProvisionedModelThroughputRequest) *string { return in.ProvisionedModelId }),
	}
}

func (s *Service) guardrailOperations() []aws.Operation {
	return []aws.Operation{
		creating(api.OpCreateGuardrail, kindGuardrail, changing(s, s.createGuardrail),
			func(in *api.CreateGuardrailRequest) ([]api.Tag, *string) { return in.Tags, nil }),
		read(s, api.OpGetGuardrail, getGuardrail,
			on(kindGuardrail, func(in *api.GetGuardrailRequest) *string { return in.GuardrailIdentifier })),
		read(s, api.OpListGuardrails, s.listGuardrails,
			on(kindGuardrail, func(in *api.ListGuardrailsRequest) *string { return in.GuardrailIdentifier })),
		write(s, api.OpUpdateGuardrail, s.updateGuardrail,
			on(kindGuardrail, func(in *api.UpdateGuardrailRequest) *string { return in.GuardrailIdentifier })),
		write(s, api.OpDeleteGuardrail, deleteGuardrail,
			on(kindGuardrail, func(in *api.DeleteGuardrailRequest) *string { return in.GuardrailIdentifier })),
		write(s, api.OpCreateGuardrailVersion, createGuardrailVersion,
			on(kindGuardrail, func(in *api.CreateGuardrailVersionRequest) *string { return in.GuardrailIdentifier })),
	}
}

func (s *Service) accountOperations() []aws.Operation {
	return []aws.Operation{
		aws.WithPassedRoles(
			aws.NewOperation(api.Service, api.OpPutModelInvocationLoggingConfiguration, true, nil, s.putLogging),
			loggingRole),
		read(s, api.OpGetModelInvocationLoggingConfiguration, getLogging, nil),
		write(s, api.OpDeleteModelInvocationLoggingConfiguration, deleteLogging, nil),
		aws.NewOperation(api.Service, api.OpTagResource, true,
			on("", func(in *api.TagResourceRequest) *string { return in.ResourceARN }), s.tagResource),
		aws.NewOperation(api.Service, api.OpUntagResource, true,
			on("", func(in *api.UntagResourceRequest) *string { return in.ResourceARN }), s.untagResource),
		aws.NewOperation(api.Service, api.OpListTagsForResource, false,
			on("", func(in *api.ListTagsForResourceRequest) *string { return in.ResourceARN }), s.listTags),
	}
}

type invocationKey struct{}

// inference makes an operation that the gateway carries out. Its output is an Out, or *hosted.Events.
func inference[Out, In any](s *Service, name string, target func(*In) target,
	h func(*invocation, context.Context, *In) (any, error)) aws.Operation {
	return aws.Operation{
		Service: api.Service, Name: name, InGateway: true, Transfers: true, Audited: true, DataEvent: true,
		NewInput:  func() any { return new(In) },
		NewOutput: func() any { return new(Out) },
		Resources: func(call *aws.Call, in any) []string { return target(in.(*In)).resources(call) },
		Guard: func(ctx context.Context, call *aws.Call, in any, may aws.Permit) (context.Context, error) {
			v, err := s.authorize(ctx, call, name, target(in.(*In)), may)
			return context.WithValue(ctx, invocationKey{}, v), err
		},
		Handler: func(ctx context.Context, _ *aws.Call, in any) (any, error) {
			v := ctx.Value(invocationKey{}).(*invocation)
			out, err := h(v, ctx, in.(*In))
			v.reportFailure(err)
			return out, err
		},
	}
}

func (s *Service) runtimeOperations() []aws.Operation {
	return []aws.Operation{
		inference[rt.ConverseResponse](s, rt.OpConverse, func(in *rt.ConverseRequest) target {
			g := resource.Value(in.GuardrailConfig)
			return newTarget(actionInvoke, in.ModelId, g.GuardrailIdentifier, g.GuardrailVersion, g.Trace).
				inTier(resource.Value(in.ServiceTier).Type)
		}, (*invocation).converse),
		inference[rt.ConverseStreamResponse](s, rt.OpConverseStream, func(in *rt.ConverseStreamRequest) target {
			g := resource.Value(in.GuardrailConfig)
			return newTarget(actionStream, in.ModelId, g.GuardrailIdentifier, g.GuardrailVersion, g.Trace).
				inTier(resource.Value(in.ServiceTier).Type)
		}, (*invocation).converseStream),
		inference[rt.InvokeModelResponse](s, rt.OpInvokeModel, func(in *rt.InvokeModelRequest) target {
			return newTarget(actionInvoke, in.ModelId, in.GuardrailIdentifier, in.GuardrailVersion, in.Trace).
				inTier(in.ServiceTier)
		}, (*invocation).invoke),
		inference[rt.InvokeModelWithResponseStreamResponse](s, rt.OpInvokeModelWithResponseStream,
			func(in *rt.InvokeModelWithResponseStreamRequest) target {
				return newTarget(actionStream, in.ModelId, in.GuardrailIdentifier, in.GuardrailVersion, in.Trace).
					inTier(in.ServiceTier)
			}, (*invocation).invokeStream),
		inference[rt.CountTokensResponse](s, rt.OpCountTokens, func(in *rt.CountTokensRequest) target {
			return target{action: "bedrock:CountTokens", model: *in.ModelId}
		}, (*invocation).countTokens),
		inference[rt.ApplyGuardrailResponse](s, rt.OpApplyGuardrail, func(in *rt.ApplyGuardrailRequest) target {
			return target{action: actionApply, guardrail: *in.GuardrailIdentifier, version: *in.GuardrailVersion}
		}, (*invocation).applyGuardrail),
	}
}
