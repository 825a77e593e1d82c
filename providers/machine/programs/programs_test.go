package programs

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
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
	assert.Contains(t, read(t, s, "kubernetes-../x", "kubelet"), "expected")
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

func TestDir_AddedRelease(t *testing.T) {
	mirror := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		version := strings.Split(r.URL.Path, "/")[1]
		if strings.HasSuffix(r.URL.Path, ".sha256") {
			fmt.Fprintf(w, "%x", sha256.Sum256([]byte(version)))
		} else {
			fmt.Fprint(w, version)
		}
	}))
	t.Cleanup(mirror.Close)
	s := Store{Cache: t.TempDir(), Mirror: mirror.URL}
	assert.Contains(t, read(t, s, "kubernetes-1.35", "kubelet"), "eks.releases")

	s.Added = []Release{{Version: "1.34.13"}, {Version: "1.35.2"}}
	assert.Equal(t, []Release{{Version: "1.35.2"}, {Version: "1.34.13"}, {Version: "1.33.4"}}, Releases(s.Added))
	assert.Equal(t, "v1.34.13", read(t, s, "kubernetes-1.34", "kubelet"))
	assert.Equal(t, "v1.35.2", read(t, s, "kubernetes-1.35", "kubelet"))

	pin := func(arch, content string) {
		s.Added[1].Digests = map[string]string{}
		for _, name := range kubernetesPrograms {
			s.Added[1].Digests[arch+"/"+name] = fmt.Sprintf("%x", sha256.Sum256([]byte(content)))
		}
	}
	pin(runtime.GOARCH, "other content")
	assert.Contains(t, read(t, s, "kubernetes-1.35", "kubelet"), "SHA-256", "neither mirror nor cache is trusted")
	pin("other", "v1.35.2")
	assert.Contains(t, read(t, s, "kubernetes-1.35", "kubelet"), "none for "+runtime.GOARCH)
	pin(runtime.GOARCH, "v1.35.2")
	assert.Equal(t, "v1.35.2", read(t, s, "kubernetes-1.35", "kubelet"))
}
