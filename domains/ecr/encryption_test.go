package ecr

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/kms/kmstest"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecr"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

func (g *rig) createEncrypted(encryptionType string, key *string) (*api.CreateRepositoryResponse, error) {
	ctx := hosted.WithCaller(g.t.Context(), hosted.Caller{URL: "http://localhost:9999"})
	return g.CreateRepository(ctx, &aws.Call{Account: alice}, &api.CreateRepositoryRequest{
		RepositoryName:          new("vault"),
		EncryptionConfiguration: &api.EncryptionConfiguration{EncryptionType: &encryptionType, KmsKey: key},
	})
}

func TestCreateRepository_BadEncryption(t *testing.T) {
	g := newRig(t)
	code := func(encryptionType string, key *string) string {
		_, err := g.createEncrypted(encryptionType, key)
		return codeOf(err)
	}
	assert.Equal(t, invalidParameter, code("AES256", new("alias/a")))
	assert.Equal(t, invalidParameter, code("KMS_DSSE", nil))
	assert.Equal(t, "KmsException", code("KMS", new("alias/none")))
	assert.Empty(t, code("KMS", nil))
	assert.Equal(t, "RepositoryAlreadyExistsException", code("KMS", nil))
	assert.Len(t, g.keys.(*kmstest.Fake).Grants(), 1)
	g.host.FormatEnabled = func(formats.Feature) bool { return false }
	assert.Equal(t, invalidParameter, code("KMS", nil))
}

func TestRepository_KMSKey(t *testing.T) {
	g, ctx := newRig(t), t.Context()
	keys := g.keys.(*kmstest.Fake)
	arn := keys.CreateKey(alice)
	created, err := g.createEncrypted("KMS", &arn)
	require.NoError(t, err)
	assert.Equal(t, arn, *created.Repository.EncryptionConfiguration.KmsKey)
	vault, err := g.repository(ctx, alice, "vault")
	require.NoError(t, err)
	web := g.create(alice)
	g.push(web, "latest", "{}")
	digest := g.push(vault, "latest", "{", "}")
	assert.Equal(t, 4, g.stored(), "equal content is not shared")
	config := digestOf([]byte("{}"))
	assert.Error(t, g.mount(ctx, web, vault, config))
	assert.Error(t, g.mount(ctx, vault, web, config))

	allow := func(context.Context, aws.Permission, aws.ResourcePolicy) error { return nil }
	resolved, err := g.Resolve(ctx, alice, "localhost:9999/vault", allow)
	require.NoError(t, err)
	keyed, err := objectstore.Encrypting(g.blobs, resolved.DataKey)
	require.NoError(t, err)
	for _, part := range resolved.Parts {
		stored := blob{Key: part.Key, Size: part.Size}
		assert.ErrorIs(t, copyBlob(ctx, io.Discard, g.blobs, stored), objectstore.ErrDataKey)
		assert.NoError(t, copyBlob(ctx, io.Discard, keyed, stored))
	}

	keys.Disable(arn)
	_, err = g.Resolve(ctx, alice, "localhost:9999/vault", allow)
	assert.Equal(t, "KmsException", codeOf(err))
	assert.Equal(t, "KmsException", codeOf(g.addPart(ctx, vault, g.begin(vault), strings.NewReader("x"), 1)))
	get := &api.BatchGetImageRequest{ImageIds: []api.ImageIdentifier{{ImageDigest: &digest}}}
	got, err := g.BatchGetImage(ctx, vault, get)
	require.NoError(t, err)
	assert.Empty(t, got.Images)
	require.Len(t, got.Failures, 1)
	assert.Equal(t, "KmsError", *got.Failures[0].FailureCode)

	require.NoError(t, g.deleteRepository(ctx, vault, true))
	g.after(time.Minute)
	assert.Equal(t, 2, g.stored())
	assert.Empty(t, keys.Grants())
}

func TestCreateRepository_StoredDespiteRejection(t *testing.T) {
	g := newRig(t)
	g.create(alice) // the first write creates the table
	g.gateway.RejectStoredWrite(kvstore.ErrConflict)
	_, err := g.createEncrypted("KMS", nil)
	assert.NoError(t, err)
	assert.Len(t, g.keys.(*kmstest.Fake).Grants(), 1)
}
