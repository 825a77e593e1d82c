package logs

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/foundation/aws/api/logs"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

func TestPager_HoldsOnePageAndSharesTokens(t *testing.T) {
	r := newRig(t)
	var names []string
	for i := range 100 {
		names = append(names, fmt.Sprint(i*37%100))
	}
	request := resource.PageRequest{Call: r.call, Size: 10}
	for i := range 10 {
		want, _, err := resource.Page(r.host.Sealer, request, names, strings.Clone)
		require.NoError(t, err)
		p, err := newPager(r.host.Sealer, request, strings.Clone)
		require.NoError(t, err)
		p.add(names...)
		assert.Less(t, cap(p.items), 3*request.Size)
		got, next, err := p.page()
		require.NoError(t, err)
		assert.Equal(t, want, got)
		require.Equal(t, i == 9, next == nil)
		request.Token = next
	}
}

func TestDescribeResourcePolicies_PagesOfGroups(t *testing.T) {
	r := newRig(t)
	var arns []string
	for _, name := range []string{"a", "a-b", "a/b", "b"} {
		require.NoError(t, r.createGroup(name, "STANDARD"))
		arn := "arn:aws:logs:us-east-1:" + testAccount + ":log-group:" + name
		document := route53Policy("Allow", name, "*")
		_, err := r.putPolicy(api.PutResourcePolicyRequest{ResourceArn: &arn, PolicyDocument: document})
		require.NoError(t, err)
		arns = append(arns, arn)
	}
	in := &api.DescribeResourcePoliciesRequest{PolicyScope: new(api.PolicyScopeResource), Limit: new(int32(1))}
	for _, arn := range arns {
		out, err := r.DescribeResourcePolicies(t.Context(), r.call, in)
		require.NoError(t, err)
		require.Len(t, out.ResourcePolicies, 1)
		assert.Equal(t, arn, *out.ResourcePolicies[0].ResourceArn)
		in.NextToken = out.NextToken
	}
	assert.Nil(t, in.NextToken)
}

func TestDescribeLogGroups_FiltersBeforePaging(t *testing.T) {
	r := newRig(t)
	for _, name := range []string{"a-x", "b", "c", "d-x", "e-x", "f"} {
		require.NoError(t, r.createGroup(name, "STANDARD"))
	}
	in := &api.DescribeLogGroupsRequest{LogGroupNamePattern: new("-x"), Limit: new(int32(1))}
	for _, name := range []string{"a-x", "d-x", "e-x"} {
		out, err := r.DescribeLogGroups(t.Context(), r.call, in)
		require.NoError(t, err)
		require.Len(t, out.LogGroups, 1)
		assert.Equal(t, name, *out.LogGroups[0].LogGroupName)
		in.NextToken = out.NextToken
	}
	assert.Nil(t, in.NextToken)
}
