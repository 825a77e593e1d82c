package ssm

import (
	"context"
	"errors"
	"fmt"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ssm"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// view leaves the value of a SecureString sealed unless decrypt is true.
func (s *Service) view(p *parameter, v *version, decrypt *bool) (*api.Parameter, error) {
	out := &api.Parameter{
		ARN: new(s.arn(p)), Name: &p.Name, Type: &v.Type, Version: &v.Number, LastModifiedDate: &v.Modified,
		DataType: new("text"), Value: &v.Sealed,
	}
	if v.Type == api.ParameterTypeSecureString && !resource.Value(decrypt) {
		return out, nil
	}
	plain, err := s.host.Sealer.Open(v.Sealed, p.sealContext(v))
	out.Value = new(string(plain))
	return out, err
}

func (s *Service) get(now *records.Snapshot, call *aws.Call, name string, decrypt *bool) (*api.Parameter, error) {
	ref := parse(call, name)
	p := records.Find[parameter](now, resource.NameID(ref.path))
	if p == nil {
		return s.getPublic(name)
	}
	v, err := p.selected(ref.selector)
	if err != nil {
		return nil, err
	}
	out, err := s.view(p, v, decrypt)
	if ref.selector != "" {
		out.Selector = new(":" + ref.selector)
	}
	return out, err
}

// getAsNamed is get for API callers: it rejects a malformed name, and returns the name as the caller spelled it.
func (s *Service) getAsNamed(snap *records.Snapshot, call *aws.Call, name string,
	decrypt *bool) (*api.Parameter, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	found, err := s.get(snap, call, name, decrypt)
	if spelled, isARN := bareName(name); err == nil && !isARN {
		found.Name = &spelled
	}
	return found, err
}

// GetParameter answers one version of a parameter.
func (s *Service) GetParameter(ctx context.Context, call *aws.Call, in *api.GetParameterRequest) (*api.GetParameterResult, error) {
	snap, err := s.snapshot(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	found, err := s.getAsNamed(snap, call, *in.Name, in.WithDecryption)
	return &api.GetParameterResult{Parameter: found}, err
}

// Read implements ssmapi.Parameters. It accepts a path without its leading slash, which stored task definitions may
// contain.
func (s *Service) Read(ctx context.Context, account, name string) (arn, value string, err error) {
	snap, err := s.snapshot(ctx, account)
	if err != nil {
		return "", "", err
	}
	found, err := s.get(snap, &aws.Call{Account: account, Region: s.host.Region}, name, new(true))
	if err != nil {
		return "", "", err
	}
	return *found.ARN, *found.Value, nil
}

// GetParameters answers those of the parameters that exist, as they were at one moment.
func (s *Service) GetParameters(ctx context.Context, call *aws.Call, in *api.GetParametersRequest) (*api.GetParametersResult, error) {
	now, err := s.snapshot(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	out := &api.GetParametersResult{Parameters: []api.Parameter{}, InvalidParameters: []string{}}
	for _, name := range distinct(in.Names) {
		found, err := s.getAsNamed(now, call, name, in.WithDecryption)
		if _, absent := errors.AsType[*aws.Error](err); absent {
			out.InvalidParameters = append(out.InvalidParameters, name)
			continue
		}
		if err != nil {
			return nil, err
		}
		out.Parameters = append(out.Parameters, *found)
	}
	return out, nil
}

// GetParameterHistory lists the versions of a parameter, oldest first.
func (s *Service) GetParameterHistory(ctx context.Context, call *aws.Call,
	in *api.GetParameterHistoryRequest) (*api.GetParameterHistoryResult, error) {
	if err := checkName(*in.Name); err != nil {
		return nil, err
	}
	p, err := s.read(ctx, call, *in.Name)
	if err != nil {
		return nil, err
	}
	page, next, err := resource.Page(s.host.Sealer, pageRequest(call, api.OpGetParameterHistory, in.MaxResults, 50, in.NextToken, p.ID),
		p.History, func(v version) string { return fmt.Sprintf("%019d", v.Number) })
	out := &api.GetParameterHistoryResult{NextToken: next}
	for _, v := range page {
		shown, err := s.view(p, &v, in.WithDecryption)
		if err != nil {
			return nil, err
		}
		out.Parameters = append(out.Parameters, api.ParameterHistory{
			Name: &p.Name, Type: &v.Type, Tier: &v.Tier, Version: &v.Number, Value: shown.Value, DataType: shown.DataType, KeyId: v.key(),
			Description: resource.Optional(v.Description), AllowedPattern: resource.Optional(v.Pattern),
			Labels: append([]string{}, v.Labels...), LastModifiedDate: &v.Modified, LastModifiedUser: &v.By,
		})
	}
	return out, err
}
