package cloudmap

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/servicediscovery"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const noHealthChecks = "This cloud does not support HealthCheckConfig; use HealthCheckCustomConfig."

func namespaceOf(in *api.CreateServiceRequest) string {
	return resource.Value(cmp.Or(in.NamespaceId, resource.Value(in.DnsConfig).NamespaceId))
}

// recordTypes returns those of a DnsConfig, sorted.
func recordTypes(config []api.DnsRecord) (types []string) {
	for _, d := range config {
		types = append(types, *d.Type)
	}
	slices.Sort(types)
	return types
}

func checkService(in *api.CreateServiceRequest) error {
	switch types := recordTypes(resource.Value(in.DnsConfig).DnsRecords); {
	case namespaceOf(in) == "":
		return invalid("NamespaceId is required.")
	case in.HealthCheckConfig != nil:
		return invalid(noHealthChecks)
	case in.DnsConfig == nil:
	case in.Type != nil:
		return invalid("A service of type HTTP cannot have a DnsConfig.")
	case slices.Contains(types, "CNAME"):
		return invalid("This cloud does not support CNAME records in a service; use A, AAAA or SRV.")
	case len(types) == 0 || len(slices.Compact(types)) != len(types):
		return invalid("DnsRecords must have at least one record and no duplicate types.")
	}
	return nil
}

// CreateService creates a service in a namespace.
func (s *Service) CreateService(ctx context.Context, call *aws.Call,
	in *api.CreateServiceRequest) (*api.CreateServiceResponse, error) {
	tags, err := tagRules().Add(nil, resource.TagsFrom(in.Tags))
	if err := cmp.Or(err, checkService(in)); err != nil {
		return nil, err
	}
	dns := resource.Value(in.DnsConfig)
	service, err := change(ctx, s, call, func(tx *records.Tx, now *records.Snapshot) (*api.Service, error) {
		n, err := findNamespace(now, call, namespaceOf(in))
		if err != nil {
			return nil, err
		}
		r := &registry{
			Head: newHead(call, "srv-", tags), Namespace: n.ID, Name: *in.Name, Description: in.Description,
			Creator: resource.Value(in.CreatorRequestId), Records: dns.DnsRecords, CustomHealth: in.HealthCheckCustomConfig,
			Routing: cmp.Or(resource.Value(dns.RoutingPolicy), api.RoutingPolicyMultivalue),
		}
		if n.httpOnly() && in.DnsConfig != nil {
			return nil, invalid("A service in an HTTP namespace cannot have a DnsConfig.")
		}
		if err := checkName(r.dnsName(n)); err != nil && !n.httpOnly() {
			return nil, err
		}
		switch old := registryNamed(now, n, r.Name, n.httpOnly()); {
		case old == nil:
			tx.Put(r)
			return r.view(call), nil
		case r.Creator != "" && old.Creator == r.Creator:
			return old.view(call), nil
		default:
			return nil, &aws.Error{
				Code: api.CodeServiceAlreadyExists, Message: "Service already exists.",
				Detail: &api.ServiceAlreadyExists{ServiceId: &old.ID, CreatorRequestId: &old.Creator},
			}
		}
	})
	return &api.CreateServiceResponse{Service: service}, err
}

func (r *registry) view(call *aws.Call) *api.Service {
	v := &api.Service{
		Id: &r.ID, Arn: new(typeOf(call.Region, kindService).ARN(r.Account, r.ID)),
		Name: &r.Name, NamespaceId: &r.Namespace,
		Description: r.Description, CreateDate: &r.Created, CreatorRequestId: resource.Optional(r.Creator),
		ResourceOwner: &r.Account, CreatedByAccount: &r.Account, HealthCheckCustomConfig: r.CustomHealth,
		Type: new(api.ServiceTypeHTTP),
	}
	if len(r.Records) > 0 {
		v.Type = new(api.ServiceTypeDnsHttp)
		v.DnsConfig = &api.DnsConfig{NamespaceId: &r.Namespace, DnsRecords: r.Records, RoutingPolicy: &r.Routing}
	}
	return v
}

// GetService describes a service.
func (s *Service) GetService(ctx context.Context, call *aws.Call,
	in *api.GetServiceRequest) (*api.GetServiceResponse, error) {
	r, instances, err := s.readRegistry(ctx, call, *in.Id)
	if err != nil {
		return nil, err
	}
	v := r.view(call)
	v.InstanceCount = new(int32(len(instances)))
	return &api.GetServiceResponse{Service: v}, nil
}

// ListServices lists services.
func (s *Service) ListServices(ctx context.Context, call *aws.Call,
	in *api.ListServicesRequest) (*api.ListServicesResponse, error) {
	now, instances, err := s.readInstances(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	all := slices.Collect(records.Each[registry](now))
	// The filters depend only on the namespace, so they are not repeated for each of its services.
	namespaces := map[string]string{} // ARNs by ID
	for _, r := range all {
		namespaces[r.Namespace] = typeOf(call.Region, kindNamespace).ARN(r.Account, r.Namespace)
	}
	for _, f := range in.Filters {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		matches, err := matcher(f.Condition, f.Values)
		if err != nil {
			return nil, err
		}
		maps.DeleteFunc(namespaces, func(id, arn string) bool {
			if *f.Name == "RESOURCE_OWNER" {
				return !matches("SELF")
			}
			return !matches(id) && !matches(arn)
		})
	}
	all = slices.DeleteFunc(all, func(r *registry) bool { return namespaces[r.Namespace] == "" })
	out := &api.ListServicesResponse{Services: []api.ServiceSummary{}}
	all, out.NextToken, err = page(s, call, in.MaxResults, in.NextToken, all, func(r *registry) string { return r.ID })
	for _, r := range all {
		v := r.view(call)
		out.Services = append(out.Services, api.ServiceSummary{
			Id: v.Id, Arn: v.Arn, Name: v.Name, Description: v.Description, CreateDate: v.CreateDate, Type: v.Type,
			ResourceOwner: v.ResourceOwner, CreatedByAccount: v.CreatedByAccount, DnsConfig: v.DnsConfig,
			HealthCheckCustomConfig: v.HealthCheckCustomConfig, InstanceCount: new(int32(len(instances[r.ID]))),
		})
	}
	return out, err
}

// UpdateService changes the description and the TTLs.
func (s *Service) UpdateService(ctx context.Context, call *aws.Call,
	in *api.UpdateServiceRequest) (*api.UpdateServiceResponse, error) {
	id, err := change(ctx, s, call, func(tx *records.Tx, now *records.Snapshot) (*string, error) {
		found, err := findRegistry(now, call, *in.Id)
		if err != nil {
			return nil, err
		}
		r := *found
		r.Description = cmp.Or(in.Service.Description, r.Description)
		switch dns := in.Service.DnsConfig; {
		case in.Service.HealthCheckConfig != nil:
			return nil, invalid(noHealthChecks)
		case dns == nil:
		case !slices.Equal(recordTypes(dns.DnsRecords), recordTypes(r.Records)):
			return nil, invalid("The record types of a service cannot be changed, only their TTLs.")
		default:
			r.Records = dns.DnsRecords
		}
		tx.Put(&r)
		return begin(tx, call, api.OperationTypeUpdateService, r.Namespace, map[string]string{targetService: r.ID}), nil
	})
	return &api.UpdateServiceResponse{OperationId: id}, err
}

// DeleteService deletes a service without instances.
func (s *Service) DeleteService(ctx context.Context, call *aws.Call,
	in *api.DeleteServiceRequest) (*api.DeleteServiceResponse, error) {
	r, instances, err := s.readRegistry(ctx, call, *in.Id)
	if err != nil {
		return nil, err
	}
	return change(ctx, s, call, func(tx *records.Tx, now *records.Snapshot) (*api.DeleteServiceResponse, error) {
		if len(instances) > 0 || records.First(now, func(i *instance) bool { return i.Service == r.ID }) != nil {
			return nil, aws.Errorf(api.CodeResourceInUse,
				"Service contains registered instances; delete the instances before deleting the service")
		}
		tx.Delete(r)
		return &api.DeleteServiceResponse{}, nil
	})
}
