package awsingress

import (
	"context"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	"github.com/mulgadc/spinifex/foundation/aws/api/kms"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/compat"
)

// maxTaggedByID bounds the lookups and decisions that allowsTaggingByID adds to a call.
const maxTaggedByID = 20

// planWithKeptValues is plan with the values that earlier releases gave some keys, if the cloud keeps them. They
// never replace AWS's values, so a Deny on those applies however the request is spelled.
func (p *Pipeline) planWithKeptValues(ctx context.Context, x *exchange) (*aws.Plan, error) {
	if !x.compat.Keeps(compat.PolicyValues) {
		return p.plan(ctx, x)
	}
	byFamily := launchesFamily(x.in) // before the plan pins the revision
	plan, err := p.plan(ctx, x)
	if byFamily {
		addTaskFamily(plan)
	}
	if in, ok := x.in.(*kms.CreateGrantRequest); ok && len(plan.Refs) > 0 {
		addAccountID(plan.Refs[0].Conditions, "kms:GranteePrincipal", in.GranteePrincipal)
		addAccountID(plan.Refs[0].Conditions, "kms:RetiringPrincipal", in.RetiringPrincipal)
	}
	if plan.OwnRequestTags {
		shareRequestTags(plan, x.in)
	}
	return plan, err
}

// shareRequestTags gives all tags of a request to the existing resources and the roles that it uses. A new resource
// still has only its own, or a tag on a volume would satisfy a policy that requires it on the instance.
func shareRequestTags(plan *aws.Plan, in any) {
	tags := aws.Keys{}
	requestTags(tags, in)
	if len(tags) == 0 {
		return
	}
	absent := aws.Keys{}
	for key, values := range tags {
		plan.Keys[key] = values
		absent[key] = nil
	}
	plan.KeysByARN = map[string]map[string][]string{}
	arns := plan.ARNs()
	for _, need := range plan.Needs {
		arns = append(arns, need.Resource)
	}
	for _, arn := range arns {
		if strings.HasSuffix(arn, "/*") { // a new resource, whose own keys take precedence
			plan.KeysByARN[arn] = absent
		}
	}
}

func addAccountID(keys map[string][]string, key string, principal *string) {
	if aws.IsAccount(resource.Value(principal)) {
		keys[key] = append(keys[key], *principal)
	}
}

// launchesFamily reports whether an input starts tasks from a definition without a revision.
func launchesFamily(in any) bool {
	switch in.(type) {
	case *ecs.RunTaskRequest, *ecs.StartTaskRequest:
		definition := resource.Member(in, "TaskDefinition")
		return !strings.Contains(definition[strings.LastIndex(definition, "/")+1:], ":")
	}
	return false
}

// addTaskFamily also associates the passed roles with their task definition's ARN without the revision.
func addTaskFamily(plan *aws.Plan) {
	plan.KeysByARN = map[string]map[string][]string{}
	for _, role := range plan.Passes {
		if end := strings.LastIndex(role.Resource, ":"); end > strings.LastIndex(role.Resource, "/") {
			plan.KeysByARN[role.ARN] = aws.Keys{"iam:AssociatedResourceArn": {role.Resource[:end]}}
		}
	}
}

// allowsTaggingByID decides a denied call again with the IDs of key pairs and placement groups in place of their
// names, if the cloud keeps that. A Deny on a name still applies.
func (p *Pipeline) allowsTaggingByID(ctx context.Context, x *exchange, denied *aws.Authorization) bool {
	if !x.compat.Keeps(compat.PolicyValues) {
		return false
	}
	ids := slices.DeleteFunc(slices.Clone(denied.Needs), func(need aws.Permission) bool {
		return !need.DenyOnly || !isNamedInPolicies(need.Resource)
	})
	if len(ids) == 0 || len(ids) > maxTaggedByID {
		return false
	}
	a := *denied
	a.Resources = slices.Clone(a.Resources)
	a.Needs = slices.Clone(a.Needs)
	for _, id := range ids {
		target, err := p.foreignTarget(ctx, denied, id)
		if err != nil {
			return false
		}
		name := aws.Permission{Action: id.Action, Resource: target.ARN, Conditions: target.Keys}
		if !p.deniesWholeType(ctx, *denied, name) {
			continue // an Allow of everything but this name must not match the ID
		}
		a.Resources = slices.DeleteFunc(a.Resources, func(arn string) bool { return arn == name.Resource })
		a.Needs = slices.DeleteFunc(a.Needs, func(need aws.Permission) bool {
			return need.Action == name.Action && need.Resource == name.Resource
		})
		name.DenyOnly = true
		a.Needs = append(a.Needs, name,
			aws.Permission{Action: id.Action, Resource: id.Resource, Conditions: target.Keys})
	}
	return p.authorizeARNs(ctx, &a) == nil
}

// deniesWholeType reports whether the caller lacks a permission on an arbitrary resource of the same type.
func (p *Pipeline) deniesWholeType(ctx context.Context, a aws.Authorization, need aws.Permission) bool {
	typ, _, _ := strings.Cut(need.Resource, "/")
	need.Resource = typ + "/*"
	a.Resources = nil
	a.Needs = []aws.Permission{need}
	err := p.opts.Authorize(ctx, &a)
	return err != nil && !isServerFault(err)
}
