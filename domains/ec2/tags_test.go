package ec2

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestWithoutTags_KeepsReservedTags(t *testing.T) {
	reserved := resource.Tag{Key: "aws:ec2launchtemplate:version", Value: "2"}
	tags := []resource.Tag{reserved, {Key: "team", Value: "web"}}
	assert.Equal(t, []resource.Tag{reserved}, withoutTags(tags, nil))
	assert.Equal(t, tags, withoutTags(tags, []api.Tag{{Key: &reserved.Key}}))
}

// One call tags a thousand resources, or none if one of them is missing.
func TestCreateTags_ManyResources(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		var ids []string
		for range core.BatchSize + 1 {
			ids = append(ids, *must[api.CreateInternetGatewayResult](t)(s.CreateInternetGateway(ctx, call(alice),
				&api.CreateInternetGatewayRequest{})).InternetGateway.InternetGatewayId)
		}
		tag := func(ids []string) error {
			_, err := s.CreateTags(ctx, call(alice), &api.CreateTagsRequest{
				Resources: ids,
				Tags:      []api.Tag{{Key: new("a"), Value: new("b")}},
			})
			return err
		}
		tagged := func() int {
			return len(must[api.DescribeTagsResult](t)(s.DescribeTags(ctx, call(alice),
				&api.DescribeTagsRequest{})).Tags)
		}
		requireCode(t, "InvalidInternetGatewayID.NotFound", tag(append(slices.Clone(ids), "igw-00000000")))
		assert.Zero(t, tagged())
		require.NoError(t, tag(slices.Concat(slices.Repeat(ids[:1], core.MaxIDsPerCall-len(ids)), ids)))
		assert.Equal(t, len(ids), tagged())
		requireCode(t, "InvalidParameterValue", tag(make([]string, core.MaxIDsPerCall+1)))
	})
}

func TestCreateTags_ManyRulesOfOneGroup(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		s := node(t, js)
		ctx := t.Context()
		group := must[api.CreateSecurityGroupResult](t)(s.CreateSecurityGroup(ctx, call(alice),
			&api.CreateSecurityGroupRequest{
				VpcId: createVPC(t, s, alice, "10.0.0.0/16").VpcId, GroupName: new("web"), Description: new("web"),
			}))
		rules := &api.AuthorizeSecurityGroupIngressRequest{GroupId: group.GroupId}
		for port := range int32(49) {
			rules.IpPermissions = append(rules.IpPermissions, api.IpPermission{
				IpProtocol: new("tcp"), FromPort: &port, ToPort: &port,
				IpRanges: []api.IpRange{{CidrIp: new("10.0.0.0/8")}},
			})
		}
		added, err := s.AuthorizeSecurityGroupIngress(ctx, call(alice), rules)
		require.NoError(t, err)
		ids := []string{*group.GroupId}
		for _, rule := range added.SecurityGroupRules {
			ids = append(ids, *rule.SecurityGroupRuleId)
		}
		in := &api.CreateTagsRequest{Resources: slices.Repeat(ids, 20), Tags: []api.Tag{{Key: new("a")}}}
		allocations := testing.AllocsPerRun(1, func() { must[core.None](t)(s.CreateTags(ctx, call(alice), in)) })
		assert.Less(t, allocations, 500_000.0, "the group is not decoded for every rule")
		tagged := must[api.DescribeTagsResult](t)(s.DescribeTags(ctx, call(alice), &api.DescribeTagsRequest{}))
		assert.Len(t, tagged.Tags, len(ids))

		in.Resources = []string{"sgr-00000000000000000"}
		_, err = s.CreateTags(ctx, call(alice), in)
		requireCode(t, "InvalidSecurityGroupRuleId.NotFound", err)
	})
}
