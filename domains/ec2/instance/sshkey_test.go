package instance

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Keys and fingerprints are checked with the commands from AWS's user guide.
func TestKeyPairs_MatchOpenSSHAndOpenSSL(t *testing.T) {
	dir := t.TempDir()
	shell := func(script string) string {
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
		cmd.Dir = dir
		out, err := cmd.Output()
		require.NoError(t, err, script)
		return string(out)
	}
	for typ, fingerprints := range map[string][2]string{
		"rsa": {"openssl pkcs8 -in key -outform DER -topk8 -nocrypt | openssl sha1 -c",
			"openssl rsa -in key -pubout -outform DER | openssl md5 -c"},
		"ed25519": {"ssh-keygen -l -f key", "ssh-keygen -l -f key"},
	} {
		created, private, err := generateKey(typ)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "key"), private, 0o600))
		require.NotEmpty(t, created.Fingerprint)
		assert.Contains(t, shell(fingerprints[0]), strings.TrimRight(created.Fingerprint, "="))
		for _, public := range []string{shell("ssh-keygen -y -f key"), shell("ssh-keygen -e -f key")} {
			imported, err := parseKey([]byte("\ufeff" + strings.ReplaceAll(public, "\n", "\r\n")))
			require.NoError(t, err, public)
			assert.Equal(t, created.PublicKey, imported.PublicKey)
			assert.Contains(t, shell(fingerprints[1]), strings.TrimRight(imported.Fingerprint, "="))
		}
		for material, why := range map[string]string{
			string(private): "private key", "\xff\xfes\x00": "UTF-16", "": "expected a line",
			created.PublicKey + "\n" + created.PublicKey: "exactly one key",
			"no-pty " + created.PublicKey:                "without options",
		} {
			_, err := parseKey([]byte(material))
			assert.ErrorContains(t, err, why)
		}
	}
}
