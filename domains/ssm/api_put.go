package ssm

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ssm"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/bounds"
	"github.com/mulgadc/spinifex/foundation/lazyregexp"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	maxLevels        = 15
	maxARN           = 1011
	maxStandardBytes = 4096
	maxAdvancedBytes = 8192
)

var (
	namePattern     = lazyregexp.New(`^([\w.-]+|(/[\w.-]+)+)$`)
	reservedPattern = lazyregexp.New(`(?i)^/?(aws|ssm)`)
	imageIDPattern  = lazyregexp.New(`^ami-[0-9a-f]{8,17}$`)
)

func hasPolicies(in *api.PutParameterRequest) bool {
	return strings.Trim(resource.Value(in.Policies), "[]{} ") != ""
}

func checkPut(call *aws.Call, name string, in *api.PutParameterRequest) error {
	switch {
	case !namePattern.MatchString(name) || reservedPattern.MatchString(name):
		return invalid(`Parameter name: can't be prefixed with "aws" or "ssm" (case-insensitive). If formed as a path, it must ` +
			`start with a slash; each sub-path can be formed as a mix of letters, numbers and the following 3 symbols .-_`)
	case len(parse(call, name).arn()) > maxARN:
		return invalid("A parameter ARN can have at most %d characters.", maxARN)
	case strings.Count(name, "/") > maxLevels:
		return aws.Errorf(api.CodeHierarchyLevelLimitExceededException, "A hierarchy can have a maximum of %d levels.", maxLevels)
	case *in.Value == "":
		return invalid("The value of a parameter must not be empty.")
	case resource.Value(in.Overwrite) && len(in.Tags) > 0:
		return invalid("Invalid request: tags and overwrite can't be used together. To update tags for an existing parameter, " +
			"please use AddTagsToResource or RemoveTagsFromResource.")
	case hasPolicies(in):
		return aws.Errorf(api.CodeInvalidPolicyTypeException, "This cloud does not support parameter policies: omit Policies.")
	}
	return nil
}

// nextVersion is the version after last, without its value. What the request omits stays as it was.
func nextVersion(last version, in *api.PutParameterRequest) (version, error) {
	v := version{
		Number: last.Number + 1, Type: *cmp.Or(in.Type, &last.Type), Tier: *cmp.Or(in.Tier, &last.Tier),
		Description: *cmp.Or(in.Description, &last.Description), Pattern: *cmp.Or(in.AllowedPattern, &last.Pattern),
	}
	if v.Tier == api.ParameterTierIntelligentTiering {
		if v.Tier = last.Tier; len(*in.Value) > maxStandardBytes {
			v.Tier = api.ParameterTierAdvanced
		}
	}
	var allowed *regexp.Regexp
	var err error
	if v.Pattern != "" {
		allowed, err = bounds.Regexp(`^(?:` + v.Pattern + `)$`)
	}
	switch {
	case v.Type == "":
		return v, invalid("A parameter type is required when you create a parameter.")
	case v.Tier == api.ParameterTierStandard && last.Tier == api.ParameterTierAdvanced:
		return v, invalid("You can't downgrade a parameter from the advanced-parameter tier to the standard-parameter tier.")
	case len(*in.Value) > maxAdvancedBytes, len(*in.Value) > maxStandardBytes && v.Tier == api.ParameterTierStandard:
		return v, invalid("Standard tier parameters support a maximum parameter value of %d bytes, advanced ones of %d.",
			maxStandardBytes, maxAdvancedBytes)
	case err != nil:
		return v, aws.Errorf(api.CodeInvalidAllowedPatternException, "AllowedPattern must be in RE2 syntax: %v", err)
	case v.Pattern != "" && !allowed.MatchString(*in.Value):
		return v, aws.Errorf(api.CodeParameterPatternMismatchException,
			"Parameter value, cannot be validated against allowedPattern: %s", v.Pattern)
	}
	return v, nil
}

// PutParameter makes a parameter, or a new version of it.
func (s *Service) PutParameter(ctx context.Context, call *aws.Call, in *api.PutParameterRequest) (*api.PutParameterResult, error) {
	name := strings.TrimSpace(*in.Name)
	tags, err := tagRules().Add(nil, resource.TagsFrom(in.Tags))
	if err != nil { // TooManyTagsError is not among this operation's
		return nil, invalid("%s", err.(*aws.Error).Message)
	}
	if err := checkPut(call, name, in); err != nil {
		return nil, err
	}
	dataType, err := s.checkDataType(ctx, call, name, in)
	if err != nil {
		return nil, err
	}
	value, err := s.encrypt(ctx, call, name, in)
	if err != nil {
		return nil, err
	}
	id := parse(call, name).id()
	out, err := records.Change(ctx, s.records, func(tx *records.Tx) (*api.PutParameterResult, error) {
		p := records.Find[parameter](tx.Snapshot(call.Account), id)
		last := version{Tier: api.ParameterTierStandard}
		switch {
		case tx.Snapshot(call.Account).Size() > maxAccountBytes:
			return nil, errAccountFull()
		case p == nil:
			p = &parameter{Head: resource.Head{Account: call.Account, ID: id, Created: time.Now().UTC(), Tags: tags}, Name: name}
			p.Tags = resource.ApplyStackTags(ctx, tags)
		case resource.Value(in.Overwrite):
			last = *p.latest()
			p = new(*p) // only History changes, so the stored history need not be decoded again
		default:
			return nil, alreadyExists()
		}
		v, err := nextVersion(last, in)
		if err != nil {
			return nil, err
		}
		v.Modified, v.By = time.Now().UTC(), call.Principal
		v.DataType = dataType
		if err := s.store(p, &v, value); err != nil {
			return nil, err
		}
		p.History = append(slices.Clip(p.History), v)
		if err := p.prune(); err != nil {
			return nil, err
		}
		tx.Put(p)
		return &api.PutParameterResult{Tier: &v.Tier, Version: &v.Number}, nil
	}, call.Account)
	return out, resource.StoreError(signingName, err)
}

// DeleteParameter deletes a parameter with its history.
func (s *Service) DeleteParameter(ctx context.Context, call *aws.Call, in *api.DeleteParameterRequest) (*api.DeleteParameterResult, error) {
	if err := s.checkName(*in.Name); err != nil {
		return nil, err
	}
	out, err := s.DeleteParameters(ctx, call, &api.DeleteParametersRequest{Names: []string{*in.Name}})
	if err == nil && len(out.InvalidParameters) > 0 {
		err = notFound(*in.Name)
	}
	return &api.DeleteParameterResult{}, err
}

// DeleteParameters deletes those of the parameters that exist.
func (s *Service) DeleteParameters(ctx context.Context, call *aws.Call, in *api.DeleteParametersRequest) (*api.DeleteParametersResult, error) {
	out, err := records.Change(ctx, s.records, func(tx *records.Tx) (*api.DeleteParametersResult, error) {
		out := &api.DeleteParametersResult{DeletedParameters: []string{}, InvalidParameters: []string{}}
		for _, name := range distinct(in.Names) {
			p := records.Find[parameter](tx.Snapshot(call.Account), parse(call, name).id())
			if p != nil && s.checkName(name) == nil {
				tx.Delete(p)
				out.DeletedParameters = append(out.DeletedParameters, name)
			} else {
				out.InvalidParameters = append(out.InvalidParameters, name)
			}
		}
		return out, nil
	}, call.Account)
	return out, resource.StoreError(signingName, err)
}

func distinct(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

func alreadyExists() error {
	return aws.Errorf(api.CodeParameterAlreadyExists,
		"The parameter already exists. To overwrite this value, set the overwrite option in the request to true.")
}

func errAccountFull() error {
	return aws.Errorf(api.CodeParameterLimitExceeded, "An account's parameters can total at most %d MiB.",
		maxAccountBytes>>20)
}
