package all_test

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/all"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ecs/ecsapi"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

// Caller, server and rights all derive from one value, so only nodes of another release would notice a change.
func TestCalls_KeepReleasedSubjects(t *testing.T) {
	routes := map[string]rpc.Route{}
	for _, module := range all.Modules() {
		for _, call := range module.Calls {
			method := reflect.ValueOf(call)
			routes[method.FieldByName("Subject").String()] = method.FieldByName("Route").Interface().(rpc.Route)
		}
	}
	assert.Subset(t, routes, map[string]rpc.Route{
		"spinifex.dns.zonekey":     rpc.AllDaemons,
		"spinifex.ec2.credentials": rpc.FromNode,
		"spinifex.ec2.flowfile":    rpc.AnyDaemon,
		"spinifex.ecs.credentials": rpc.FromNode,
		"spinifex.ecs.redeem":      rpc.ToNode,
		"spinifex.ecs.tags":        rpc.FromNode,
		"spinifex.eks.issuer":      rpc.AllDaemons,
		"spinifex.logs.write":      rpc.AnyDaemon,
	})
}

func TestCalls_KeepReleasedEnvelopes(t *testing.T) {
	credentials := rpc.Envelope[*ec2api.Credentials]{Field: "credentials"}
	assert.Equal(t, credentials, ec2api.CredentialsCall.Response)
	assert.Equal(t, credentials, ecsapi.CredentialsCall.Response)
	assert.Equal(t, rpc.Envelope[map[string]string]{Field: "tags"}, ecsapi.TagsCall.Response)
}
