package lambda

import (
	"archive/zip"
	"bytes"
	"context"
	"log/slog"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ecr/ecrapi"
	"github.com/mulgadc/spinifex/domains/kms/kmstest"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/aws/awstest"
	cloudconfig "github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/objectstore"
	"github.com/mulgadc/spinifex/providers/objectstore/files"
	"github.com/mulgadc/spinifex/providers/runtimes"
)

const (
	testAccount = "111111111111"
	testRegion  = "us-east-1"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// rig is a service in virtual time, with a fake KMS, a fake registry and an object store in a directory.
type rig struct {
	*Service
	t    *testing.T
	call *aws.Call
	kms  *kmstest.Fake
}

// oneImage is a registry in which every reference means the same image.
type oneImage struct{}

func (oneImage) Resolve(context.Context, string, string, aws.Permit) (*ecrapi.Image, error) {
	return &ecrapi.Image{Reference: "registry.test/app@sha256:abc"}, nil
}

func withRig(t *testing.T, test func(t *testing.T, r *rig)) {
	testkit.Bubble(t, func(t *testing.T) {
		_, _, js := testkit.StartTestJetStream(t)
		sealer, err := seal.LoadOrCreate(t.TempDir() + "/key")
		require.NoError(t, err)
		bucket := kvstore.Open(js, Bucket)
		host := domainapi.Host{
			Config:        &cloudconfig.Config{},
			Region:        testRegion,
			Bucket:        func(string) *kvstore.Bucket { return bucket },
			Blobs:         files.New(t.TempDir(), func(int64) int64 { return 0 }),
			FormatEnabled: func(formats.Feature) bool { return true },
			Calls:         &awstest.Invoker{Region: testRegion},
			Sealer:        sealer,
			Log:           slog.New(slog.DiscardHandler),
		}
		call := &aws.Call{Account: testAccount, Region: testRegion, Principal: aws.IAMARN(testAccount, "root")}
		r := &rig{Service: New(host, oneImage{}, true), t: t, call: call, kms: kmstest.New()}
		r.keys = r.kms
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { _ = r.records.Run(ctx) })
		t.Cleanup(func() {
			cancel()
			running.Wait()
		})
		test(t, r)
	})
}

func zipOf(t *testing.T, headers ...*zip.FileHeader) []byte {
	var buffer bytes.Buffer
	archive := zip.NewWriter(&buffer)
	for _, header := range headers {
		_, err := archive.CreateRaw(header)
		require.NoError(t, err)
	}
	require.NoError(t, archive.Close())
	return buffer.Bytes()
}

func (r *rig) request() *api.CreateFunctionRequest {
	return &api.CreateFunctionRequest{
		FunctionName: new("web"),
		Role:         new(aws.IAMARN(testAccount, "role/web")),
		Runtime:      new(runtimes.Provided),
		Handler:      new("bootstrap"),
		Code:         &api.FunctionCode{ZipFile: zipOf(r.t, &zip.FileHeader{Name: "bootstrap"})},
	}
}

func (r *rig) create(in *api.CreateFunctionRequest) {
	r.t.Helper()
	_, err := r.CreateFunction(r.t.Context(), r.call, in)
	require.NoError(r.t, err)
}

// publishChange changes the function web and publishes it.
func (r *rig) publishChange() {
	r.t.Helper()
	_, err := r.UpdateFunctionConfiguration(r.t.Context(), r.call, &changes{FunctionName: new("web")})
	require.NoError(r.t, err)
	_, err = r.PublishVersion(r.t.Context(), r.call, &api.PublishVersionRequest{FunctionName: new("web")})
	require.NoError(r.t, err)
}

func (r *rig) resolveWeb(qualifier string) *lambdaapi.Target {
	r.t.Helper()
	target, err := r.Catalog().Resolve(r.t.Context(), testAccount, "web", qualifier)
	require.NoError(r.t, err)
	return target
}

func (r *rig) storedBlobs() (keys []string) {
	require.NoError(r.t, r.host.Blobs.List(r.t.Context(), blobPrefix, func(info objectstore.Info) error {
		keys = append(keys, info.Key)
		return nil
	}))
	return keys
}

func (r *rig) namedBlobs() (keys []string) {
	require.NoError(r.t, r.blobOwner().Named(r.t.Context(), func(key string) { keys = append(keys, key) }))
	return distinct(keys)
}
