package eks

import (
	"archive/tar"
	"bytes"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go/service/ecr"
	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/process"
)

var pushing sync.Mutex

// appImage returns an image in the cloud's registry with busybox and ./probe, whose default command is "probe serve".
func appImage(t *testing.T, c *cluster) string {
	pushing.Lock()
	defer pushing.Unlock()
	registry, app := ecr.New(c.Node.Session()), new("app")
	if found, err := registry.DescribeRepositories(&ecr.DescribeRepositoriesInput{RepositoryNames: []*string{app}}); err == nil {
		return *found.Repositories[0].RepositoryUri + ":1"
	}
	probe := elblab.Try(process.Build(t.Context(), t.TempDir(), "./tests/e2e/eks/probe")).Must(t)
	return pushImage(t, c, *app, map[string]string{"bin/probe": probe})
}

// pushImage creates a repository with an image of busybox and further programs, given by their paths in the image.
func pushImage(t *testing.T, c *cluster, repository string, programs map[string]string) string {
	registry := ecr.New(c.Node.Session())
	image := elblab.Try(mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: "linux", Architecture: runtime.GOARCH, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{Cmd: []string{"probe", "serve"}, Env: []string{"PATH=/bin", "AWS_EC2_METADATA_DISABLED=true"}},
	})).Must(t)
	layer := static.NewLayer(appFiles(t, programs), types.DockerUncompressedLayer)
	image = elblab.Try(mutate.AppendLayers(image, layer)).Must(t)
	created := elblab.Try(registry.CreateRepository(&ecr.CreateRepositoryInput{RepositoryName: &repository})).Must(t)
	uri := *created.Repository.RepositoryUri + ":1"
	token := elblab.Try(registry.GetAuthorizationToken(nil)).Must(t).AuthorizationData[0].AuthorizationToken
	require.NoError(t, remote.Write(elblab.Try(name.ParseReference(uri)).Must(t), image,
		remote.WithAuth(authn.FromConfig(authn.AuthConfig{Auth: *token})), remote.WithTransport(&http.Transport{TLSClientConfig: c.Node.TLS()})))
	return uri
}

func appFiles(t *testing.T, programs map[string]string) []byte {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	require.NoError(t, w.WriteHeader(&tar.Header{Name: "tmp/", Mode: 0o1777}))
	require.NoError(t, w.WriteHeader(&tar.Header{Name: "bin/", Mode: 0o755}))
	programs["bin/busybox"] = "/bin/busybox"
	for name, file := range programs {
		program := elblab.Try(os.ReadFile(file)).Must(t)
		require.NoError(t, w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(program))}))
		elblab.Try(w.Write(program)).Must(t)
	}
	for applet := range strings.FieldsSeq(string(elblab.Try(exec.Command("/bin/busybox", "--list").Output()).Must(t))) {
		if applet != "busybox" {
			require.NoError(t, w.WriteHeader(&tar.Header{Name: "bin/" + applet, Typeflag: tar.TypeSymlink, Linkname: "busybox"}))
		}
	}
	require.NoError(t, w.Close())
	return archive.Bytes()
}

// webManifest is a Deployment and a Service of type LoadBalancer, both named web.
func webManifest(image string, replicas int) string {
	return fmt.Sprintf(`apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: %d
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: main, image: %q, readinessProbe: {httpGet: {port: 8080}, periodSeconds: 2, timeoutSeconds: 5}}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: LoadBalancer, selector: {app: web}, ports: [{name: http, port: 80, targetPort: 8080}]}
`, replicas, image)
}
