package lambda

import (
	"cmp"
	"context"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	defaultRetries  = 2
	defaultEventAge = 6 * time.Hour
)

// Catalog returns the reader of functions. It works in gateways and in daemons.
func (s *Service) Catalog() lambdaapi.Catalog { return catalog{s} }

type catalog struct{ service *Service }

// Resolve implements lambdaapi.Catalog.
func (c catalog) Resolve(ctx context.Context, account, function, qualifier string) (*lambdaapi.Target, error) {
	name := lambdaapi.Name{Region: c.service.host.Region, Account: account, Function: function, Qualifier: qualifier}
	q, err := c.service.find(ctx, name)
	if err != nil {
		return nil, err
	}
	return q.target(), nil
}

// Open implements lambdaapi.Catalog. Only a daemon can decrypt variables that have a KMS key.
func (c catalog) Open(ctx context.Context, ref lambdaapi.VersionRef) (*lambdaapi.Version, map[string]string, error) {
	name := lambdaapi.Name{Account: ref.Account, Function: ref.Function, Qualifier: ref.Version}
	q, err := c.service.find(ctx, name)
	if isNotFound(err) || err == nil && q.config.Spec.Revision != ref.Revision {
		return nil, nil, lambdaapi.ErrStale
	}
	if err != nil {
		return nil, nil, err
	}
	variables, err := c.service.launchEnvironment(ctx, q.config)
	if err != nil {
		return nil, nil, err
	}
	return &q.config.Spec, variables, nil
}

// target draws the version that one invocation runs.
func (q qualified) target() *lambdaapi.Target {
	chosen := q.config
	if q.alias != nil && q.alias.Secondary != "" && rand.Float64() < q.alias.Weight {
		chosen = cmp.Or(q.version(q.alias.Secondary), chosen)
	}
	async := lambdaapi.AsyncConfig{
		MaxRetries:  defaultRetries,
		MaxEventAge: defaultEventAge,
		DeadLetter:  chosen.DeadLetter,
	}
	if stored := q.settings(cmp.Or(q.name.Qualifier, lambdaapi.Latest)).Async; stored != nil {
		async.OnSuccess = stored.OnSuccess
		async.OnFailure = stored.OnFailure
		if stored.MaxRetries != nil {
			async.MaxRetries = int(*stored.MaxRetries)
		}
		if stored.MaxAgeSeconds != nil {
			async.MaxEventAge = time.Duration(*stored.MaxAgeSeconds) * time.Second
		}
	}
	return &lambdaapi.Target{
		Version:   &chosen.Spec,
		Qualifier: q.name.Qualifier,
		Reserved:  q.function.Reserved,
		Async:     async,
	}
}

// Access is what the authorization of a call on a function's qualifier needs. It must not be modified.
type Access struct {
	// ARN has the qualifier, if the name had one.
	ARN string
	// Policy is the qualifier's. Its Account is always set.
	Policy aws.ResourcePolicy
	Tags   []resource.Tag
}

// Permission returns an action on the function, with its tags and the given keys as condition keys.
func (a Access) Permission(action string, keys map[string][]string) aws.Permission {
	conditions := make(map[string][]string, len(keys)+len(a.Tags))
	for key, values := range keys {
		conditions[key] = values
	}
	for _, tag := range a.Tags {
		key := strings.ToLower("aws:ResourceTag/" + tag.Key) // tags may differ in case only
		conditions[key] = append(conditions[key], tag.Value)
	}
	return aws.Permission{Action: action, Resource: a.ARN, Conditions: conditions}
}

func (q qualified) access() Access {
	stored := q.settings(q.name.Qualifier).Policy
	return Access{
		ARN:    q.name.ARN(),
		Policy: aws.ResourcePolicy{Account: q.name.Account, Document: stored.Document, PrincipalIDs: stored.PrincipalIDs},
		Tags:   q.function.Tags,
	}
}

// Authorize checks an action such as "lambda:InvokeFunction" against a qualifier's policy and the function's tags, and
// returns the version to run. It reads the store once and calls no daemon, which suits an aws.Guard. Only an
// authorized caller learns that the function does not exist.
func (s *Service) Authorize(
	ctx context.Context, name lambdaapi.Name, action string, may aws.Permit,
) (*lambdaapi.Target, error) {
	q, missing := s.find(ctx, name)
	if missing != nil && !isNotFound(missing) {
		return nil, missing
	}
	access := Access{ARN: name.ARN(), Policy: aws.ResourcePolicy{Account: name.Account}}
	if q.function != nil {
		access = q.access()
	}
	if err := may(ctx, access.Permission(action, nil), access.Policy); err != nil {
		return nil, err
	}
	if missing != nil {
		return nil, missing
	}
	return q.target(), nil
}
