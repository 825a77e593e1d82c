package s3

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/iam/iamapi"
	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/s3"
)

func TestCompleteMultipartUpload_StartedByEarlierRelease(t *testing.T) {
	s, ctx := newTestService(t), t.Context()
	b := claimed(t, s, alice, "upgraded")
	u, err := s.index.StartUpload(ctx, b.ID, index.Upload{Key: "k"})
	require.NoError(t, err)
	put := &api.UploadPartRequest{
		Key: &u.Key, UploadId: &u.ID, PartNumber: new(int32(1)), ChecksumCRC32: new("y/Q5Jg=="),
		Body: io.NopCloser(strings.NewReader("123456789")), ContentLength: new(int64(9)),
	}
	r := &request{call: &aws.Call{}, bucket: b, params: paramsOf(put), upload: &u}
	part, err := s.uploadPart(ctx, r, put)
	require.NoError(t, err)

	parts := []api.CompletedPart{{PartNumber: put.PartNumber, ETag: part.ETag, ChecksumCRC32: part.ChecksumCRC32}}
	done, err := s.completeMultipartUpload(ctx, r, &api.CompleteMultipartUploadRequest{
		Key: &u.Key, UploadId: &u.ID, MultipartUpload: &api.CompletedMultipartUpload{Parts: parts},
	})

	require.NoError(t, err)
	assert.Equal(t, put.ChecksumCRC32, done.ChecksumCRC32)
}

// oneUser binds every policy to the user that it has at the time.
type oneUser struct {
	iamapi.Principals
	id string
}

func (u *oneUser) BindPolicy(context.Context, string) (map[string]string, error) {
	return map[string]string{"user": u.id}, nil
}

func TestBindPolicies_BindsPolicyOfEarlierReleaseOnce(t *testing.T) {
	s, ctx := newTestService(t), t.Context()
	user := &oneUser{}
	s.host.Principals = user
	b := claimed(t, s, alice, "upgraded")
	require.NoError(t, s.update(ctx, b, func(b *bucket) error { b.Policy = "stored"; return nil }))

	for _, user.id = range []string{"AIDAFIRST", "AIDASECOND"} {
		require.NoError(t, s.bindPolicies(ctx))
		on, err := s.Policy(ctx, arnOf(b.Name, ""))
		require.NoError(t, err)
		assert.Equal(t, "stored", on.Document)
		assert.Equal(t, map[string]string{"user": "AIDAFIRST"}, on.PrincipalIDs)
	}
}

func TestBindPolicies_PolicyReplacedByEarlierRelease(t *testing.T) {
	s, ctx := newTestService(t), t.Context()
	user := &oneUser{}
	s.host.Principals = user
	b := claimed(t, s, alice, "mixed")
	for _, user.id = range []string{"AIDAFIRST", "AIDASECOND"} {
		// An earlier release keeps the members of the record that it does not know.
		require.NoError(t, s.update(ctx, b, func(b *bucket) error {
			b.Policy = "for " + user.id
			return nil
		}))
		on, err := s.Policy(ctx, arnOf(b.Name, ""))
		require.NoError(t, err)
		assert.Nil(t, on.PrincipalIDs)

		require.NoError(t, s.bindPolicies(ctx))
		on, err = s.Policy(ctx, arnOf(b.Name, ""))
		require.NoError(t, err)
		assert.Equal(t, map[string]string{"user": user.id}, on.PrincipalIDs)
	}
}
