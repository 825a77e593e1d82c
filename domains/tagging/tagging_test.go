package tagging

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/resourcegroupstaggingapi"
	"github.com/mulgadc/spinifex/foundation/seal"
)

const account = "000000000001"

// toys are the resources of a made-up service, by ARN.
type toys map[string]map[string]string

func (ts toys) kind(typ string) taggingapi.Kind {
	return taggingapi.Kind{
		Type: "toys:" + typ, Tag: "toys:Tag", Untag: "toys:Untag",
		List: func(_ context.Context, of string) (out []taggingapi.Resource, err error) {
			for arn, tags := range ts {
				if strings.Contains(arn, ":"+of+":"+typ+"/") {
					out = append(out, taggingapi.Resource{ARN: arn, Tags: tags})
				}
			}
			return out, nil
		},
		Change: func(_ context.Context, _ *aws.Call, arn string, add map[string]string, remove []string) error {
			switch {
			case strings.HasSuffix(arn, "broken"):
				return errors.New("the shelf is away")
			case ts[arn] == nil:
				return aws.Errorf("NoSuchToy", "there is no %s", arn)
			}
			maps.Copy(ts[arn], add)
			for _, k := range remove {
				delete(ts[arn], k)
			}
			return nil
		},
	}
}

func arn(typ string, n int) string {
	return fmt.Sprintf("arn:aws:toys:here:%s:%s/%02d", account, typ, n)
}

func newToys(t *testing.T) (*Service, toys) {
	t.Helper()
	sealer, err := seal.New(bytes.Repeat([]byte{1}, seal.KeySize), "key")
	require.NoError(t, err)
	ts := toys{}
	for i := range 30 {
		ts[arn("ball", i)] = map[string]string{"n": fmt.Sprint(i % 3), "ball": "yes"}
		ts[arn("doll", i)] = map[string]string{}
	}
	ts["arn:aws:toys:here:000000000002:ball/1"] = map[string]string{"theirs": "1"}
	return New(Deps{Kinds: []taggingapi.Kind{ts.kind("ball"), ts.kind("doll")}, Sealer: sealer}), ts
}

func call() *aws.Call { return &aws.Call{Account: account} }

// find returns the ARNs of all pages and how many pages there were.
func find(t *testing.T, s *Service, in api.GetResourcesInput) (arns []string, pages int) {
	t.Helper()
	for {
		out, err := s.GetResources(t.Context(), call(), &in)
		require.NoError(t, err)
		pages++
		for _, r := range out.ResourceTagMappingList {
			arns = append(arns, *r.ResourceARN)
		}
		if *out.PaginationToken == "" {
			return arns, pages
		}
		in.PaginationToken = out.PaginationToken
	}
}

func TestFind(t *testing.T) {
	s, _ := newToys(t)
	all, pages := find(t, s, api.GetResourcesInput{ResourcesPerPage: new(int32(7))})
	assert.Len(t, all, 30, "those with tags")
	assert.True(t, slices.IsSorted(all))
	assert.Equal(t, 5, pages)
	some, _ := find(t, s, api.GetResourcesInput{TagFilters: []api.TagFilter{{Key: new("n"), Values: []string{"0", "1"}}, {Key: new("ball")}}})
	assert.Len(t, some, 20)
	none, _ := find(t, s, api.GetResourcesInput{ResourceTypeFilters: []string{"toys:doll", "ec2"}})
	assert.Empty(t, none)
	one, _ := find(t, s, api.GetResourcesInput{ResourceARNList: []string{arn("ball", 3), "arn:aws:toys:here:000000000002:ball/1"}})
	assert.Equal(t, []string{arn("ball", 3)}, one)
	comply, _ := find(t, s, api.GetResourcesInput{IncludeComplianceDetails: new(true), ExcludeCompliantResources: new(true)})
	assert.Empty(t, comply)
	for what, in := range map[string]api.GetResourcesInput{
		"page": {ResourcesPerPage: new(int32(101))}, "tags": {TagsPerPage: new(int32(501))}, "type": {ResourceTypeFilters: []string{"Toys!"}},
		"both": {ResourceARNList: []string{arn("ball", 1)}, TagFilters: []api.TagFilter{{Key: new("n")}}}, "key": {TagFilters: []api.TagFilter{{}}},
		"token": {PaginationToken: new("x")}, "comply": {ExcludeCompliantResources: new(true)},
	} {
		_, err := s.GetResources(t.Context(), call(), &in)
		var told *aws.Error
		require.ErrorAs(t, err, &told, what)
		assert.Equal(t, "InvalidParameterException", told.Code, what)
	}
}

func TestAPageKeepsToItsTags(t *testing.T) {
	s, ts := newToys(t)
	for i := range 30 {
		for k := range 40 {
			ts[arn("ball", i)][fmt.Sprint("t", k)] = ""
		}
	}
	all, pages := find(t, s, api.GetResourcesInput{TagsPerPage: new(int32(100))})
	assert.Len(t, all, 30)
	assert.Equal(t, 15, pages, "two of 42 tags each")
}

func TestKeysAndValues(t *testing.T) {
	s, _ := newToys(t)
	keys, err := s.GetTagKeys(t.Context(), call(), &api.GetTagKeysInput{})
	require.NoError(t, err)
	assert.Equal(t, []string{"ball", "n"}, keys.TagKeys)
	assert.Empty(t, *keys.PaginationToken)
	values, err := s.GetTagValues(t.Context(), call(), &api.GetTagValuesInput{Key: new("n")})
	require.NoError(t, err)
	assert.Equal(t, []string{"0", "1", "2"}, values.TagValues)
}

func TestChange(t *testing.T) {
	s, ts := newToys(t)
	foreign := "arn:aws:s3:::bucket"
	out, err := s.TagResources(t.Context(), call(), &api.TagResourcesInput{
		ResourceARNList: []string{arn("doll", 1), arn("doll", 99), foreign, arn("doll", 2), "arn:aws:toys:here:000000000001:doll/broken"},
		Tags:            map[string]string{"new": "1"},
	})
	require.NoError(t, err)
	assert.Equal(t, "1", ts[arn("doll", 1)]["new"])
	assert.Equal(t, "1", ts[arn("doll", 2)]["new"], "what one has against it keeps no other from it")
	require.Len(t, out.FailedResourcesMap, 3)
	assert.Contains(t, *out.FailedResourcesMap[arn("doll", 99)].ErrorMessage, "NoSuchToy: there is no")
	assert.Equal(t, "InvalidParameterException", *out.FailedResourcesMap[foreign].ErrorCode)
	broken := out.FailedResourcesMap["arn:aws:toys:here:000000000001:doll/broken"]
	assert.Equal(t, int32(500), *broken.StatusCode)
	assert.NotContains(t, *broken.ErrorMessage, "shelf")

	_, err = s.UntagResources(t.Context(), call(), &api.UntagResourcesInput{ResourceARNList: []string{arn("doll", 1)}, TagKeys: []string{"new"}})
	require.NoError(t, err)
	assert.Empty(t, ts[arn("doll", 1)])
	_, err = s.TagResources(t.Context(), call(), &api.TagResourcesInput{ResourceARNList: []string{arn("doll", 1), "nothing"}, Tags: map[string]string{"new": "1"}})
	require.ErrorContains(t, err, "not a valid ARN")
	assert.Empty(t, ts[arn("doll", 1)], "a call that is broken changes nothing")
}

// Who tags by this API needs the service's own permission.
func TestNeeds(t *testing.T) {
	s, _ := newToys(t)
	for _, op := range s.Domain().Operations {
		if op.Name != api.OpTagResources {
			continue
		}
		in := &api.TagResourcesInput{ResourceARNList: []string{arn("ball", 1), "arn:aws:s3:::bucket"}}
		plan, err := op.NewPlan(call(), in, nil)
		require.NoError(t, err)
		got := plan.Needs
		assert.Equal(t, []aws.Permission{{Action: "toys:Tag", Resource: arn("ball", 1)}}, got)
	}
}

func TestGetResources_ByARNListsOnlyItsKind(t *testing.T) {
	s, _ := newToys(t)
	s.deps.Kinds[1].List = func(context.Context, string) ([]taggingapi.Resource, error) {
		return nil, errors.New("the dolls are unavailable")
	}
	found, _ := find(t, s, api.GetResourcesInput{ResourceARNList: []string{arn("ball", 1)}})
	assert.Equal(t, []string{arn("ball", 1)}, found)
}
