package vpcd

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/network"
)

func TestResolver_RegistryEndpoints(t *testing.T) {
	api, registry := netip.MustParseAddr("10.0.0.5"), netip.MustParseAddr("10.0.0.6")
	endpoint := func(label string, addr netip.Addr) network.Endpoint {
		return network.Endpoint{
			Record:     &ec2api.Endpoint{Service: "com.amazonaws.us-east-1." + label, PrivateDNS: true},
			Interfaces: []network.EndpointInterface{{Addr: addr}},
		}
	}
	endpoints := []network.Endpoint{endpoint("ecr.api", api), endpoint("ecr.dkr", registry)}
	r := &resolver{network: &guestNetwork{}}
	r.network.endpoints.Store(new(endpointNames("us-east-1", "cloud.test", endpoints)))
	for name, want := range map[string]netip.Addr{
		"api.ecr.us-east-1.amazonaws.com.":              api,
		"ecr.us-east-1.cloud.test.":                     api,
		"000000000001.dkr.ecr.us-east-1.amazonaws.com.": registry,
	} {
		got, _ := r.find(name)
		assert.Equal(t, []netip.Addr{want}, got, name)
	}
}
