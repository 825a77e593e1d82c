package onenode

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/service/secretsmanager"
	"github.com/aws/aws-sdk-go/service/ssm"
	"github.com/aws/aws-sdk-go/service/sts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
)

func gunzip(t *testing.T, compressed []byte) []byte {
	t.Helper()
	reader, err := gzip.NewReader(bytes.NewReader(compressed))
	require.NoError(t, err)
	plain, err := io.ReadAll(reader)
	require.NoError(t, err)
	return plain
}

// supportBundle runs the command, checks that no file has one of the secrets, and returns the files by name.
func supportBundle(t *testing.T, node *cloud.Node, env, secrets []string, flags ...string) map[string]string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "bundle.tar.gz")
	result := node.SpinifexWith(env, append([]string{"support-bundle", path, "--cpu-seconds=1"}, flags...)...)
	require.Equal(t, 0, result.Status, result.Stderr)
	compressed, err := os.ReadFile(path)
	require.NoError(t, err)
	assert.Equal(t, 1, node.Spinifex("support-bundle", path).Status, "an existing file is not replaced")

	files := map[string]string{"stdout": result.Stdout}
	archive := tar.NewReader(bytes.NewReader(gunzip(t, compressed)))
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		require.NoError(t, err)
		content, err := io.ReadAll(archive)
		require.NoError(t, err)
		if strings.HasSuffix(header.Name, ".pprof") {
			content = gunzip(t, content)
		}
		_, name, _ := strings.Cut(header.Name, "/")
		files[name] = string(content)
	}
	for name, content := range files {
		for _, secret := range secrets {
			assert.False(t, strings.Contains(content, secret), "%s has %s", name, secret)
		}
	}
	return files
}

// plantSecrets gives the node secrets through its APIs, and returns those and its own.
func plantSecrets(t *testing.T, node *cloud.Node) []string {
	t.Helper()
	for _, kind := range []string{"String", "SecureString"} {
		_, err := ssm.New(node.Session()).PutParameter(&ssm.PutParameterInput{
			Name: new("/" + kind), Type: &kind, Value: new("planted-parameter"),
		})
		require.NoError(t, err)
	}
	_, err := ssm.New(node.Session()).PutParameter(&ssm.PutParameterInput{
		Name: new("/refused"), Type: new("String"), Value: new("planted-refused"), AllowedPattern: new(`^\d+$`),
	})
	require.Error(t, err)
	_, err = secretsmanager.New(node.Session()).CreateSecret(&secretsmanager.CreateSecretInput{
		Name: new("database"), SecretString: new("planted-secret"),
	})
	require.NoError(t, err)
	session, err := sts.New(node.Session()).GetSessionToken(nil)
	require.NoError(t, err)
	temporary := session.Credentials
	key := cloud.Key{ID: *temporary.AccessKeyId, Secret: *temporary.SecretAccessKey, Token: *temporary.SessionToken}
	_, err = sts.New(node.As(t, key).Session()).GetCallerIdentity(nil)
	require.NoError(t, err)
	administrator, err := node.Session().Config.Credentials.Get()
	require.NoError(t, err)
	keyFile, err := os.ReadFile(filepath.Join(node.Dir, "keys", "sealing.key"))
	require.NoError(t, err)
	_, sealingKey, _ := strings.Cut(strings.TrimSpace(string(keyFile)), ":")
	require.NotEmpty(t, sealingKey)
	return []string{"planted", key.Secret, key.Token, administrator.SecretAccessKey, sealingKey}
}

func TestSupportBundle(t *testing.T) {
	t.Parallel()
	node := cloud.Start(t, cloud.Options{Binary: binary, Env: []string{"SPINIFEX_TELEMETRY_PROFILER=on"}})
	secrets := plantSecrets(t, node)
	// The node's own debug log goes in, with lines such as a careless library might add.
	log := filepath.Join(t.TempDir(), "node.log")
	leaks := "token=" + secrets[2] + "\ndial postgres://admin:planted-url@db\nSecretAccessKey=" + secrets[3] + "\n"
	require.NoError(t, os.WriteFile(log, []byte(node.Log()+leaks), 0o600))
	for _, secret := range secrets {
		assert.NotContains(t, node.Log(), secret, "the node itself logs no secret")
	}

	files := supportBundle(t, node, []string{"UNRELATED=planted-variable"}, secrets, "--log", log)
	for name, want := range map[string]string{
		"version.txt":             "spinifex v",
		"settings.txt":            `awsgw.listen = "` + node.Gateway,
		"host.txt":                "MemTotal",
		"metrics.txt":             `action="PutParameter"`,
		"cluster-status.json":     "spinifex-sync",
		"locks-ls.json":           `"holder"`,
		"logs/1-node.log":         "action=CreateSecret",
		"profiles/goroutines.txt": "awsgw.(*Gateway).Run",
		"profiles/heap.pprof":     "inuse_space",
		"profiles/cpu.pprof":      "nanoseconds",
	} {
		assert.True(t, strings.Contains(files[name], want), "%s lacks %s; %s", name, want, files["problems.txt"])
	}
	assert.True(t, json.Valid([]byte(files["doctor.json"])), files["problems.txt"])

	node.Kill()
	files = supportBundle(t, node, []string{
		"SPINIFEX_OBJECTS_URL=http://" + node.Gateway + "/bucket", "SPINIFEX_OBJECTS_ACCESS_KEY_ID=id",
		"SPINIFEX_OBJECTS_SECRET_ACCESS_KEY=planted-setting",
	}, secrets, "--log", log)
	assert.Contains(t, files["settings.txt"], "objects.secret_access_key")
	assert.Contains(t, files, "logs/1-node.log")
	assert.Contains(t, files["problems.txt"], "doctor.json: spinifex: spinifex is not running")
	assert.Contains(t, files["stdout"], "metrics.txt")

	files = supportBundle(t, node, []string{"SPINIFEX_LOCKS_TTL=planted-by-mistake"}, secrets)
	assert.Contains(t, files["problems.txt"], "the configuration cannot be loaded")
	assert.Contains(t, files, "host.txt")
}
