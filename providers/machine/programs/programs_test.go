package programs

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const binaries = "v1.34.3/bin/linux/" + runtime.GOARCH + "/"

func mirrored(t *testing.T, changed map[string]string) Store {
	files := fstest.MapFS{}
	for _, name := range kubernetesPrograms {
		files[binaries+name] = &fstest.MapFile{Data: []byte(name)}
		files[binaries+name+".sha256"] = &fstest.MapFile{Data: fmt.Appendf(nil, "\ufeff%x  %s\r\n", sha256.Sum256([]byte(name)), name)}
	}
	for name, text := range changed {
		files[name].Data = []byte(text)
	}
	mirror := httptest.NewServer(http.FileServerFS(files))
	t.Cleanup(mirror.Close)
	return Store{Cache: t.TempDir(), Installed: t.TempDir(), Mirror: mirror.URL}
}

func read(t *testing.T, s Store, set, program string) string {
	dir, err := s.Dir(t.Context(), set, func(string) {})
	if err != nil {
		return err.Error()
	}
	text, err := os.ReadFile(filepath.Join(dir, program))
	require.NoError(t, err)
	return string(text)
}

func TestAReleaseIsDownloadedOnceAndCanBeSuppliedToOthers(t *testing.T) {
	s := mirrored(t, nil)
	assert.Equal(t, "kubelet", read(t, s, "kubernetes-1.34", "kubelet"))
	assert.Contains(t, read(t, s, "kubernetes-1.33", "kubelet"), "404")
	assert.Contains(t, read(t, s, "kubernetes-../x", "kubelet"), "want")
	s.Mirror += "/gone"
	assert.Equal(t, "kubelet", read(t, s, "kubernetes-1.34", "kubelet"))

	s.Supplied, s.Cache = s.Cache, t.TempDir()
	require.NoError(t, os.Symlink("kubernetes-1.34.3", filepath.Join(s.Supplied, "kubernetes-1.34")))
	assert.Equal(t, "kubelet", read(t, s, "kubernetes-1.34", "kubelet"))
	require.NoError(t, os.Chmod(filepath.Join(s.Supplied, "kubernetes-1.34/kube-proxy"), 0o700))
	assert.Contains(t, read(t, s, "kubernetes-1.34", "kubelet"), "kube-proxy must be readable")
}

func TestABadReleaseLeavesNothing(t *testing.T) {
	for want, changed := range map[string]map[string]string{
		"SHA-256": {binaries + "kube-proxy": "damaged"},
		"EOF":     {binaries + "kubelet.sha256": ""},
	} {
		s := mirrored(t, changed)
		assert.Contains(t, read(t, s, "kubernetes-1.34", "kubelet"), want)
		left, err := os.ReadDir(s.Cache)
		require.NoError(t, err)
		assert.Empty(t, left)
	}
}

func TestKineFollowsTheInstallation(t *testing.T) {
	s := mirrored(t, nil)
	assert.Contains(t, read(t, s, Kine, Kine), "make kine")
	for _, build := range []string{"old", "newer"} {
		require.NoError(t, os.WriteFile(filepath.Join(s.Installed, Kine), []byte(build), 0o700))
		assert.Equal(t, build, read(t, s, Kine, Kine))
	}
}
