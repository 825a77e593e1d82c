package lambda

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"runtime"
	"testing"

	"github.com/aws/aws-sdk-go/service/ecr"
	"github.com/aws/aws-sdk-go/service/lambda"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/lambdalab"
)

const repository = "functions"

func checkImage(t *testing.T, lab *lambdalab.Lab) {
	uri := pushImage(t, lab)
	lab.Deploy("image", lambdalab.Behavior{}, func(in *lambda.CreateFunctionInput) {
		in.PackageType = new(lambda.PackageTypeImage)
		in.Code = &lambda.FunctionCode{ImageUri: &uri}
		in.Runtime = nil
		in.Handler = nil
	})
	echo := lab.Echo("image", `{"from":"image"}`)
	assert.JSONEq(t, `{"from":"image"}`, string(echo.Event))
	assert.Equal(t, "yes", echo.Env["FROM_IMAGE"])
}

// pushImage pushes an image that has only the test function, and returns its URI.
func pushImage(t *testing.T, lab *lambdalab.Lab) string {
	program, err := os.ReadFile(lab.Program)
	require.NoError(t, err)
	var layer bytes.Buffer
	archive := tar.NewWriter(&layer)
	require.NoError(t, archive.WriteHeader(&tar.Header{Name: "function", Mode: 0o755, Size: int64(len(program))}))
	_, err = archive.Write(program)
	require.NoError(t, err)
	require.NoError(t, archive.Close())

	registry := ecr.New(lab.Node.Session())
	created, err := registry.CreateRepository(&ecr.CreateRepositoryInput{RepositoryName: new(repository)})
	require.NoError(t, err)
	layerDigest := uploadBlob(t, registry, layer.Bytes())
	config := fmt.Appendf(nil, `{"os": "linux", "architecture": %q,
		"config": {"Entrypoint": ["/function"], "Env": ["FROM_IMAGE=yes"]},
		"rootfs": {"type": "layers", "diff_ids": [%q]}}`, runtime.GOARCH, layerDigest)
	manifest := fmt.Sprintf(`{"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json",
		"config": {"mediaType": "application/vnd.oci.image.config.v1+json", "digest": %q, "size": %d},
		"layers": [{"mediaType": "application/vnd.oci.image.layer.v1.tar", "digest": %q, "size": %d}]}`,
		uploadBlob(t, registry, config), len(config), layerDigest, layer.Len())
	_, err = registry.PutImage(&ecr.PutImageInput{
		RepositoryName: new(repository), ImageTag: new("1"), ImageManifest: &manifest,
	})
	require.NoError(t, err)
	return *created.Repository.RepositoryUri + ":1"
}

func uploadBlob(t *testing.T, registry *ecr.ECR, blob []byte) (digest string) {
	upload, err := registry.InitiateLayerUpload(&ecr.InitiateLayerUploadInput{RepositoryName: new(repository)})
	require.NoError(t, err)
	_, err = registry.UploadLayerPart(&ecr.UploadLayerPartInput{
		RepositoryName: new(repository), UploadId: upload.UploadId, LayerPartBlob: blob,
		PartFirstByte: new(int64(0)), PartLastByte: new(int64(len(blob) - 1)),
	})
	require.NoError(t, err)
	digest = fmt.Sprintf("sha256:%x", sha256.Sum256(blob))
	_, err = registry.CompleteLayerUpload(&ecr.CompleteLayerUploadInput{
		RepositoryName: new(repository), UploadId: upload.UploadId, LayerDigests: []*string{&digest},
	})
	require.NoError(t, err)
	return digest
}
