package sqs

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
	celeryPackage = "celery[sqs]==5.7.0"
	boto3Package  = "boto3==1.45.15"
	goSDKPackage  = "github.com/aws/aws-sdk-go-v2/service/sqs@v1.55.2"
	jsSDKPackage  = "@aws-sdk/client-sqs@3.1193.0"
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
	endpoint := node.Endpoint()

	t.Run("Python", func(t *testing.T) {
		dir := install(t, "testdata")
		cmd := exec.CommandContext(t.Context(), "../../../scripts/python-install", "venv", dir+"/venv",
			celeryPackage, boto3Package)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		runScript(t, node, fmt.Sprintf("cd %q; venv/bin/python boto3_client.py %s", dir, endpoint))
		runScript(t, node, fmt.Sprintf("cd %q; RESULTS=%q venv/bin/python celery_app.py", dir, t.TempDir()))
	})

	t.Run("Go", func(t *testing.T) {
		dir := install(t, "testdata/gosdk",
			[]string{"go", "mod", "init", "gosdk"},
			[]string{"go", "get", goSDKPackage},
			[]string{"go", "build", "-mod=mod", "-o", "gosdk", "."})
		key := node.CreateAccount("go")
		runScript(t, node, fmt.Sprintf("KEY_ID=%q KEY_SECRET=%q %q/gosdk %s", key.ID, key.Secret, dir, endpoint))
	})

	t.Run("JavaScript", func(t *testing.T) {
		dir := install(t, "testdata",
			[]string{"npm", "install", "--prefix", ".", "--ignore-scripts", "--no-audit", "--no-fund", jsSDKPackage})
		runScript(t, node, fmt.Sprintf("node %q/client.mjs %s", dir, endpoint))
	})
}
