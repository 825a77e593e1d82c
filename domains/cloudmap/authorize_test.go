package cloudmap

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/servicediscovery"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestResolveByListing_AgreesWithResolver(t *testing.T) {
	onRig(t, func(t *testing.T, r *rig) {
		handlers := map[string]aws.Handler{}
		for _, op := range r.Domain().Operations {
			handlers[op.Name] = op.Handler
		}
		lookup := func(_, operation string, in any) (any, error) { return handlers[operation](t.Context(), r.call, in) }
		withoutResolver := func(service, operation string, in any) (any, error) {
			if operation == aws.OpResolveResource {
				return nil, messaging.ErrNoResponder
			}
			return lookup(service, operation, in)
		}
		request := &api.CreateHttpNamespaceRequest{Name: new("apps")}
		id := r.succeeds(testkit.Must(r.CreateHttpNamespace(t.Context(), r.call, request))(t).OperationId)
		r.register(&api.CreateServiceRequest{Name: new("web"), NamespaceId: id}, nil)

		for _, names := range [][2]string{{"apps", "web"}, {"apps", "WEB"}, {"missing", "web"}} {
			in := &api.DiscoverInstancesRequest{NamespaceName: &names[0], ServiceName: &names[1]}
			want := &aws.Plan{Call: r.call, Keys: aws.Keys{}, Lookup: lookup}
			got := &aws.Plan{Call: r.call, Keys: aws.Keys{}, Lookup: withoutResolver}
			assert.NoError(t, planDiscovery(want, in))
			assert.NoError(t, planDiscovery(got, in))
			assert.Equal(t, want.ARNs(), got.ARNs())
		}
	})
}
