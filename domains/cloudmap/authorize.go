package cloudmap

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/servicediscovery"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	keyNamespaceARN  = "servicediscovery:NamespaceArn"
	keyNamespaceName = "servicediscovery:NamespaceName"
	keyServiceARN    = "servicediscovery:ServiceArn"
	keyServiceName   = "servicediscovery:ServiceName"
	keyCreator       = "servicediscovery:ServiceCreatedByAccount"
)

// arnOf returns the ARN for an ID or an ARN. Without either, it stands for a resource that does not exist.
func arnOf(call *aws.Call, kind, given string) string {
	return typeOf(call.Region, kind).ARN(call.Account, cmp.Or(idOf(call, kind, given), "*"))
}

// withServiceKeys gives an operation on one service keyServiceARN, keyCreator or both.
func withServiceKeys(op aws.Operation, names ...string) aws.Operation {
	op.Plan = func(p *aws.Plan, _ any) error {
		// Namespaces are not shared, so every service was created by its own account.
		values := map[string]string{keyServiceARN: p.Targets[0].ARN, keyCreator: p.Call.Account}
		for _, name := range names {
			p.Keys.Add(name, values[name])
		}
		return nil
	}
	return op
}

func planCreateService(p *aws.Plan, in *api.CreateServiceRequest) error {
	namespace := arnOf(p.Call, kindNamespace, namespaceOf(in))
	keys := aws.Keys{keyNamespaceARN: {namespace}}
	p.On(namespace, keys)
	p.On(arnOf(p.Call, kindService, ""), keys)
	p.Needs = tagNeeds(in.Tags)
	return nil
}

func planGetOperation(p *aws.Plan, in *api.GetOperationRequest) error {
	out, err := p.Lookup(signingName, api.OpGetOperation, in)
	if err != nil {
		p.On(arnOf(p.Call, kindNamespace, ""), nil)
		return err
	}
	targets := out.(*api.GetOperationResponse).Operation.Targets
	namespace := targets[targetNamespace]
	if service := targets[targetService]; service != "" {
		p.On(arnOf(p.Call, kindService, service), nil)
		out, err := p.Lookup(signingName, api.OpGetService, &api.GetServiceRequest{Id: &service})
		if err == nil {
			namespace = resource.Value(out.(*api.GetServiceResponse).Service.NamespaceId)
		} else if refused, ok := errors.AsType[*aws.Error](err); !ok || refused.Code != api.CodeServiceNotFound {
			return err
		}
	}
	p.On(arnOf(p.Call, kindNamespace, namespace), nil)
	return nil
}

// discoveryRefs names the namespace and the service of DiscoverInstances. They are this API's only Refs.
func discoveryRefs(_ *aws.Call, in *api.DiscoverInstancesRequest) []aws.Ref {
	keys := aws.Keys{keyNamespaceName: {*in.NamespaceName}, keyServiceName: {*in.ServiceName}}
	return []aws.Ref{
		{Type: kindNamespace, Name: *in.NamespaceName, Conditions: keys},
		{Type: kindService, Name: *in.ServiceName, Conditions: keys},
	}
}

func namespaceNameIn(query *aws.ResolveInput) string {
	return strings.Join(query.Conditions[keyNamespaceName], "")
}

// resolveNames resolves discoveryRefs, and passes queries for ARNs on.
func (s *Service) resolveNames(next aws.Handler) aws.Handler {
	return func(ctx context.Context, call *aws.Call, in any) (any, error) {
		query := in.(*aws.ResolveInput)
		if query.Type == "" {
			return next(ctx, call, in)
		}
		snap, err := s.records.Read(ctx, call.Account)
		if err != nil {
			return nil, resource.StoreError(signingName, err)
		}
		var found resource.Head
		switch n := namespaceNamed(snap, namespaceNameIn(query)); {
		case n == nil:
		case query.Type == kindNamespace:
			found = *n.Meta()
		default:
			if r := registryNamed(snap, n, query.Name, true); r != nil {
				found = *r.Meta()
			}
		}
		return &aws.Facts{ARN: arnOf(call, query.Type, found.ID), Tags: resource.TagMap(found.Tags)}, nil
	}
}

// resolveByListing is the aws.ResolveFallback for daemons without a resolver.
func resolveByListing(call *aws.Call, query *aws.ResolveInput, lookup aws.Lookup) (*aws.Facts, error) {
	if query.Type == "" { // without facts, the gateway reads the tags itself
		return &aws.Facts{ARN: query.Name, Missing: aws.Errorf("NotFound", "The resource cannot be resolved.")}, nil
	}
	id, err := lookupNamespace(lookup, namespaceNameIn(query))
	if id != "" && query.Type == kindService {
		id, err = lookupService(lookup, id, query.Name)
	}
	facts := &aws.Facts{ARN: arnOf(call, query.Type, id)}
	if id == "" {
		return facts, err
	}
	out, err := lookup(signingName, api.OpListTagsForResource, &api.ListTagsForResourceRequest{ResourceARN: &facts.ARN})
	if err != nil {
		return nil, err
	}
	facts.Tags = resource.TagMap(resource.TagsFrom(out.(*api.ListTagsForResourceResponse).Tags))
	return facts, nil
}

// lookupNamespace returns the ID of the oldest namespace with a name, or "".
func lookupNamespace(lookup aws.Lookup, name string) (string, error) {
	var oldest api.NamespaceSummary
	query := &api.ListNamespacesRequest{}
	for {
		out, err := lookup(signingName, api.OpListNamespaces, query)
		if err != nil {
			return "", err
		}
		listed := out.(*api.ListNamespacesResponse)
		for _, n := range listed.Namespaces {
			if *n.Name == name && (oldest.Id == nil || n.CreateDate.Before(*oldest.CreateDate)) {
				oldest = n
			}
		}
		if listed.NextToken == nil {
			return resource.Value(oldest.Id), nil
		}
		query.NextToken = listed.NextToken
	}
}

// lookupService returns the ID of a namespace's service with a name, or "".
func lookupService(lookup aws.Lookup, namespace, name string) (string, error) {
	inNamespace := api.ServiceFilter{Name: new("NAMESPACE_ID"), Values: []string{namespace}}
	query := &api.ListServicesRequest{Filters: []api.ServiceFilter{inNamespace}}
	for {
		out, err := lookup(signingName, api.OpListServices, query)
		if err != nil {
			return "", err
		}
		listed := out.(*api.ListServicesResponse)
		for _, service := range listed.Services {
			if *service.Name == name {
				return *service.Id, nil
			}
		}
		if listed.NextToken == nil {
			return "", nil
		}
		query.NextToken = listed.NextToken
	}
}
