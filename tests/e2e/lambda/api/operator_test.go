package api

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	sdk "github.com/aws/aws-sdk-go/service/lambda"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// operate runs an operator's command, which must succeed, and returns its output.
func operate(t *testing.T, n *cloud.Node, args ...string) string {
	t.Helper()
	r := n.Spinifex(args...)
	require.Zero(t, r.Status, "%s%s", r.Stdout, r.Stderr)
	return r.Stdout
}

func (f *fixture) publishLayer(name string) (*sdk.PublishLayerVersionOutput, error) {
	content := &sdk.LayerVersionContentInput{ZipFile: zipOf(f.t, name, nil)}
	return f.PublishLayerVersion(&sdk.PublishLayerVersionInput{LayerName: &name, Content: content})
}

func testQuotas(t *testing.T, n *cloud.Node) {
	const exceeded = "CodeStorageExceededException"
	f := newFixture(t, n.As(t, n.CreateAccount("quotas")))
	for _, dimension := range []string{"lambda.functions", "lambda.layer-versions"} {
		operate(t, n, "quota", "set", f.node.Account, dimension, "1", "--reason", "test")
	}
	must(f.CreateFunction(f.input("first")))(t)
	assert.ErrorContains(t, errOf(f.CreateFunction(f.input("second"))), exceeded)
	must(f.publishLayer("first"))(t)
	assert.ErrorContains(t, errOf(f.publishLayer("first")), exceeded)

	must(f.DeleteFunction(&sdk.DeleteFunctionInput{FunctionName: new("first")}))(t)
	testkit.Eventually(t, cloud.StartTimeout, func() (bool, string) {
		_, err := f.CreateFunction(f.input("second"))
		return err == nil, fmt.Sprint(err)
	})
}

// testRestore restores a complete backup into a cloud that lacks the function's runtime, and deletes the account there.
// It must be the first test that stores code.
func testRestore(t *testing.T, n *cloud.Node) {
	key := n.CreateAccount("restore")
	f := newFixture(t, n.As(t, key))
	layer := must(f.publishLayer("kept"))(t)
	in := f.input("kept")
	in.Runtime = new(addedRuntime)
	in.Environment = &sdk.Environment{Variables: map[string]*string{"TOKEN": new("sealed")}}
	in.Layers = []*string{layer.LayerVersionArn}
	in.Publish = new(true)
	must(f.CreateFunction(in))(t)
	latest := zipOf(t, "bootstrap", []byte("latest"))
	must(f.UpdateFunctionCode(&sdk.UpdateFunctionCodeInput{FunctionName: in.FunctionName, ZipFile: latest}))(t)
	alias := &sdk.CreateAliasInput{FunctionName: in.FunctionName, Name: new("live"), FunctionVersion: new("1")}
	must(f.CreateAlias(alias))(t)

	repository := t.TempDir()
	operate(t, n, "backups", "create", repository)
	restored := cloud.New(t, cloud.Options{Binary: binary, TTL: "3s", Env: []string{"SPINIFEX_OBJECTS_SWEEP_AFTER=1s"}})
	operate(t, restored, "restore", repository, "--key", filepath.Join(n.Dir, "keys", "sealing.key"))
	restored.Start()
	restored.WaitReady()

	client := sdk.New(restored.As(t, key).Session())
	for name, code := range map[string][]byte{"kept": latest, "kept:live": in.Code.ZipFile} {
		got := must(client.GetFunction(&sdk.GetFunctionInput{FunctionName: &name}))(t)
		assert.Equal(t, in.Environment.Variables, got.Configuration.Environment.Variables)
		assert.Equal(t, code, download(t, restored, *got.Code.Location, http.StatusOK))
	}
	got := must(client.GetLayerVersionByArn(&sdk.GetLayerVersionByArnInput{Arn: layer.LayerVersionArn}))(t)
	assert.Equal(t, zipOf(t, "kept", nil), download(t, restored, *got.Content.Location, http.StatusOK))
	testkit.Eventually(t, cloud.StartTimeout, func() (bool, string) {
		report := restored.Spinifex("doctor").Stdout
		return strings.Contains(report, "uses the runtime "+addedRuntime), report
	})

	require.Equal(t, 3, countZipFiles(t, restored), "one each for the function, its version and the layer")
	operate(t, restored, "account", "delete", key.Account, "--yes", "--wait=false")
	testkit.Eventually(t, cloud.StartTimeout, func() (bool, string) {
		r := restored.Spinifex("gc")
		left := countZipFiles(t, restored)
		return left == 0, fmt.Sprintf("%d zip files are left: %s%s", left, r.Stdout, r.Stderr)
	})
}

func countZipFiles(t *testing.T, n *cloud.Node) (count int) {
	store := os.DirFS(filepath.Join(n.Dir, "objects", "files"))
	require.NoError(t, fs.WalkDir(store, "lambda", func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			count++
		}
		return err
	}))
	return count
}
