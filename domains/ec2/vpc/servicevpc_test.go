package vpc

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestServiceSubnet_HiddenAndClosed(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		subnet := must[ec2api.Subnet](t)(s.ServiceSubnet(ctx))
		assert.Equal(t, subnet.ID, must[ec2api.Subnet](t)(s.ServiceSubnet(ctx)).ID)

		spec := ec2api.InterfaceSpec{Subnet: subnet.ID, Instance: "guest"}
		provided := must[ec2api.Interface](t)(s.Provide(ctx, ec2api.SystemAccount, spec))
		assert.True(t, provided.Addresses[0].Public.IsValid())
		system, err := s.Resources(ctx, ec2api.SystemAccount)
		require.NoError(t, err)
		assert.True(t, ec2api.HasInternetGateway(system, subnet.VPC))
		rules := ec2api.DefaultGroup(system, subnet.VPC).Rules
		require.Len(t, rules, 1)
		assert.True(t, rules[0].Egress)

		assert.Empty(t, must[api.DescribeVpcsResult](t)(s.DescribeVpcs(ctx, call(alice), &api.DescribeVpcsRequest{})).Vpcs)
		_, err = s.Provide(ctx, alice, spec)
		requireCode(t, "InvalidSubnetID.NotFound", err)
	})
}
