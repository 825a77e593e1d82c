package iam

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/authz"
	"github.com/mulgadc/spinifex/foundation/aws/policy"
)

// lookupNeeded is the error of a decision that needs the tags or other condition keys of the resources.
type lookupNeeded struct{ tags, keys, stored bool }

func (*lookupNeeded) Error() string { return "iam: resource lookup required" }

// seen holds the results of the lookups for a call, by ARN.
type seen struct {
	tags, keys map[string]map[string]string
	stored     map[string]aws.Keys
}

// lookupsFor returns the lookups that a decision with these policies needs.
func (d *Directory) lookupsFor(a *aws.Authorization, policies *policy.Set) lookupNeeded {
	all := a.Observe != nil
	ofService := func(key string) bool {
		namespace, name, _ := strings.Cut(key, ":")
		return involves(a, namespace) && !strings.HasPrefix(name, "resourcetag/")
	}
	return lookupNeeded{
		tags:   a.Tags != nil && (all || policies.ByTags() || d.resourcePolicyTestsTags(a)),
		keys:   a.Describe != nil && (all || policies.By(a.DescribedKeys)),
		stored: a.StoredKeys != nil && (all || policies.Tests(ofService) || d.resourcePolicyTests(a, ofService)),
	}
}

// involves reports whether a call needs a permission in an IAM namespace.
func involves(a *aws.Authorization, namespace string) bool {
	return namespace == aws.Namespace(a.Operation.Service) || slices.ContainsFunc(a.Needs, func(p aws.Permission) bool {
		prefix, _, _ := strings.Cut(p.Action, ":")
		return prefix == namespace
	})
}

// anyResourcePolicy reports whether the policy of one of the call's resources matches.
func (d *Directory) anyResourcePolicy(a *aws.Authorization, match func(*policy.Policy) bool) bool {
	for _, on := range a.Policies {
		if on.Document == "" {
			continue
		}
		// The decision reports a policy that does not parse.
		if p, err := d.cache.Parse(on.Document, policy.Resource); err == nil && match(p) {
			return true
		}
	}
	return false
}

func (d *Directory) resourcePolicyTestsTags(a *aws.Authorization) bool {
	return d.anyResourcePolicy(a, func(p *policy.Policy) bool { return p.ByTags })
}

func (d *Directory) resourcePolicyTests(a *aws.Authorization, match func(key string) bool) bool {
	return d.anyResourcePolicy(a, func(p *policy.Policy) bool {
		alone := policy.Set{Identity: []policy.Source{{Policy: p}}}
		return alone.Tests(match)
	})
}

// addResourceTags adds the tags of a service's resource to a request, which may have some of them already.
func addResourceTags(r *policy.Request, service string, tags map[string]string) {
	for name, value := range tags {
		for _, key := range []string{"aws:ResourceTag/" + name, service + ":ResourceTag/" + name} {
			// Tags whose names differ only in case share a key.
			if have, _ := r.Context.Get(key); !slices.Contains(have, value) {
				r.Context.Set(key, append(slices.Clip(have), value)...)
			}
		}
	}
}

// weigh decides on the view as it is, after a look at the resources where a policy goes by what they are. A denial is a
// *denial.
func (d *Directory) weigh(ctx context.Context, a *aws.Authorization) error {
	err := d.authorize(a, nil)
	wanted, ok := errors.AsType[*lookupNeeded](err)
	if !ok {
		return err
	}
	arns := outside(a)
	known, err := &seen{}, error(nil)
	if wanted.tags {
		known.tags, err = a.Tags(ctx, arns)
	}
	if wanted.keys && err == nil {
		known.keys, err = a.Describe(ctx, arns)
	}
	if wanted.stored && err == nil {
		known.stored, err = a.StoredKeys(arns)
	}
	if err != nil {
		return aws.Unavailable(
			"The resources that a policy depends on are temporarily unavailable; try again.").WithCause(err)
	}
	return d.authorize(a, known)
}

// outside are the ARNs of single resources that a call is about and that are not IAM's.
func outside(a *aws.Authorization) []string {
	var out []string
	add := func(action, text string) {
		if arn, err := aws.ParseARN(text); err == nil && arn.Service != "iam" && !authz.IsPlaceholder(action, arn) {
			out = append(out, text)
		}
	}
	for _, arn := range a.Resources {
		add(cmp.Or(a.Action, a.Operation.IAMAction()), arn)
	}
	for _, p := range a.Needs {
		add(p.Action, p.Resource)
	}
	slices.Sort(out)
	return slices.Compact(out)
}
