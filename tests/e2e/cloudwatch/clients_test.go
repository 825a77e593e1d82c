package cloudwatch

import (
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// The clients are installed into temporary directories, so that they are no dependencies of the repository.
const (
	boto3Package = "boto3==1.45.15"
	goSDKPackage = "github.com/aws/aws-sdk-go-v2/service/cloudwatch@v1.79.2"
)

// install copies a folder of testdata to a new directory, and runs commands there with the test's own environment.
func install(t *testing.T, folder string, commands ...[]string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(folder)))
	for _, command := range commands {
		cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%v: %s", command, out)
	}
	return dir
}

func TestClients(t *testing.T) {
	testkit.RequireFull(t)
	node := cloud.Start(t, cloud.Options{Binary: binary})
	run := func(t *testing.T, script string) {
		ran := node.Shell("export AWS_EC2_METADATA_DISABLED=true; " + script + " " + node.Endpoint())
		require.Zero(t, ran.Status, "%s%s", ran.Stdout, ran.Stderr)
	}

	t.Run("Python", func(t *testing.T) {
		dir := install(t, "testdata")
		cmd := exec.CommandContext(t.Context(), "../../../scripts/python-install", "venv", dir+"/venv", boto3Package)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		run(t, fmt.Sprintf("%[1]q/venv/bin/python %[1]q/boto3_client.py", dir))
	})

	t.Run("Go", func(t *testing.T) {
		dir := install(t, "testdata/gosdk",
			[]string{"go", "mod", "init", "gosdk"},
			[]string{"go", "get", goSDKPackage},
			[]string{"go", "build", "-mod=mod", "-o", "gosdk", "."})
		key := node.CreateAccount("go")
		run(t, fmt.Sprintf("KEY_ID=%q KEY_SECRET=%q %q/gosdk", key.ID, key.Secret, dir))
	})
}
