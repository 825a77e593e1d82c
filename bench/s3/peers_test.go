package s3

import (
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/aws/credentials"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/files"
)

// The servers that are compared.
const (
	onFiles   = "spinifex on files"
	bareFiles = "files alone"
	onSeaweed = "spinifex on SeaweedFS"
	seaweed   = "SeaweedFS alone"
	versity   = "versitygw"
)

var withVersity = flag.Bool("versitygw", true, "compare with versitygw, which takes minutes to build")

const (
	accessKey = "bench"
	usualLog  = "SPINIFEX_LOG_LEVEL=info"
)

func startPeers(b *testing.B) map[string]*client {
	binary, secret := build(b), rand.Text()
	keys := credentials.NewStaticCredentials(accessKey, secret, "")
	peers := map[string]*client{
		onFiles:   nodeClient(b, cloud.Start(b, cloud.Options{Binary: binary, Env: []string{usualLog}})),
		bareFiles: newClient(b, serveFiles(b), keys),
		seaweed:   newClient(b, startSeaweedFS(b, secret), keys),
	}
	if *withVersity {
		peers[versity] = newClient(b, startVersity(b, secret), keys)
	}
	peers[onSeaweed] = nodeClient(b, cloud.Start(b, cloud.Options{Binary: binary, Env: []string{
		usualLog, "SPINIFEX_OBJECTS_URL=" + peers[seaweed].url, "SPINIFEX_OBJECTS_ACCESS_KEY_ID=" + accessKey,
		"SPINIFEX_OBJECTS_SECRET_ACCESS_KEY=" + secret,
	}}))
	return peers
}

// serveFiles puts the default engine behind HTTP and nothing else: no signatures, no checksums, no index.
func serveFiles(b *testing.B) string {
	store, mux := files.New(b.TempDir(), nil), http.NewServeMux()
	mux.HandleFunc("PUT /bench", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("PUT /bench/{key}", func(w http.ResponseWriter, r *http.Request) {
		if _, err := store.Put(r.Context(), r.URL.Path[1:], r.Body, r.ContentLength); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	mux.HandleFunc("GET /bench/{key}", func(w http.ResponseWriter, r *http.Request) {
		blob, err := store.Get(r.Context(), r.URL.Path[1:], 0, objectstore.ToEnd)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		defer blob.Close()
		size, _, _ := strings.Cut(r.PathValue("key"), "-")
		w.Header().Set("Content-Length", size)
		_, _ = io.Copy(w, blob) // the client checks the length
	})
	server := httptest.NewServer(mux)
	b.Cleanup(server.Close)
	return server.URL
}

func startTool(b *testing.B, name string, env []string, args ...string) {
	root, err := process.Root()
	require.NoError(b, err)
	p, err := process.Start(process.Options{Path: filepath.Join(root, ".tools", "bin", name), Args: args, Env: env,
		Dir: b.TempDir()})
	require.NoError(b, err, "run scripts/tool-install %s", name)
	b.Cleanup(func() {
		if _ = p.Kill(); b.Failed() {
			b.Log(p.Output())
		}
	})
}

func startSeaweedFS(b *testing.B, secret string) string {
	ports := testkit.FreePorts(b, 8)
	args := []string{"server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-dir=.", "-master.telemetry=false",
		"-master.volumeSizeLimitMB=1024", "-volume.max=100", "-filer", "-s3", "-s3.port.iceberg=0",
		"-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"}
	for i, part := range []string{"s3", "master", "volume", "filer"} {
		args = append(args, fmt.Sprintf("-%s.port=%d", part, ports[i]), fmt.Sprintf("-%s.port.grpc=%d", part, ports[i+4]))
	}
	startTool(b, "weed", []string{"AWS_ACCESS_KEY_ID=" + accessKey, "AWS_SECRET_ACCESS_KEY=" + secret}, args...)
	return "http://127.0.0.1:" + strconv.Itoa(ports[0])
}

func startVersity(b *testing.B, secret string) string {
	addr := cloud.FreeAddr(b)
	startTool(b, "versitygw", []string{"ROOT_ACCESS_KEY=" + accessKey, "ROOT_SECRET_KEY=" + secret},
		"--port", addr, "--quiet", "--keep-alive", "posix", b.TempDir())
	return "http://" + addr
}
