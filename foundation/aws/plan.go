package aws

import (
	"fmt"
	"maps"
)

// AnyResource is the resource of an action that has no resource-level permissions.
const AnyResource = "*"

// Plan lists everything that one call is authorized against. The call is allowed only if all of it is.
type Plan struct {
	// Call and Lookup are for the function that fills in the plan.
	Call   *Call
	Lookup Lookup

	// Action is the policy action on Targets, and the default for Refs. It defaults to the operation's.
	Action string
	// Targets are the resources whose ARNs are known.
	Targets []Target
	// Refs are the resources that only their service can resolve, with their tags and policies.
	Refs []Ref
	// Needs are further permissions. One on the ARN of a target also has that target's keys.
	Needs []Permission
	// Passes are the roles for which the caller needs iam:PassRole.
	Passes []PassedRole

	// Keys apply to every decision of the call.
	Keys Keys
	// KeysByARN apply to every decision on a resource, whether Targets, Refs or Needs name it. It may be nil.
	KeysByARN map[string]map[string][]string
	// OwnRequestTags is true if the plan sets aws:RequestTag and aws:TagKeys, as when each resource has its own tags.
	// Otherwise the gateway takes them from the input.
	OwnRequestTags bool
	// StoredKeys reads the keys of existing resources among Targets and Needs, by ARN. It runs only if a policy tests a
	// key of the service. It omits resources that do not exist. A key that the plan states takes precedence.
	StoredKeys func(arns []string) (map[string]Keys, error)

	// QuotaUse, if not nil, replaces Operation.QuotaUse.
	QuotaUse []Use
}

// Target is a resource with the condition keys that apply to it alone. Several targets may have the same ARN, such as
// the volumes of a launch, and each is decided with its own keys.
type Target struct {
	ARN  string
	Keys Keys
}

// On adds a target. keys may be nil.
func (p *Plan) On(arn string, keys Keys) {
	p.Targets = append(p.Targets, Target{ARN: arn, Keys: keys})
}

// Need adds a further permission. keys may be nil.
func (p *Plan) Need(action, arn string, keys Keys) {
	p.Needs = append(p.Needs, Permission{Action: action, Resource: arn, Conditions: keys})
}

// Pass adds a role that the call passes to a service principal, for the resource with an ARN. It ignores an empty role.
func (p *Plan) Pass(role, service, resource string) {
	if role != "" {
		p.Passes = append(p.Passes, PassedRole{ARN: role, Service: service, Resource: resource})
	}
}

// ARNs returns the ARNs of the targets.
func (p *Plan) ARNs() []string {
	var arns []string
	for _, target := range p.Targets {
		arns = append(arns, target.ARN)
	}
	return arns
}

// WithPlan returns o with Plan set.
func WithPlan[In any](o Operation, plan func(p *Plan, in In) error) Operation {
	o.Plan = func(p *Plan, in any) error { return plan(p, in.(In)) }
	return o
}

// NewPlan returns the plan of a call with a valid input. With an error, it returns as much of the plan as is known:
// the caller may learn of the error only if that part is allowed.
func (o *Operation) NewPlan(call *Call, in any, lookup Lookup) (*Plan, error) {
	p := &Plan{Call: call, Lookup: lookup, Keys: Keys{}}
	if err := o.addHooks(p, in); err != nil || o.Plan == nil {
		return p, err
	}
	if err := o.Plan(p, in); err != nil {
		return p, err
	}
	if len(p.Targets)+len(p.Refs) == 0 {
		return p, fmt.Errorf("the plan of %s names no resource, not even AnyResource", o.IAMAction())
	}
	return p, nil
}

// addHooks adds the parts of a plan that the operation declares one by one.
func (o *Operation) addHooks(p *Plan, in any) (err error) {
	var implied Implied
	if o.Prepare != nil {
		implied, err = o.Prepare(p.Call, in, p.Lookup)
		p.QuotaUse = implied.QuotaUse
	}
	var named []string
	if o.Resources != nil {
		named = o.Resources(p.Call, in)
	}
	for _, arns := range [][]string{named, implied.Resources} {
		for _, arn := range arns {
			p.On(arn, nil)
		}
	}
	if o.Refs != nil {
		p.Refs = o.Refs(p.Call, in)
	}
	if o.Needs != nil {
		p.Needs = o.Needs(p.Call, in)
	}
	if o.Passes != nil {
		p.Passes = o.Passes(p.Call, in)
	}
	p.Passes = append(p.Passes, implied.Passes...)
	if o.Conditions != nil {
		maps.Copy(p.Keys, o.Conditions(p.Call, in))
	}
	p.KeysByARN = implied.Conditions
	return err
}
