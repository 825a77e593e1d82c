package awsingress

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/authz"
	"github.com/mulgadc/spinifex/foundation/messaging"
)

// resolver describes the resources of a service whose operations have Refs.
type resolver struct {
	// op is what a gateway sends to a daemon. An Invoker has the service's own operation.
	op       aws.Operation
	fallback aws.ResolveFallback
}

// addResolver notes what an operation says about its service's resolver.
func (all *services) addResolver(op aws.Operation) {
	if op.Refs == nil {
		return
	}
	r := all.resolvers[op.Service]
	if r == nil {
		unserved := func(context.Context, *aws.Call, *aws.ResolveInput) (*aws.Facts, error) {
			return nil, fmt.Errorf("ingress: %s has Refs, but its Domain has no resource types", op.Service)
		}
		r = &resolver{op: aws.NewResolveOperation(op.Service, unserved)}
		all.resolvers[op.Service] = r
	}
	// The resolver of a service with Bulk operations is one too, which saves each call a copy of its query.
	r.op.Bulk = r.op.Bulk || op.Bulk
	if op.ResolveFallback != nil {
		r.fallback = op.ResolveFallback
	}
}

// facts asks the service that owns a resource about it.
func (p *Pipeline) facts(
	ctx context.Context, call *aws.Call, service string, query *aws.ResolveInput,
) (*aws.Facts, error) {
	r := p.services.resolvers[service]
	if r == nil {
		return nil, fmt.Errorf("ingress: a plan of %s has Refs, so one of its operations must set Refs too", service)
	}
	op, inProcess := p.services.bySigning[service][0].ops[aws.OpResolveResource]
	if inProcess {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, call.Deadline)
		defer cancel()
	} else {
		op = r.op // the daemons' client enforces Call.Deadline
	}
	out, err := p.ask(ctx, call, op, query)
	if errors.Is(err, messaging.ErrNoResponder) && r.fallback != nil {
		return r.fallback(call, query, p.lookup(ctx, call))
	}
	if err != nil {
		return nil, err
	}
	facts, ok := out.(*aws.Facts)
	if !ok {
		return nil, fmt.Errorf("ingress: %s of %s returned %T", op.Name, service, out)
	}
	return facts, nil
}

// authorizeRefs resolves and authorizes each resource that the input names, and pins the input to it. It returns the
// error for the first missing resource separately, because the caller may learn it only once all is authorized.
func (p *Pipeline) authorizeRefs(
	ctx context.Context, x *exchange, common *aws.Authorization, refs []aws.Ref,
) (missing, err error) {
	var facts *aws.Facts
	for i, ref := range refs {
		action := cmp.Or(ref.Action, common.Action, x.op.IAMAction())
		if i == 0 || !sameQuery(refs[i-1], ref) {
			query := &aws.ResolveInput{Type: ref.Type, Name: ref.Name, Action: action, Conditions: ref.Conditions}
			if facts, err = p.facts(ctx, x.call, x.op.Service, query); err != nil {
				return nil, err
			}
			x.resolved = append(x.resolved, facts.ARN)
		}
		if ref.Pin != nil {
			*ref.Pin = new(facts.ARN)
		}
		stated := map[string][]string{}
		if common.ResourceKeys != nil {
			maps.Copy(stated, common.ResourceKeys(facts.ARN))
		}
		if ref.LazyKeys != nil && x.call.IsService() { // IAM reads no stored keys for a service principal
			maps.Copy(stated, ref.LazyKeys(facts))
		}
		maps.Copy(stated, ref.Conditions)
		a := withFacts(common, facts, stated)
		a.Action = action
		a.Resources = []string{facts.ARN}
		a.StoredKeys = lazyKeyReader(ref.LazyKeys, facts)
		if err := p.opts.Authorize(ctx, a); err != nil {
			return nil, err
		}
		if facts.Missing != nil && !ref.Optional && missing == nil {
			missing = facts.Missing
		}
	}
	return missing, nil
}

// sameQuery reports whether two Refs have the same facts, as the items of a transaction on one table do.
func sameQuery(a, b aws.Ref) bool {
	return a.Type == b.Type && a.Name == b.Name && a.Action == b.Action && len(a.Conditions)+len(b.Conditions) == 0
}

// lazyKeyReader returns the Authorization.StoredKeys for a Ref's LazyKeys.
func lazyKeyReader(derive func(*aws.Facts) aws.Keys, facts *aws.Facts) func([]string) (map[string]aws.Keys, error) {
	if derive == nil {
		return nil
	}
	return func([]string) (map[string]aws.Keys, error) {
		return map[string]aws.Keys{facts.ARN: derive(facts)}, nil
	}
}

// authorizeARNs decides a. Each ARN in it whose service has a resolver is decided on its own, with its facts.
func (p *Pipeline) authorizeARNs(ctx context.Context, a *aws.Authorization) error {
	if len(a.Needs) == 0 && len(a.Resources) == 1 && a.Resources[0] == "*" { // nothing to resolve
		return p.opts.Authorize(ctx, a)
	}
	if len(a.Resources)+len(a.Needs)+len(a.Passes) == 0 { // the plan has only Refs
		return nil
	}
	rest := *a
	rest.Resources = nil
	rest.Needs = nil
	var resolved []*aws.Authorization
	for _, arn := range a.Resources {
		action := cmp.Or(a.Action, a.Operation.IAMAction())
		one, err := p.resolveARN(ctx, a, aws.Permission{Action: action, Resource: arn})
		switch {
		case err != nil:
			return err
		case one == nil:
			rest.Resources = append(rest.Resources, arn)
		default:
			one.Resources = []string{arn}
			resolved = append(resolved, one)
		}
	}
	for _, need := range a.Needs {
		one, err := p.resolveARN(ctx, a, need)
		switch {
		case err != nil:
			return err
		case one == nil:
			rest.Needs = append(rest.Needs, need)
		default:
			one.Needs = []aws.Permission{need}
			resolved = append(resolved, one)
		}
	}
	if len(rest.Resources)+len(rest.Needs)+len(rest.Passes) > 0 {
		if err := p.opts.Authorize(ctx, &rest); err != nil {
			return err
		}
	}
	for _, one := range resolved {
		if err := p.opts.Authorize(ctx, one); err != nil {
			return err
		}
	}
	return nil
}

// resolveARN returns a with the facts about one resource, or nil if no service has any.
func (p *Pipeline) resolveARN(
	ctx context.Context, a *aws.Authorization, need aws.Permission,
) (*aws.Authorization, error) {
	if _, known := a.Policies[need.Resource]; known || need.Resource == aws.AnyResource {
		return nil, nil
	}
	arn, err := aws.ParseARN(need.Resource)
	if err != nil || p.services.resolvers[aws.SigningName(arn.Service)] == nil ||
		authz.IsPlaceholder(need.Action, arn) {
		return nil, nil
	}
	stated := map[string][]string{}
	if a.ResourceKeys != nil {
		maps.Copy(stated, a.ResourceKeys(need.Resource))
	}
	maps.Copy(stated, need.Conditions)
	query := &aws.ResolveInput{Name: need.Resource, Action: need.Action, Conditions: stated}
	facts, err := p.facts(ctx, a.Call, aws.SigningName(arn.Service), query)
	if err != nil || facts.Missing != nil {
		return nil, err
	}
	return withFacts(a, facts, stated), nil
}

// withFacts returns a copy of common that has the facts about one resource, and nothing to decide yet.
func withFacts(common *aws.Authorization, facts *aws.Facts, stated map[string][]string) *aws.Authorization {
	keys := map[string][]string{}
	maps.Copy(keys, stated)
	maps.Copy(keys, facts.Conditions)
	// A Ref may list a key without a value to ask the resolver for the stored one. If there is none, it is absent.
	maps.DeleteFunc(keys, func(_ string, values []string) bool { return len(values) == 0 })
	arn, _ := aws.ParseARN(facts.ARN) // a resource that has tags has a valid ARN
	for name, value := range facts.Tags {
		for _, prefix := range []string{"aws", arn.Service} {
			key := strings.ToLower(prefix + ":ResourceTag/" + name) // tags may differ in case only
			keys[key] = append(keys[key], value)
		}
	}
	a := *common
	a.Resources = nil
	a.Needs = nil
	a.Passes = nil
	a.Tags = nil
	a.Describe = nil
	a.StoredKeys = nil
	a.ResourceKeys = func(string) map[string][]string { return keys }
	a.Policies = nil
	if !facts.Policy.IsZero() {
		a.Policies = map[string]aws.ResourcePolicy{facts.ARN: facts.Policy}
	}
	return &a
}
