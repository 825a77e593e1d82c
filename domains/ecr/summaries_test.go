package ecr

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/foundation/aws/api/ecr"
)

func TestChoose_HoldsOnePage(t *testing.T) {
	g := newRig(t)
	r := g.create("111111111111")
	for i := range 15 {
		g.push(r, fmt.Sprint("v", i), fmt.Sprintf(`{"n":%d}`, i%5))
	}
	request := pageRequest(r.Account, "images", new(int32(2)), nil)
	images, err := g.choose(t.Context(), r, nil, api.ListImagesFilter{}, request, func(*image) int { return 1 })
	require.NoError(t, err)
	require.Len(t, images, 3)
	assert.Len(t, images[0].Tags, 3)
	assert.Empty(t, images[0].Blobs)

	all, err := g.ListImages(t.Context(), r, &api.ListImagesRequest{})
	require.NoError(t, err)
	require.Len(t, all.ImageIds, 15)
	for size := 1; size <= 5; size++ {
		in := &api.ListImagesRequest{MaxResults: new(int32(size))}
		for first := 0; first < 15; first += size {
			out, err := g.ListImages(t.Context(), r, in)
			require.NoError(t, err)
			require.Equal(t, all.ImageIds[first:min(first+size, 15)], out.ImageIds)
			in.NextToken = out.NextToken
		}
		assert.Nil(t, in.NextToken)
	}
}

func TestRepositorySummaries_HoldNoPolicies(t *testing.T) {
	g := newRig(t)
	r := g.create("111111111111")
	require.NoError(t, g.set(t.Context(), r, func(r *repository) { r.Policy, r.Lifecycle = "{}", "{}" }))
	all, err := g.repositorySummaries(t.Context(), r.Account)
	require.NoError(t, err)
	require.Len(t, all, 1)
	assert.Empty(t, all[0].Policy+all[0].Lifecycle)
	assert.Equal(t, g.view(t.Context(), r), g.view(t.Context(), all[0]))
}
