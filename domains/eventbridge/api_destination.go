package eventbridge

import (
	"context"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/eventbridge/targets"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/events"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// maxInvocationRate is also the default.
const maxInvocationRate = 300

func (s *Service) destinationOperations() []aws.Operation {
	create := operation(api.OpCreateApiDestination, writes, s.CreateApiDestination)
	create.Refs = destinationRefs
	update := operation(api.OpUpdateApiDestination, writes, s.UpdateApiDestination)
	update.Refs = destinationRefs
	update.Prepare = pinConnection
	describe := onNamed(kindDestination, operation(api.OpDescribeApiDestination, reads, s.DescribeApiDestination))
	return []aws.Operation{
		create.WithQuota(s.destinations().Use()),
		update,
		aws.WithPlan(describe, planDestinationRead),
		onNamed(kindDestination, operation(api.OpDeleteApiDestination, writes, s.DeleteApiDestination)),
		operation(api.OpListApiDestinations, reads, s.ListApiDestinations),
	}
}

// destinationRefs also authorizes the call on the connection, because the destination receives its credentials.
func destinationRefs(_ *aws.Call, in any) []aws.Ref {
	refs := []aws.Ref{{Type: kindDestination, Name: resource.Member(in, "Name"), Optional: true}}
	if arn := resource.Member(in, "ConnectionArn"); arn != "" {
		refs = append(refs, aws.Ref{Type: kindConnection, Name: arn})
	}
	return refs
}

// planDestinationRead also authorizes DescribeApiDestination on the connection, which may have been deleted.
func planDestinationRead(p *aws.Plan, in *api.DescribeApiDestinationRequest) error {
	out, err := p.Lookup(signingName, api.OpDescribeApiDestination, in)
	if err != nil {
		return err
	}
	arn := *out.(*api.DescribeApiDestinationResponse).ConnectionArn
	p.Refs = append(p.Refs, aws.Ref{Type: kindConnection, Name: arn, Optional: true})
	return nil
}

// pinConnection adds the current connection to an update that changes how its credentials are used. The call is then
// authorized on that connection, and the handler stores that one even if another update comes between.
func pinConnection(_ *aws.Call, input any, lookup aws.Lookup) (aws.Implied, error) {
	in := input.(*api.UpdateApiDestinationRequest)
	if in.ConnectionArn != nil || in.InvocationEndpoint == nil && in.HttpMethod == nil {
		return aws.Implied{}, nil
	}
	out, err := lookup(signingName, api.OpDescribeApiDestination, &api.DescribeApiDestinationRequest{Name: in.Name})
	if err == nil {
		in.ConnectionArn = out.(*api.DescribeApiDestinationResponse).ConnectionArn
	}
	return aws.Implied{}, err
}

// CreateApiDestination creates an HTTPS endpoint that rules can have as a target.
func (s *Service) CreateApiDestination(
	ctx context.Context, call *aws.Call, in *api.CreateApiDestinationRequest,
) (*api.CreateApiDestinationResponse, error) {
	var out *api.UpdateApiDestinationResponse
	err := s.change(ctx, call.Account, func(tx *records.Tx) (err error) {
		snap := tx.Snapshot(call.Account)
		d := &destination{named: newNamed(call, kindDestination, *in.Name, nil), RatePerSecond: maxInvocationRate}
		if err := s.checkNew(snap, kindDestination, &d.named); err != nil {
			return err
		}
		if out, err = s.configureDestination(snap, d, (*api.UpdateApiDestinationRequest)(in)); err != nil {
			return err
		}
		tx.Put(d)
		return nil
	})
	return (*api.CreateApiDestinationResponse)(out), err
}

// UpdateApiDestination changes the given settings of an API destination.
func (s *Service) UpdateApiDestination(
	ctx context.Context, call *aws.Call, in *api.UpdateApiDestinationRequest,
) (out *api.UpdateApiDestinationResponse, err error) {
	_, err = s.destinations().Edit(ctx, call, *in.Name, func(tx *records.Tx, d *destination) (err error) {
		d.Modified = time.Now().UTC()
		out, err = s.configureDestination(tx.Snapshot(d.Account), d, in)
		return err
	})
	return out, err
}

func (s *Service) configureDestination(
	snap *records.Snapshot, d *destination, in *api.UpdateApiDestinationRequest,
) (_ *api.UpdateApiDestinationResponse, err error) {
	assign(&d.Description, in.Description)
	assign(&d.Method, in.HttpMethod)
	assign(&d.RatePerSecond, in.InvocationRateLimitPerSecond)
	if d.RatePerSecond < 1 || d.RatePerSecond > maxInvocationRate {
		return nil, invalid("InvocationRateLimitPerSecond must be between 1 and %d.", maxInvocationRate)
	}
	if in.ConnectionArn != nil {
		if _, err := s.connections().FindARN(snap, *in.ConnectionArn); err != nil {
			return nil, err
		}
		d.ConnectionARN = *in.ConnectionArn
	}
	if in.InvocationEndpoint != nil {
		if !targets.ValidEndpoint(*in.InvocationEndpoint) {
			return nil, invalid("Parameter InvocationEndpoint is not valid. Reason: it must be an HTTPS URL " +
				"without a user, a password or a wildcard in its host.")
		}
		if d.SealedURL, err = s.host.Sealer.Seal([]byte(*in.InvocationEndpoint), d.sealContext()); err != nil {
			return nil, err
		}
	}
	return &api.UpdateApiDestinationResponse{
		ApiDestinationArn:   &d.ARN,
		ApiDestinationState: s.destinationState(snap, d),
		CreationTime:        &d.Created,
		LastModifiedTime:    &d.Modified,
	}, nil
}

func (s *Service) destinationState(snap *records.Snapshot, d *destination) *string {
	if c, err := s.connections().Find(snap, d.ConnectionARN); err == nil && c.usable() {
		return new(api.ApiDestinationStateActive)
	}
	return new(api.ApiDestinationStateInactive)
}

// DeleteApiDestination deletes an API destination. Deliveries to it fail from then on.
func (s *Service) DeleteApiDestination(
	ctx context.Context, call *aws.Call, in *api.DeleteApiDestinationRequest,
) (*api.DeleteApiDestinationResponse, error) {
	return &api.DeleteApiDestinationResponse{}, s.change(ctx, call.Account, func(tx *records.Tx) error {
		d, err := s.destinations().Find(tx.Snapshot(call.Account), *in.Name)
		if err == nil {
			tx.Delete(d)
		}
		return err
	})
}

// DescribeApiDestination returns an API destination.
func (s *Service) DescribeApiDestination(
	ctx context.Context, call *aws.Call, in *api.DescribeApiDestinationRequest,
) (*api.DescribeApiDestinationResponse, error) {
	snap, err := s.read(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	d, err := s.destinations().Find(snap, *in.Name)
	if err != nil {
		return nil, err
	}
	address, err := s.openURL(d)
	return &api.DescribeApiDestinationResponse{
		ApiDestinationArn:            &d.ARN,
		ApiDestinationState:          s.destinationState(snap, d),
		ConnectionArn:                &d.ConnectionARN,
		CreationTime:                 &d.Created,
		Description:                  resource.Optional(d.Description),
		HttpMethod:                   &d.Method,
		InvocationEndpoint:           &address,
		InvocationRateLimitPerSecond: &d.RatePerSecond,
		LastModifiedTime:             &d.Modified,
		Name:                         &d.Name,
	}, err
}

// ListApiDestinations lists the account's API destinations.
func (s *Service) ListApiDestinations(
	ctx context.Context, call *aws.Call, in *api.ListApiDestinationsRequest,
) (*api.ListApiDestinationsResponse, error) {
	snap, err := s.read(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	prefix := resource.Value(in.NamePrefix)
	connectionARN := resource.Value(in.ConnectionArn)
	var list []*destination
	for d := range records.Each[destination](snap) {
		if strings.HasPrefix(d.Name, prefix) && (connectionARN == "" || d.ConnectionARN == connectionARN) {
			list = append(list, d)
		}
	}
	request := resource.PageRequest{
		Call: call, Operation: api.OpListApiDestinations, Filters: prefix + " " + connectionARN, Token: in.NextToken,
	}
	list, next, err := page(s, request, in.Limit, list, func(d *destination) string { return d.Name })
	if err != nil {
		return nil, err
	}
	out := &api.ListApiDestinationsResponse{ApiDestinations: []api.ApiDestination{}, NextToken: next}
	for _, d := range list {
		address, err := s.openURL(d)
		if err != nil {
			return nil, err
		}
		out.ApiDestinations = append(out.ApiDestinations, api.ApiDestination{
			ApiDestinationArn:            &d.ARN,
			ApiDestinationState:          s.destinationState(snap, d),
			ConnectionArn:                &d.ConnectionARN,
			CreationTime:                 &d.Created,
			HttpMethod:                   &d.Method,
			InvocationEndpoint:           &address,
			InvocationRateLimitPerSecond: &d.RatePerSecond,
			LastModifiedTime:             &d.Modified,
			Name:                         &d.Name,
		})
	}
	return out, nil
}
