package awsingress

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/resourcegroupstaggingapi"
)

// tagsPage is how many resources a call of GetResources can name.
const tagsPage = 100

// tagsOf returns a function that asks the Tagging API, which knows the resources of all services, for tags of
// resources of the caller's account; nil where it is not served.
func (p *Pipeline) tagsOf(call *aws.Call) func(context.Context, []string) (map[string]map[string]string, error) {
	ops := p.services.byModel["resourcegroupstaggingapi"].ops
	if _, ok := ops[api.OpGetResources]; !ok {
		return nil
	}
	return func(ctx context.Context, arns []string) (map[string]map[string]string, error) {
		ctx, cancel := context.WithDeadline(ctx, call.Deadline)
		defer cancel()
		tags := map[string]map[string]string{}
		var sources []string
		for _, arn := range arns {
			sources = append(sources, tagSource(arn))
		}
		for some := range slices.Chunk(sources, tagsPage) {
			answer, err := p.ask(ctx, call, ops[api.OpGetResources], &api.GetResourcesInput{ResourceARNList: some})
			if err != nil {
				return nil, err
			}
			out, ok := answer.(*api.GetResourcesOutput)
			if !ok {
				return nil, errors.New("ingress: GetResources returned an unexpected type")
			}
			for _, r := range out.ResourceTagMappingList {
				one := map[string]string{}
				for _, t := range r.Tags {
					one[*t.Key] = *t.Value
				}
				tags[*r.ResourceARN] = one
			}
		}
		for i, arn := range arns {
			if found, ok := tags[sources[i]]; ok {
				tags[arn] = found
			}
		}
		return tags, nil
	}
}

// tagsOfOwners is tagsOf for resources with policies, which may belong to other accounts. An object has the tags of
// its bucket.
func (p *Pipeline) tagsOfOwners(
	call *aws.Call, policies map[string]aws.ResourcePolicy,
) func(context.Context, []string) (map[string]map[string]string, error) {
	own := p.tagsOf(call)
	if own == nil {
		return nil
	}
	return func(ctx context.Context, arns []string) (map[string]map[string]string, error) {
		hasOwner := func(arn string) bool { return policies[arn].Account != "" }
		tags, err := own(ctx, slices.DeleteFunc(slices.Clone(arns), hasOwner))
		if err != nil {
			return nil, err
		}
		for _, arn := range arns {
			if !hasOwner(arn) {
				continue
			}
			tagged := arn
			if strings.HasPrefix(arn, "arn:aws:s3:::") {
				tagged, _, _ = strings.Cut(arn, "/")
			}
			owner := *call
			owner.Account = policies[arn].Account
			found, err := p.tagsOf(&owner)(ctx, []string{tagged})
			if err != nil {
				return nil, err
			}
			tags[arn] = found[tagged]
		}
		return tags, nil
	}
}

// tagSource returns the resource whose tags apply to an ARN. A log stream has its group's, whichever service writes.
func tagSource(arn string) string {
	if !strings.HasPrefix(arn, "arn:aws:logs:") {
		return arn
	}
	prefix, names, isGroup := strings.Cut(arn, ":log-group:")
	group, _, _ := strings.Cut(names, ":")
	if !isGroup {
		return arn
	}
	return prefix + ":log-group:" + group
}

// ask makes a call of the gateway's own for somebody.
func (p *Pipeline) ask(ctx context.Context, call *aws.Call, op aws.Operation, in any) (any, error) {
	own := *call
	own.RequestID = newRequestID() // a daemon takes each once, and the call itself is to come
	return p.opts.Dispatcher.Call(ctx, &own, op, in)
}

// describerOf returns the function that reads condition keys from a service's resources, and the keys that it can
// return. Both are nil if the service has none.
func (p *Pipeline) describerOf(
	call *aws.Call, s *service,
) (describe func(context.Context, []string) (map[string]map[string]string, error), keys []string) {
	if len(s.describedKeys) == 0 {
		return nil, nil
	}
	return func(ctx context.Context, arns []string) (map[string]map[string]string, error) {
		ctx, cancel := context.WithDeadline(ctx, call.Deadline)
		defer cancel()
		ids := map[string][]string{} // by type
		for _, text := range arns {
			if arn, err := aws.ParseARN(text); err == nil && arn.Service == s.name {
				typ, id, _ := strings.Cut(arn.Resource, "/")
				ids[typ] = append(ids[typ], id)
			}
		}
		found := map[string]map[string]string{}
		for typ, some := range ids {
			op, ok := s.describers[typ]
			if !ok {
				continue
			}
			for page := range slices.Chunk(some, tagsPage) {
				in := op.NewInput()
				op.Describe.Select(in, page)
				out, err := p.ask(ctx, call, op, in)
				if err != nil {
					return nil, err
				}
				maps.Copy(found, op.Describe.Extract(call, out))
			}
		}
		return found, nil
	}, s.describedKeys
}
