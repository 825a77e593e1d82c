package cloudmap

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/servicediscovery"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// DiscoverInstances finds instances by the names of their namespace and service, in random order.
func (s *Service) DiscoverInstances(ctx context.Context, call *aws.Call,
	in *api.DiscoverInstancesRequest) (*api.DiscoverInstancesResponse, error) {
	now, instances, err := s.readInstances(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	n := namespaceNamed(now, *in.NamespaceName)
	if n == nil || in.OwnerAccount != nil && *in.OwnerAccount != call.Account {
		return nil,
			aws.Errorf(api.CodeNamespaceNotFound, "No namespace found with name %s", resource.Clip(*in.NamespaceName))
	}
	r := registryNamed(now, n, *in.ServiceName, true)
	if r == nil {
		return nil, aws.Errorf(api.CodeServiceNotFound, "No service found with name %s", resource.Clip(*in.ServiceName))
	}
	found := slices.DeleteFunc(instances[r.ID], func(i *instance) bool { return !i.matches(in.QueryParameters) })
	switch want := cmp.Or(resource.Value(in.HealthStatus), api.HealthStatusHealthy); {
	case r.CustomHealth == nil || want == api.HealthStatusFilterALL:
	case want == api.HealthStatusFilterHealthyOrElseAll:
		found = r.healthyOrAll(found)
	default:
		found = slices.DeleteFunc(found, func(i *instance) bool { return r.health(i) != want })
	}
	found = prefer(found, func(i *instance) bool { return i.matches(in.OptionalParameters) })
	out := &api.DiscoverInstancesResponse{Instances: []api.HttpInstanceSummary{}}
	for _, at := range rand.Perm(len(found))[:min(len(found), int(cmp.Or(resource.Value(in.MaxResults), maxPage)))] {
		out.Instances = append(out.Instances, api.HttpInstanceSummary{
			InstanceId: &found[at].Name, Attributes: found[at].Attributes, HealthStatus: new(r.health(found[at])),
			NamespaceName: &n.Name, ServiceName: &r.Name,
		})
	}
	return out, nil
}

// namespaceNamed returns the oldest namespace with a name, since each VPC may have one, or nil.
func namespaceNamed(snap *records.Snapshot, name string) (oldest *namespace) {
	for n := range records.Each[namespace](snap) {
		if n.Name == name && (oldest == nil || n.Created.Before(oldest.Created)) {
			oldest = n
		}
	}
	return oldest
}

func (i *instance) matches(attributes map[string]string) bool {
	for key, want := range attributes {
		if value, ok := i.Attributes[key]; !ok || value != want {
			return false
		}
	}
	return true
}
