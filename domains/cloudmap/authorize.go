package cloudmap

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/servicediscovery"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/messaging"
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

// withCreator adds keyCreator to an operation on one service.
func withCreator(op aws.Operation) aws.Operation {
	op.Plan = func(p *aws.Plan, _ any) error {
		// Namespaces are not shared, so every service was created by its own account.
		p.Keys.Add(keyCreator, p.Call.Account)
		return nil
	}
	return op
}

func planCreateService(p *aws.Plan, in *api.CreateServiceRequest) error {
	namespace := arnOf(p.Call, kindNamespace, namespaceOf(in))
	p.Keys.Add(keyNamespaceARN, namespace)
	p.On(namespace, nil)
	p.On(arnOf(p.Call, kindService, ""), nil)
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

// planDiscovery finds the namespace and the service with one lookup. Refs would take two, and add one to every other
// operation of the API.
func planDiscovery(p *aws.Plan, in *api.DiscoverInstancesRequest) error {
	p.Keys.AddString(keyNamespaceName, in.NamespaceName)
	p.Keys.AddString(keyServiceName, in.ServiceName)
	query := &aws.ResolveInput{Name: *in.ServiceName, Conditions: aws.Keys{keyNamespaceName: {*in.NamespaceName}}}
	out, err := p.Lookup(signingName, aws.OpResolveResource, query)
	if errors.Is(err, messaging.ErrNoResponder) && !errors.Is(err, messaging.ErrRefused) {
		out, err = resolveByListing(p, in)
	}
	if err != nil {
		return err
	}
	service := out.(*aws.Facts)
	p.On(service.Conditions[keyNamespaceARN][0], nil)
	p.On(service.ARN, nil)
	return nil
}

func serviceFacts(call *aws.Call, namespaceID, serviceID string) *aws.Facts {
	return &aws.Facts{
		ARN:        arnOf(call, kindService, serviceID),
		Conditions: aws.Keys{keyNamespaceARN: {arnOf(call, kindNamespace, namespaceID)}},
	}
}

// resolveService is the daemon's side of planDiscovery.
func (s *Service) resolveService(ctx context.Context, call *aws.Call, query *aws.ResolveInput) (*aws.Facts, error) {
	snap, err := s.records.Read(ctx, call.Account)
	if err != nil {
		return nil, resource.StoreError(signingName, err)
	}
	n := namespaceNamed(snap, strings.Join(query.Conditions[keyNamespaceName], ""))
	if n == nil {
		return serviceFacts(call, "", ""), nil
	}
	if r := registryNamed(snap, n, query.Name, true); r != nil {
		return serviceFacts(call, n.ID, r.ID), nil
	}
	return serviceFacts(call, n.ID, ""), nil
}

// resolveByListing replaces resolveService while the daemons are of a release without it.
func resolveByListing(p *aws.Plan, in *api.DiscoverInstancesRequest) (*aws.Facts, error) {
	namespaceID, err := lookupNamespace(p.Lookup, *in.NamespaceName)
	if namespaceID == "" {
		return serviceFacts(p.Call, "", ""), err
	}
	serviceID, err := lookupService(p.Lookup, namespaceID, *in.ServiceName)
	return serviceFacts(p.Call, namespaceID, serviceID), err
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
