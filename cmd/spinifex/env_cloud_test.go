package main

import (
	"io/fs"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/roles/awsgw"
)

func TestOwnOrService(t *testing.T) {
	dataDir := t.TempDir()
	sharedDir := t.TempDir()
	gateway := httptest.NewServer(nil) // both clouds have this endpoint, as with the default settings
	defer gateway.Close()
	write := func(dir string) awsgw.ClientConfig {
		client, err := awsgw.WriteClientConfig(dir, awsgw.ClientCredentials{
			AccessKeyID: "AKIA1", SecretAccessKey: "s3cret", Region: "us-east-1", Endpoint: gateway.URL,
		})
		require.NoError(t, err)
		return client
	}
	chosen := func() awsgw.ClientConfig {
		client, err := new(app).ownOrService(dataDir, sharedDir)
		require.NoError(t, err)
		return client
	}

	_, err := new(app).ownOrService(dataDir, sharedDir)
	require.ErrorIs(t, err, fs.ErrNotExist)

	service := write(sharedDir)
	assert.Equal(t, service, chosen(), "the user has no cloud")

	own := write(filepath.Join(dataDir, "aws"))
	running, err := node.OpenDataDir(dataDir, node.RoleAWSGW)
	require.NoError(t, err)
	assert.Equal(t, own, chosen(), "the user's cloud is running")

	require.NoError(t, running.Close())
	assert.Equal(t, service, chosen(), "the user's cloud is stopped, and its process id is still in use")

	gateway.Close()
	assert.Equal(t, own, chosen(), "both are stopped")

	require.NoError(t, os.RemoveAll(sharedDir))
	assert.Equal(t, own, chosen(), "the machine has no service")
}
