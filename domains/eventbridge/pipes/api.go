package pipes

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/pipes"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const defaultPageSize = 100

// CreatePipe stores a pipe in the state CREATING.
func (s *Service) CreatePipe(
	ctx context.Context, call *aws.Call, in *api.CreatePipeRequest,
) (*api.CreatePipeResponse, error) {
	if !s.host.FormatEnabled(formats.Pipes) {
		return nil, invalid(formats.NotEnabled, "EventBridge Pipes")
	}
	tags, err := s.pipes().Tags.Add(nil, resource.TagList(in.Tags))
	if err != nil {
		return nil, err
	}
	p := &pipe{
		Head:        resource.NewHead(call, "", tags),
		Name:        *in.Name,
		Description: resource.Value(in.Description),
		Role:        *in.RoleArn,
		Source:      *in.Source,
		Enrichment:  resource.Value(in.Enrichment),
		Target:      *in.Target,
		KMSKey:      resource.Value(in.KmsKeyIdentifier),
		Desired:     cmp.Or(resource.Value(in.DesiredState), api.PipeStateRunning),
	}
	p.ID = resource.NewUUID()
	p.begin(api.PipeStateCreating)
	params := &parameters{
		Source:     resource.Value(in.SourceParameters),
		Enrichment: resource.Value(in.EnrichmentParameters),
		Target:     resource.Value(in.TargetParameters),
	}
	if err := s.configure(ctx, p, params, in.LogConfiguration); err != nil {
		return nil, err
	}
	if p.readsStream() {
		if err := s.resolveStart(ctx, p, *params.Source.DynamoDBStreamParameters.StartingPosition); err != nil {
			return nil, err
		}
	}
	_, err = records.Change(ctx, s.records, func(tx *records.Tx) (any, error) {
		snap := tx.Snapshot(p.Account)
		if records.FindBy[pipe](snap, byName.Is(p.Name)) != nil {
			return nil, conflict(p.Name, "already exists")
		}
		tx.Put(new(*p))
		return nil, snap.Fault()
	}, p.Account)
	if err != nil {
		return nil, resource.StoreError(api.Service, err)
	}
	return s.responseOf(p), nil
}

// configure validates a pipe, and stores its parameters and its logging in it.
func (s *Service) configure(
	ctx context.Context, p *pipe, params *parameters, logging *api.PipeLogConfigurationParameters,
) error {
	if err := s.validate(p, params); err != nil {
		return err
	}
	if err := s.checkRole(ctx, p); err != nil {
		return err
	}
	if err := s.seal(ctx, p, params); err != nil {
		return err
	}
	return s.setLogging(ctx, p, logging)
}

// responseOf returns the members that the responses of all changes have.
func (s *Service) responseOf(p *pipe) *api.CreatePipeResponse {
	return &api.CreatePipeResponse{
		Arn:              new(s.arnOf(p)),
		Name:             new(p.Name),
		CurrentState:     new(p.Status.State),
		DesiredState:     new(p.Desired),
		CreationTime:     new(p.Created),
		LastModifiedTime: new(p.Modified),
	}
}

func (st status) reason() *string {
	if st.Problem == "" {
		return new("USER_INITIATED")
	}
	return new(fmt.Sprintf("%.512s", "The pipe "+st.Problem+": "+st.Cause))
}

// DescribePipe returns a pipe's settings and state.
func (s *Service) DescribePipe(
	ctx context.Context, call *aws.Call, in *api.DescribePipeRequest,
) (*api.DescribePipeResponse, error) {
	p, err := s.pipes().Get(ctx, call, *in.Name)
	if err != nil {
		return nil, err
	}
	params, err := s.openForCall(ctx, call, p)
	if err != nil {
		return nil, err
	}
	return &api.DescribePipeResponse{
		Arn:                  new(s.arnOf(p)),
		Name:                 new(p.Name),
		Description:          resource.Optional(p.Description),
		CurrentState:         new(p.Status.State),
		DesiredState:         new(p.Desired),
		StateReason:          p.Status.reason(),
		CreationTime:         new(p.Created),
		LastModifiedTime:     new(p.Modified),
		RoleArn:              new(p.Role),
		Source:               new(p.Source),
		SourceParameters:     &params.Source,
		Enrichment:           resource.Optional(p.Enrichment),
		EnrichmentParameters: &params.Enrichment,
		Target:               new(p.Target),
		TargetParameters:     &params.Target,
		KmsKeyIdentifier:     resource.Optional(p.KMSKey),
		LogConfiguration:     p.Logging,
		Tags:                 resource.TagMap(p.Tags),
	}, nil
}

// ListPipes lists pipes by name.
func (s *Service) ListPipes(
	ctx context.Context, call *aws.Call, in *api.ListPipesRequest,
) (*api.ListPipesResponse, error) {
	snap, err := s.records.Read(ctx, call.Account)
	if err == nil {
		err = snap.Fault()
	}
	if err != nil {
		return nil, resource.StoreError(api.Service, err)
	}
	var matching []*pipe
	for p := range records.Each[pipe](snap) {
		if p.matches(in) {
			matching = append(matching, p)
		}
	}
	request := resource.PageRequest{
		Call:      call,
		Operation: api.OpListPipes,
		Filters:   []*string{in.NamePrefix, in.SourcePrefix, in.TargetPrefix, in.CurrentState, in.DesiredState},
		Token:     in.NextToken,
		Size:      int(cmp.Or(resource.Value(in.Limit), defaultPageSize)),
		Code:      api.CodeValidationException,
	}
	page, next, err := resource.Page(s.host.Sealer, request, matching, func(p *pipe) string { return p.Name })
	out := &api.ListPipesResponse{Pipes: []api.Pipe{}, NextToken: next}
	for _, p := range page {
		out.Pipes = append(out.Pipes, api.Pipe{
			Arn:              new(s.arnOf(p)),
			Name:             new(p.Name),
			CurrentState:     new(p.Status.State),
			DesiredState:     new(p.Desired),
			StateReason:      p.Status.reason(),
			CreationTime:     new(p.Created),
			LastModifiedTime: new(p.Modified),
			Source:           new(p.Source),
			Enrichment:       resource.Optional(p.Enrichment),
			Target:           new(p.Target),
		})
	}
	return out, err
}

func (p *pipe) matches(in *api.ListPipesRequest) bool {
	return strings.HasPrefix(p.Name, resource.Value(in.NamePrefix)) &&
		strings.HasPrefix(p.Source, resource.Value(in.SourcePrefix)) &&
		strings.HasPrefix(p.Target, resource.Value(in.TargetPrefix)) &&
		(in.CurrentState == nil || *in.CurrentState == p.Status.State) &&
		(in.DesiredState == nil || *in.DesiredState == p.Desired)
}

// StartPipe starts a pipe that is stopped or has failed.
func (s *Service) StartPipe(
	ctx context.Context, call *aws.Call, in *api.StartPipeRequest,
) (*api.StartPipeResponse, error) {
	out, err := s.setDesired(ctx, call, *in.Name, api.PipeStateRunning, api.PipeStateStarting)
	return (*api.StartPipeResponse)(out), err
}

// StopPipe stops polling. Running executions finish.
func (s *Service) StopPipe(
	ctx context.Context, call *aws.Call, in *api.StopPipeRequest,
) (*api.StopPipeResponse, error) {
	out, err := s.setDesired(ctx, call, *in.Name, api.PipeStateStopped, api.PipeStateStopping)
	return (*api.StopPipeResponse)(out), err
}

func (s *Service) setDesired(
	ctx context.Context, call *aws.Call, name, desired, transition string,
) (*api.CreatePipeResponse, error) {
	p, err := s.pipes().Edit(ctx, call, name, func(_ *records.Tx, p *pipe) error {
		if p.Desired != desired || p.failed() {
			p.Desired = desired
			p.begin(transition)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return s.responseOf(p), nil
}

// DeletePipe deletes a pipe. Running executions finish.
func (s *Service) DeletePipe(
	ctx context.Context, call *aws.Call, in *api.DeletePipeRequest,
) (*api.DeletePipeResponse, error) {
	p, err := records.Change(ctx, s.records, func(tx *records.Tx) (*pipe, error) {
		p, err := s.pipes().Find(tx.Snapshot(call.Account), *in.Name)
		if err == nil {
			tx.Delete(p)
		}
		return p, err
	}, call.Account)
	if err != nil {
		return nil, resource.StoreError(api.Service, err)
	}
	out := (*api.DeletePipeResponse)(s.responseOf(p))
	out.CurrentState = new(api.PipeStateDeleting)
	out.DesiredState = new(api.RequestedPipeStateDescribeResponseDeleted)
	return out, nil
}

// TagResource adds tags to a pipe.
func (s *Service) TagResource(
	ctx context.Context, call *aws.Call, in *api.TagResourceRequest,
) (*api.TagResourceResponse, error) {
	return &api.TagResourceResponse{}, s.pipes().ChangeTags(ctx, call, *in.ResourceArn, resource.TagList(in.Tags), nil)
}

// UntagResource removes tags from a pipe.
func (s *Service) UntagResource(
	ctx context.Context, call *aws.Call, in *api.UntagResourceRequest,
) (*api.UntagResourceResponse, error) {
	return &api.UntagResourceResponse{}, s.pipes().ChangeTags(ctx, call, *in.ResourceArn, nil, in.TagKeys)
}

// ListTagsForResource returns the tags of a pipe.
func (s *Service) ListTagsForResource(
	ctx context.Context, call *aws.Call, in *api.ListTagsForResourceRequest,
) (*api.ListTagsForResourceResponse, error) {
	tags, err := s.pipes().ListTags(ctx, call, *in.ResourceArn)
	return &api.ListTagsForResourceResponse{Tags: resource.TagMap(tags)}, err
}
