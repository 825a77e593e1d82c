//go:build linux

package vpcd

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/apiaccess"
)

// The guest is a root directory with busybox and no CA store.
func TestVendorData_ApplyAndUndo(t *testing.T) {
	root := t.TempDir()
	busybox, err := os.ReadFile("/bin/busybox")
	require.NoError(t, err)
	const own = "PATH=/bin\nAWS_REGION=own\n"
	for name, content := range map[string]string{"bin/sh": string(busybox), "etc/environment": own, "dev/null": ""} {
		require.NoError(t, os.MkdirAll(filepath.Join(root, filepath.Dir(name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(content), 0o755))
	}
	for applet := range strings.FieldsSeq("cat grep mkdir rm sed") {
		require.NoError(t, os.Symlink("sh", filepath.Join(root, "bin", applet)))
	}
	run := func(script string) string {
		cmd := exec.Command("/bin/sh", "-c", script)
		cmd.Dir, cmd.Env = "/", []string{"PATH=/bin"}
		cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: root}
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}

	script := vendorData(apiaccess.Document{URL: "https://api.test", Region: "r-1", CA: "the\nroot\n"})
	assert.Contains(t, run(script), "install the package ca-certificates")
	environment := run("cat /etc/environment")
	assert.Contains(t, environment, own+"# BEGIN spinifex\nAWS_ENDPOINT_URL=https://api.test\nAWS_DEFAULT_REGION=r-1\n")
	assert.Equal(t, "mine r-1\nthe\nroot\n", run(`AWS_ENDPOINT_URL=mine; . /etc/profile.d/spinifex-guest-api.sh
		echo $AWS_ENDPOINT_URL $AWS_DEFAULT_REGION; cat $AWS_CA_BUNDLE`))
	run(script)
	assert.Equal(t, environment, run("cat /etc/environment"), "after a second boot")

	const usersFiles = "/etc/profile.d/spinifex.sh /usr/local/share/ca-certificates/spinifex.crt"
	run("for file in " + usersFiles + "; do echo own >$file; done")
	assert.Empty(t, run(vendorData(apiaccess.Document{})))
	assert.Equal(t, "own\nown\n", run("cat "+usersFiles))
	assert.Equal(t, own, run("cat /etc/environment"))
	assert.NoFileExists(t, filepath.Join(root, "etc/profile.d/spinifex-guest-api.sh"))
	assert.NoFileExists(t, filepath.Join(root, "usr/local/share/ca-certificates/spinifex-guest-api.crt"))
}
