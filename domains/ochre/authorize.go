package ochre

import (
	"cmp"
	"context"
	"maps"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/ochre/catalog"
	"github.com/mulgadc/spinifex/domains/ochre/engine"
	"github.com/mulgadc/spinifex/domains/ochre/fleet"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/bedrock"
	rt "github.com/mulgadc/spinifex/foundation/aws/api/bedrockruntime"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// The actions of policies. Converse has none of its own.
const (
	actionInvoke = "bedrock:InvokeModel"
	actionStream = "bedrock:InvokeModelWithResponseStream"
	actionApply  = "bedrock:ApplyGuardrail"
)

// target is what a request for inference names. With actionApply it has no model.
type target struct{ action, model, guardrail, version, trace, tier string }

func newTarget(action string, model, guard, version, trace *string) target {
	return target{
		action: action, model: *model,
		guardrail: resource.Value(guard), version: resource.Value(version), trace: resource.Value(trace),
	}
}

func (t target) inTier(tier *string) target {
	t.tier = resource.Value(tier)
	return t
}

func (t target) resources(call *aws.Call) (arns []string) {
	if t.model != "" {
		arns = append(arns, arnOf(call, modelKind(call, t.model), resource.Clip(t.model)))
	}
	if t.guardrail != "" {
		arns = append(arns, arnOf(call, kindGuardrail, resource.Clip(t.guardrail)))
	}
	return arns
}

// authorize resolves a target, and tells that something is missing only to a caller who would be allowed to use it.
func (s *Service) authorize(ctx context.Context, call *aws.Call, operation string, t target, may aws.Permit) (*invocation, error) {
	v := &invocation{service: s, call: call, operation: operation, target: t, began: time.Now()}
	// A known model without a guardrail needs no word from the store, so it is served even while that is away.
	if t.guardrail != "" || catalog.Find(s.shared(), idOf(call, kindFoundation, t.model)) == nil {
		if _, err := s.records.Read(ctx, call.Account); err != nil {
			return nil, resource.StoreError(api.Service, err)
		}
	}
	account := s.records.Snapshot(call.Account)
	model, needs := t.needs(call, account)
	for _, need := range needs {
		if err := may(ctx, need, aws.ResourcePolicy{}); err != nil {
			return nil, err
		}
	}
	var err error
	if t.guardrail != "" || t.version != "" || t.action == actionApply {
		if v.guard, err = findGuardrail(account, call, t.guardrail, t.version); err != nil {
			return nil, engine.Invalid("The guardrail identifier or version provided in the request does not exist.")
		}
	}
	if t.action != actionApply {
		v.model, err = findModel(s.shared(), call, model)
	}
	return v, err
}

// needs returns the foundation model behind a target, and what the caller must be allowed.
func (t target) needs(call *aws.Call, account *records.Snapshot) (model string, needs []aws.Permission) {
	keys := map[string][]string{}
	need := func(action, kind, name string) {
		own := maps.Clone(keys)
		if action == actionInvoke || action == actionStream {
			own["bedrock:ServiceTier"] = []string{cmp.Or(t.tier, rt.ServiceTierTypeDefault)}
		}
		needs = append(needs, aws.Permission{Action: action, Resource: arnOf(call, kind, name), Conditions: own})
	}
	if t.guardrail != "" {
		versioned := arnOf(call, kindGuardrail, t.guardrail) + ":" + t.version
		keys["bedrock:GuardrailIdentifier"] = []string{strings.TrimSuffix(versioned, ":"+draft)}
		// This permission shares keys, and so also gets the profile's.
		guardrail := arnOf(call, kindGuardrail, t.guardrail)
		needs = append(needs, aws.Permission{Action: actionApply, Resource: guardrail, Conditions: keys})
	}
	if pin, err := find[fleet.Pin](account, call, t.model); err == nil {
		need(t.action, kindThroughput, pin.ID)
		return pin.Model, needs
	}
	model = t.model
	if p, err := find[profile](account, call, t.model); err == nil {
		model, keys["bedrock:InferenceProfileArn"] = p.Model, []string{arnOf(call, kindProfile, p.ID)}
		need(t.action, kindProfile, p.ID)
	}
	if t.action != actionApply {
		need(t.action, modelKind(call, model), model)
	}
	return model, needs
}
