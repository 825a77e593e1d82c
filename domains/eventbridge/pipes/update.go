package pipes

import (
	"cmp"
	"context"
	"encoding/json"
	"reflect"
	"slices"

	"github.com/mulgadc/spinifex/domains/eventbridge/targets"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/pipes"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// UpdatePipe changes the members that the request has. It replaces the parameters of a service as a whole.
func (s *Service) UpdatePipe(
	ctx context.Context, call *aws.Call, in *api.UpdatePipeRequest,
) (*api.UpdatePipeResponse, error) {
	stored, err := s.pipes().Get(ctx, call, *in.Name)
	if err != nil {
		return nil, err
	}
	next := *stored
	next.Role = *in.RoleArn
	params, err := s.openForCall(ctx, call, stored)
	if err != nil && s.checkRole(ctx, &next) == nil {
		params, err = s.open(ctx, &next) // the update may replace a role that has lost access to the key
	}
	if err != nil {
		return nil, err
	}
	next.Description = *cmp.Or(in.Description, &next.Description)
	next.Desired = *cmp.Or(in.DesiredState, &next.Desired)
	next.Enrichment = *cmp.Or(in.Enrichment, &next.Enrichment)
	next.Target = *cmp.Or(in.Target, &next.Target)
	next.KMSKey = *cmp.Or(in.KmsKeyIdentifier, &next.KMSKey)
	if err := params.update(&next, in, s.host.Region); err != nil {
		return nil, err
	}
	if err := s.configure(ctx, &next, params, in.LogConfiguration); err != nil {
		return nil, err
	}
	updated, err := s.pipes().Edit(ctx, call, *in.Name, func(_ *records.Tx, p *pipe) error {
		if p.ID != stored.ID || p.Generation != stored.Generation {
			return conflict(p.Name, "was changed by another request. Try again")
		}
		next.Head = p.Head
		*p = next
		p.begin(api.PipeStateUpdating)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return (*api.UpdatePipeResponse)(s.responseOf(updated)), nil
}

// update applies a request. Parameters that do not apply to the new enrichment or target of p are dropped.
func (params *parameters) update(p *pipe, in *api.UpdatePipeRequest, region string) error {
	// The members have the same names in both requests.
	var source api.PipeSourceParameters
	if err := convert(in.SourceParameters, &source); err != nil {
		return err
	}
	if given := source.DynamoDBStreamParameters; given != nil && p.readsStream() {
		given.StartingPosition = params.Source.DynamoDBStreamParameters.StartingPosition
	}
	merge(&params.Source, source, sourceMembers(p))
	enrichment, _ := targets.KindOf(p.Enrichment, region) // validation follows
	merge(&params.Enrichment, resource.Value(in.EnrichmentParameters), stageMembers(enrichment))
	target, _ := targets.KindOf(p.Target, region)
	merge(&params.Target, resource.Value(in.TargetParameters), stageMembers(target))
	return nil
}

// merge updates a struct of pointers. An empty member of given clears the stored one, and an absent one keeps it if it
// is applicable.
func merge[T any](stored *T, given T, applicable []string) {
	to := reflect.ValueOf(stored).Elem()
	for i := range to.NumField() {
		member := reflect.ValueOf(given).Field(i)
		switch {
		case !isEmpty(member):
			to.Field(i).Set(member)
		case !member.IsNil() || !slices.Contains(applicable, to.Type().Field(i).Name):
			to.Field(i).SetZero()
		}
	}
}

func isEmpty(pointer reflect.Value) bool { return pointer.IsNil() || pointer.Elem().IsZero() }

// convert copies the members whose JSON names are equal apart from their case.
func convert(from, to any) error { return json.Unmarshal(targets.Marshal(from), to) }
