package podapi

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/apiaccess"
)

// applyTo runs apply on a bundle with an empty root file system, and returns its path and its config.json.
func applyTo(t *testing.T, config string) (bundle, result string, err error) {
	bundle = t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(bundle, "rootfs"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(bundle, "config.json"), []byte(config), 0o600))
	err = apply(bundle, apiaccess.Document{URL: "https://api.test", Region: "r-1", CA: "cloud root"})
	return bundle, readFile(t, bundle, "config.json"), err
}

func readFile(t *testing.T, path ...string) string {
	text, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return string(text)
}

func TestApply_ReplacesWebhookURL(t *testing.T) {
	volume := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(volume, "ca-certificates.crt"), []byte("mounted roots"), 0o600))
	bundle, config, err := applyTo(t, `{"future":18446744073709551615,
		"process":{"env":["AWS_ENDPOINT_URL=http://169.254.170.1"]},
		"mounts":[{"destination":"/etc/ssl/certs","source":"`+volume+`"}]}`)
	require.NoError(t, err)

	assert.Contains(t, config, `"AWS_ENDPOINT_URL=https://api.test"`)
	assert.NotContains(t, config, "169.254.170.1")
	assert.Contains(t, config, `"AWS_REGION=r-1"`)
	assert.Contains(t, config, `"future":18446744073709551615`)
	assert.Equal(t, "mounted roots\ncloud root", readFile(t, bundle, "rootfs/etc/spinifex/ca-bundle.pem"))
}

func TestApply_KeepsUserSettings(t *testing.T) {
	_, config, err := applyTo(t,
		`{"process":{"env":["AWS_ENDPOINT_URL=http://169.254.170.1","AWS_CA_BUNDLE=/own","AWS_DEFAULT_REGION=own"]}}`)
	require.NoError(t, err)
	assert.NotContains(t, config, "https://api.test")
	assert.NotContains(t, config, "r-1")
}

func TestApply_VolumeCoversDirectory(t *testing.T) {
	const original = `{"process":{},"mounts":[{"destination":"/etc","source":"/volume"}]}`
	_, config, err := applyTo(t, original)
	assert.ErrorContains(t, err, "a volume is mounted over /etc/spinifex")
	assert.Equal(t, original, config)
}

func TestContainerFiles_SymbolicLinks(t *testing.T) {
	files := containerFiles{root: t.TempDir()}
	outside := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(outside, []byte("the node's"), 0o600))
	require.NoError(t, os.Mkdir(filepath.Join(files.root, "pki"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(files.root, "pki/roots"), []byte("roots"), 0o600))
	for link, target := range map[string]string{
		"certs": "/pki", "pki/relative": "absolute", "pki/absolute": "/pki/roots", "loop": "/loop", "outside": outside,
	} {
		require.NoError(t, os.Symlink(target, filepath.Join(files.root, link)))
	}
	assert.Equal(t, "roots", string(files.read("/certs/relative")))
	assert.Nil(t, files.read("/loop"))
	assert.Nil(t, files.read("/outside"))
}
