package cloudmap

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ecs/ecsapi"
	api "github.com/mulgadc/spinifex/foundation/aws/api/servicediscovery"
)

func TestListServices_ManyFilters(t *testing.T) {
	onRig(t, func(t *testing.T, r *rig) {
		var last *string
		for _, name := range []string{"first", "last"} {
			created, err := r.CreateHttpNamespace(t.Context(), r.call, &api.CreateHttpNamespaceRequest{Name: &name})
			require.NoError(t, err)
			last = r.succeeds(created.OperationId)
			_, err = r.CreateService(t.Context(), r.call, &api.CreateServiceRequest{Name: &name, NamespaceId: last})
			require.NoError(t, err)
		}
		filters := []api.ServiceFilter{
			{Name: new("RESOURCE_OWNER"), Values: []string{"SELF"}},
			{Name: new("NAMESPACE_ID"), Values: []string{*last}},
			{Name: new("NAMESPACE_ID"), Values: []string{typeOf("r-1", kindNamespace).ARN(r.call.Account, *last)}},
		}
		out, err := r.ListServices(t.Context(), r.call, &api.ListServicesRequest{Filters: slices.Repeat(filters, 3000)})
		require.NoError(t, err)
		require.Len(t, out.Services, 1)
		require.Equal(t, "last", *out.Services[0].Name)
	})
}

// disconnecting cancels a request during its last read.
type disconnecting struct {
	noTasks
	cancel context.CancelFunc
}

func (d disconnecting) ActiveServices(context.Context, string) ([]ecsapi.Service, error) {
	d.cancel()
	return nil, nil
}

func TestListServices_StopsWhenCancelled(t *testing.T) {
	onRig(t, func(t *testing.T, r *rig) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s := &Service{records: r.records, deps: Deps{Services: disconnecting{cancel: cancel}}}
		filters := []api.ServiceFilter{{Name: new("RESOURCE_OWNER"), Values: []string{"SELF"}}}
		_, err := s.ListServices(ctx, r.call, &api.ListServicesRequest{Filters: filters})
		require.ErrorIs(t, err, context.Canceled)
	})
}
