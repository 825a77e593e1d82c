package ecr

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	api "github.com/mulgadc/spinifex/foundation/aws/api/ecr"
)

func TestChoose_HoldsNoLayers(t *testing.T) {
	g := newRig(t)
	r := g.create("111111111111")
	g.push(r, "v1", "{}")
	images, err := g.choose(t.Context(), r, nil, api.ListImagesFilter{})
	require.NoError(t, err)
	require.Len(t, images, 1)
	assert.Equal(t, []string{"v1"}, images[0].Tags)
	assert.Empty(t, images[0].Blobs)
}
