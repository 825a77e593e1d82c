package s3

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestBucketCache_FollowsTheStoredBytes(t *testing.T) {
	var cache bucketCache
	decodes := 0
	read := func(stored string) *bucket {
		b, err := cache.decode("photos", []byte(stored), func(stored []byte) (*bucket, error) {
			decodes++
			return &bucket{Policy: string(stored)}, nil
		})
		require.NoError(t, err)
		return b
	}
	read("allow").Policy = "changed by one request"
	assert.Equal(t, "allow", read("allow").Policy)
	assert.Equal(t, 1, decodes)
	assert.Equal(t, "deny", read("deny").Policy)
}
