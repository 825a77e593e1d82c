package ecr

import (
	"crypto/rand"
	"encoding/base64"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	sdk "github.com/aws/aws-sdk-go/service/ecr"
	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/validate"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

func TestRegistry(t *testing.T) {
	if testkit.IncludeFull(t, "ThreeNodes") {
		t.Run("three-nodes", anImageSurvivesTheNodeThatTookIt)
	}
	n := cloud.Start(t, cloud.Options{Binary: binary})
	key := n.CreateAccount("tests")
	for name, test := range map[string]func(*testing.T, *repository){
		"skopeo": skopeoPushesAndPulls, "conformance": theOCIsSuitePasses, "tags": tagsMoveUnlessImmutable,
		"index": anIndexHoldsItsImages, "layers": theAPIUploadsALayer, "access": policiesDecideEachRequest,
		"settings": lifecyclePoliciesAndTagsAreKept, "kms": repositoryUsesItsKMSKey,
		"registry-policy": registryPolicyIsEnforced, "scanning": imagesAreReportedAsNotScanned,
		"replication": replicationRulesAreRejected,
	} {
		t.Run(name, func(t *testing.T) { test(t, newRepository(t, n.As(t, key))) })
	}
}

func must[T any](out T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		require.NoError(t, err)
		return out
	}
}

func errOf[T any](_ T, err error) error { return err }

// repository is a repository as one client sees it. It pushes and pulls with the library of crane.
type repository struct {
	*sdk.ECR
	t             *testing.T
	node          *cloud.Node
	name, arn     *string
	uri, password string
}

func newRepository(t *testing.T, n *cloud.Node) *repository {
	r := repository{t: t, name: new("team/" + strings.ToLower(rand.Text()))}.as(n)
	made := must(r.CreateRepository(&sdk.CreateRepositoryInput{RepositoryName: r.name}))(t).Repository
	r.uri, r.arn = *made.RepositoryUri, made.RepositoryArn
	return r
}

func (r repository) as(n *cloud.Node) *repository {
	r.node, r.ECR = n, sdk.New(n.CheckedSession(r.t, "ecr"))
	token := must(r.GetAuthorizationToken(&sdk.GetAuthorizationTokenInput{}))(r.t).AuthorizationData[0].AuthorizationToken
	r.password = strings.TrimPrefix(string(must(base64.StdEncoding.DecodeString(*token))(r.t)), "AWS:")
	return &r
}

func (r *repository) login() remote.Option {
	return remote.WithAuth(&authn.Basic{Username: "AWS", Password: r.password})
}

func (r *repository) ref(tag string) name.Tag {
	return must(name.NewTag(r.uri+":"+tag, name.StrictValidation))(r.t)
}

func (r *repository) newImage() v1.Image { return must(random.Image(100<<10, 3))(r.t) }

// push returns the digest of a new image.
func (r *repository) push(tag string) string {
	r.t.Helper()
	image := r.newImage()
	require.NoError(r.t, remote.Write(r.ref(tag), image, r.login()))
	return must(image.Digest())(r.t).String()
}

// pull reads all of an image and verifies its digests.
func (r *repository) pull(tag string) error {
	image, err := remote.Image(r.ref(tag), r.login())
	if err != nil {
		return err
	}
	return validate.Image(image)
}

// images returns the tags by digest.
func (r *repository) images() map[string]string {
	tags := map[string]string{}
	require.NoError(r.t, r.DescribeImagesPages(&sdk.DescribeImagesInput{RepositoryName: r.name, MaxResults: new(int64(1))},
		func(page *sdk.DescribeImagesOutput, _ bool) bool {
			for _, i := range page.ImageDetails {
				tags[*i.ImageDigest] = strings.Join(aws.StringValueSlice(i.ImageTags), " ")
			}
			return true
		}))
	return tags
}

func (r *repository) remove(ids ...*sdk.ImageIdentifier) (failures []string) {
	for _, f := range must(r.BatchDeleteImage(&sdk.BatchDeleteImageInput{RepositoryName: r.name, ImageIds: ids}))(r.t).Failures {
		failures = append(failures, *f.FailureCode)
	}
	return failures
}
