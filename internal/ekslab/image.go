package ekslab

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/service/ecr"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/elblab"
)

const busybox = "/bin/busybox"

// pushBusybox creates a repository with an image of the host's busybox. It returns a name that depends on no host.
func (l *Lab) pushBusybox(t testing.TB, repository string) string {
	session := l.Node.Session()
	registry := ecr.New(session)
	elblab.Try(registry.CreateRepository(&ecr.CreateRepositoryInput{RepositoryName: &repository})).Must(t)
	layer := busyboxLayer(t)
	config := fmt.Appendf(nil, `{"os": "linux", "architecture": %q, "config": {"Env": ["PATH=/bin"]},
		"rootfs": {"type": "layers", "diff_ids": [%q]}}`, runtime.GOARCH, digest(layer))
	for _, blob := range [][]byte{layer, config} {
		uploadBlob(t, registry, repository, blob)
	}
	manifest := fmt.Sprintf(`{"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json",
		"config": {"mediaType": "application/vnd.oci.image.config.v1+json", "digest": %q, "size": %d},
		"layers": [{"mediaType": "application/vnd.oci.image.layer.v1.tar", "digest": %q, "size": %d}]}`,
		digest(config), len(config), digest(layer), len(layer))
	elblab.Try(registry.PutImage(&ecr.PutImageInput{
		RepositoryName: &repository, ImageTag: new("1"), ImageManifest: &manifest,
	})).Must(t)
	return fmt.Sprintf("%s.dkr.ecr.%s.amazonaws.com/%s:1", l.Node.Account, *session.Config.Region, repository)
}

func digest(blob []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(blob)) }

func uploadBlob(t testing.TB, registry *ecr.ECR, repository string, blob []byte) {
	begin := &ecr.InitiateLayerUploadInput{RepositoryName: &repository}
	upload := elblab.Try(registry.InitiateLayerUpload(begin)).Must(t).UploadId
	elblab.Try(registry.UploadLayerPart(&ecr.UploadLayerPartInput{
		RepositoryName: &repository, UploadId: upload, LayerPartBlob: blob,
		PartFirstByte: new(int64(0)), PartLastByte: new(int64(len(blob) - 1)),
	})).Must(t)
	elblab.Try(registry.CompleteLayerUpload(&ecr.CompleteLayerUploadInput{
		RepositoryName: &repository, UploadId: upload, LayerDigests: []*string{new(digest(blob))},
	})).Must(t)
}

func busyboxLayer(t testing.TB) []byte {
	program := elblab.Try(os.ReadFile(busybox)).Must(t)
	applets := elblab.Try(exec.Command(busybox, "--list").Output()).Must(t)
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	require.NoError(t, w.WriteHeader(&tar.Header{Name: "tmp/", Mode: 0o1777}))
	require.NoError(t, w.WriteHeader(&tar.Header{Name: "bin/", Mode: 0o755}))
	require.NoError(t, w.WriteHeader(&tar.Header{Name: "bin/busybox", Mode: 0o755, Size: int64(len(program))}))
	elblab.Try(w.Write(program)).Must(t)
	for applet := range strings.FieldsSeq(string(applets)) {
		if applet != "busybox" {
			link := &tar.Header{Name: "bin/" + applet, Typeflag: tar.TypeSymlink, Linkname: "busybox"}
			require.NoError(t, w.WriteHeader(link))
		}
	}
	require.NoError(t, w.Close())
	return archive.Bytes()
}
