package cloudmap

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/servicediscovery"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestResolveByListing_AgreesWithResolver(t *testing.T) {
	onRig(t, func(t *testing.T, r *rig) {
		handlers := map[string]aws.Handler{}
		for _, op := range r.Domain().Operations {
			handlers[op.Name] = op.Handler
		}
		lookup := func(_, operation string, in any) (any, error) { return handlers[operation](t.Context(), r.call, in) }
		tags := []api.Tag{{Key: new("env"), Value: new("prod")}}
		request := &api.CreateHttpNamespaceRequest{Name: new("apps"), Tags: tags}
		id := r.succeeds(testkit.Must(r.CreateHttpNamespace(t.Context(), r.call, request))(t).OperationId)
		r.register(&api.CreateServiceRequest{Name: new("web"), NamespaceId: id, Tags: tags}, nil)

		for _, names := range [][2]string{{"apps", "web"}, {"apps", "WEB"}, {"missing", "web"}} {
			in := &api.DiscoverInstancesRequest{NamespaceName: &names[0], ServiceName: &names[1]}
			for _, ref := range discoveryRefs(r.call, in) {
				query := &aws.ResolveInput{Type: ref.Type, Name: ref.Name, Conditions: ref.Conditions}
				want := testkit.Must(lookup(signingName, aws.OpResolveResource, query))(t).(*aws.Facts)
				got := testkit.Must(resolveByListing(r.call, query, lookup))(t)
				assert.Equal(t, want.ARN, got.ARN)
				assert.Equal(t, want.Tags["env"], got.Tags["env"], want.ARN)
			}
		}
	})
}
