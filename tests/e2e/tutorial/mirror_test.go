package tutorial

import (
	"compress/gzip"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netns"
)

const (
	mirrorName = "mirror.test"
	mirrorAddr = "192.0.2.1"
	hostAddr   = "192.0.2.2"
	// baseImage is the image of the Dockerfile that scripts/host-root has a stand-in for.
	baseImage = "library/python:3.13-slim"
)

// newNetwork returns the path of a network namespace whose only neighbour is the mirror, with its DNS server.
func newNetwork(t *testing.T) string {
	handler := newMirror(t)

	// New namespaces apply to this thread, and to the programs and sockets that it creates.
	runtime.LockOSThread()
	original, err := netns.Get()
	require.NoError(t, err)
	defer func() {
		require.NoError(t, netns.Set(original))
		require.NoError(t, original.Close())
		runtime.UnlockOSThread()
	}()
	enterNew := func() string {
		namespace, err := netns.New()
		require.NoError(t, err)
		t.Cleanup(func() { _ = namespace.Close() })
		return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), namespace)
	}

	mirror := enterNew()
	web, err := net.Listen("tcp4", ":80")
	require.NoError(t, err)
	t.Cleanup(func() { _ = web.Close() })
	go func() { _ = http.Serve(web, handler) }()
	queries, err := net.ListenPacket("udp4", ":53")
	require.NoError(t, err)
	t.Cleanup(func() { _ = queries.Close() })
	go func() { _ = dns.ActivateAndServe(nil, queries, dns.HandlerFunc(resolveMirror)) }()

	host := enterNew()
	run(t, "ip", "link", "add", "eth0", "up", "type", "veth", "peer", "name", "eth0", "netns", mirror)
	run(t, "nsenter", "--net="+mirror, "ip", "address", "add", mirrorAddr+"/24", "dev", "eth0")
	run(t, "nsenter", "--net="+mirror, "ip", "link", "set", "eth0", "up")
	run(t, "ip", "address", "add", hostAddr+"/24", "dev", "eth0")
	run(t, "ip", "route", "add", "default", "via", mirrorAddr)
	return host
}

// resolveMirror knows the mirror's name and no other.
func resolveMirror(w dns.ResponseWriter, query *dns.Msg) {
	response := new(dns.Msg).SetReply(query)
	response.RecursionAvailable = true
	if query.IsEdns0() != nil {
		response.SetEdns0(dns.DefaultMsgSize, false)
	}
	switch question := query.Question[0]; {
	case !strings.EqualFold(question.Name, mirrorName+"."):
		response.Rcode = dns.RcodeNameError
	case question.Qtype == dns.TypeA:
		header := dns.RR_Header{Name: question.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}
		response.Answer = []dns.RR{&dns.A{Hdr: header, A: net.ParseIP(mirrorAddr)}}
	}
	_ = w.WriteMsg(response) // the client retries
}

// newMirror serves Debian's packages from the real host's apt sources, the base image, and Python's packages.
func newMirror(t *testing.T) http.Handler {
	mux := http.NewServeMux()
	for path, label := range map[string]string{"/debian": "Debian", "/debian-security": "Debian-Security"} {
		sources := strings.Fields(run(t, "apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: "+label))
		require.NotEmpty(t, sources, "apt has no source labelled %s: run apt-get update on a Debian host", label)
		archive, err := url.Parse(sources[0])
		require.NoError(t, err)
		proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(archive) }}
		mux.Handle("GET "+path+"/", http.StripPrefix(path, proxy))
	}

	wheels := t.TempDir()
	run(t, "scripts/tool-install", "notes-libraries") // for its pip
	run(t, ".tools/pip/bin/pip", "download", "--quiet", "--only-binary=:all:", "--python-version=3.13",
		"--dest", wheels, "--requirement", "examples/notes/requirements.txt")
	mux.Handle("/wheels/", http.StripPrefix("/wheels", http.FileServer(http.Dir(wheels))))

	mux.Handle("/v2/", registry.New(registry.Logger(slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo))))
	local := httptest.NewServer(mux)
	defer local.Close()
	tag, err := name.NewTag(local.Listener.Addr().String() + "/" + baseImage)
	require.NoError(t, err)
	require.NoError(t, remote.Write(tag, pythonImage(t)))
	return mux
}

// pythonImage returns the stand-in for the base image. Its pip installs from the mirror.
func pythonImage(t *testing.T) v1.Image {
	run(t, "scripts/host-root", "python", ".tools/host-python")
	file := filepath.Join(t.TempDir(), "python.tar")
	run(t, "tar", "-cf", file, "--exclude=./dev/*", "-C", ".tools/host-python", ".")
	layer, err := tarball.LayerFromFile(file, tarball.WithCompressionLevel(gzip.NoCompression))
	require.NoError(t, err)
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS:           "linux",
		Architecture: runtime.GOARCH,
		RootFS:       v1.RootFS{Type: "layers"},
		Config: v1.Config{Env: []string{
			"PATH=/usr/local/bin:/usr/bin:/bin",
			"PIP_NO_INDEX=1",
			"PIP_FIND_LINKS=http://" + mirrorName + "/wheels/",
			"PIP_TRUSTED_HOST=" + mirrorName,
		}},
	})
	require.NoError(t, err)
	image, err = mutate.AppendLayers(image, layer)
	require.NoError(t, err)
	return image
}
