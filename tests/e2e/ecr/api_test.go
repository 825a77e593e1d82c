package ecr

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go/service/ecr"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/validate"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/testkit"
)

func tagged(tag string) *sdk.ImageIdentifier { return &sdk.ImageIdentifier{ImageTag: &tag} }

func tagsMoveUnlessImmutable(t *testing.T, r *repository) {
	old, current := r.push("v1"), r.push("v1")
	got := must(r.BatchGetImage(&sdk.BatchGetImageInput{RepositoryName: r.name, ImageIds: []*sdk.ImageIdentifier{tagged("v1")}}))(t)
	retag := &sdk.PutImageInput{RepositoryName: r.name, ImageManifest: got.Images[0].ImageManifest, ImageTag: new("stable")}
	must(r.PutImage(retag))(t)
	assert.ErrorContains(t, errOf(r.PutImage(retag)), "ImageAlreadyExistsException")
	retag.RepositoryName = newRepository(t, r.node).name
	assert.ErrorContains(t, errOf(r.PutImage(retag)), "LayersNotFoundException")

	must(r.PutImageTagMutability(&sdk.PutImageTagMutabilityInput{RepositoryName: r.name, ImageTagMutability: new("IMMUTABLE")}))(t)
	assert.ErrorContains(t, remote.Write(r.ref("v1"), r.newImage(), r.login()), "the tag is immutable")
	assert.Equal(t, map[string]string{old: "", current: "v1 stable"}, r.images())
	assert.Equal(t, []string{"stable", "v1"}, must(remote.List(r.ref("v1").Repository, r.login(), remote.WithPageSize(1)))(t))
	assert.Equal(t, []*sdk.ImageIdentifier{{ImageDigest: &old}}, must(r.ListImages(&sdk.ListImagesInput{
		RepositoryName: r.name, Filter: &sdk.ListImagesFilter{TagStatus: new("UNTAGGED")}}))(t).ImageIds)

	assert.Equal(t, []string{"ImageNotFound", "MissingDigestAndTag"}, r.remove(tagged("v1"), tagged("v1"), &sdk.ImageIdentifier{}))
	assert.NoError(t, r.pull("stable"))
	assert.Empty(t, r.remove(tagged("stable")))
	assert.ErrorContains(t, r.pull("stable"), "MANIFEST_UNKNOWN")
	assert.Equal(t, map[string]string{old: ""}, r.images())
	assert.ErrorContains(t, errOf(r.DeleteRepository(&sdk.DeleteRepositoryInput{RepositoryName: r.name})), "RepositoryNotEmpty")
	must(r.DeleteRepository(&sdk.DeleteRepositoryInput{RepositoryName: r.name, Force: new(true)}))(t)
	assert.ErrorContains(t, remote.Write(r.ref("v1"), r.newImage(), r.login()), "NAME_UNKNOWN")
}

func anIndexHoldsItsImages(t *testing.T, r *repository) {
	index := must(random.Index(1000, 2, 2))(t)
	require.NoError(t, remote.WriteIndex(r.ref("v1"), index, r.login()))
	child := &sdk.ImageIdentifier{ImageDigest: new(must(index.IndexManifest())(t).Manifests[0].Digest.String())}
	assert.Equal(t, []string{"ImageReferencedByManifestList"}, r.remove(child))
	assert.NoError(t, validate.Index(must(remote.Index(r.ref("v1"), r.login()))(t)))
	assert.Empty(t, r.remove(tagged("v1"), child))
	assert.Len(t, r.images(), 1)
}

func theAPIUploadsALayer(t *testing.T, r *repository) {
	const cut = 5 << 20
	content := []byte(strings.Repeat("layer ", 1<<20))
	digest := new(fmt.Sprintf("sha256:%x", sha256.Sum256(content)))
	id := must(r.InitiateLayerUpload(&sdk.InitiateLayerUploadInput{RepositoryName: r.name}))(t).UploadId
	send := func(from, to int64) error {
		return errOf(r.UploadLayerPart(&sdk.UploadLayerPartInput{RepositoryName: r.name, UploadId: id,
			PartFirstByte: &from, PartLastByte: new(to - 1), LayerPartBlob: content[from:to]}))
	}
	complete := &sdk.CompleteLayerUploadInput{RepositoryName: r.name, UploadId: id, LayerDigests: []*string{digest}}
	require.NoError(t, send(0, cut))
	assert.ErrorContains(t, send(0, 1), "InvalidLayerPartException")
	assert.ErrorContains(t, errOf(r.CompleteLayerUpload(complete)), "InvalidLayerException")
	require.NoError(t, send(cut, int64(len(content))))
	must(r.CompleteLayerUpload(complete))(t)
	assert.EqualValues(t, len(content), *must(r.BatchCheckLayerAvailability(&sdk.BatchCheckLayerAvailabilityInput{
		RepositoryName: r.name, LayerDigests: []*string{digest}}))(t).Layers[0].LayerSize)
	url := *must(r.GetDownloadUrlForLayer(&sdk.GetDownloadUrlForLayerInput{RepositoryName: r.name, LayerDigest: digest}))(t).DownloadUrl
	answer := must(http.Get(url))(t)
	defer answer.Body.Close()
	assert.Equal(t, sha256.Sum256(content), sha256.Sum256(must(io.ReadAll(answer.Body))(t)))
	_, r.password, _ = strings.Cut(url, "token=")
	assert.ErrorContains(t, r.pull("v1"), "UNAUTHORIZED", "a download token is no login")
}

func policiesDecideEachRequest(t *testing.T, r *repository) {
	digest, key := r.push("v1"), r.node.CreateAccount("other")
	other := r.as(r.node.As(t, key))
	own := newRepository(t, other.node)
	mount := func() int {
		request := must(http.NewRequest(http.MethodPost, fmt.Sprintf("%s/v2/%s/blobs/uploads/?mount=%s&from=%s/%s",
			r.node.Endpoint(), *own.name, digest, r.node.Account, *r.name), nil))(t)
		request.SetBasicAuth("AWS", own.password)
		answer := must(http.DefaultClient.Do(request))(t)
		defer answer.Body.Close()
		return answer.StatusCode
	}
	assert.ErrorContains(t, other.pull("v1"), "DENIED")
	assert.Equal(t, http.StatusAccepted, mount(), "it has to upload the content")
	assert.ErrorContains(t, errOf(other.DescribeRepositories(&sdk.DescribeRepositoriesInput{RegistryId: &r.node.Account})), "AccessDenied")
	assert.ErrorContains(t, errOf(other.CreateRepository(&sdk.CreateRepositoryInput{RegistryId: &r.node.Account, RepositoryName: r.name})), "AccessDenied")
	assert.Len(t, must(other.DescribeRepositories(&sdk.DescribeRepositoriesInput{}))(t).Repositories, 1)

	set := func(statement string) error {
		return errOf(r.SetRepositoryPolicy(&sdk.SetRepositoryPolicyInput{RepositoryName: r.name,
			PolicyText: new("\uFEFF{\r\n" + `"Version":"2008-10-17","Statement":[{` + statement + `}]}`)}))
	}
	assert.ErrorContains(t, set(`"Effect":"Maybe"`), "Invalid repository policy")
	assert.ErrorContains(t, set(`"Effect":"Deny","Principal":"*","Action":"ecr:*"`), "Use force")
	require.NoError(t, set(`"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::`+key.Account+`:root"},
		"Action":["ecr:BatchGetImage","ecr:GetDownloadUrlForLayer","ecr:BatchCheckLayerAvailability"]`))
	assert.NoError(t, other.pull("v1"))
	assert.Equal(t, http.StatusCreated, mount())
	assert.ErrorContains(t, remote.Write(r.ref("v2"), r.newImage(), other.login()), "DENIED")
	must(r.DeleteRepositoryPolicy(&sdk.DeleteRepositoryPolicyInput{RepositoryName: r.name}))(t)
	assert.ErrorContains(t, errOf(r.GetRepositoryPolicy(&sdk.GetRepositoryPolicyInput{RepositoryName: r.name})), "PolicyNotFound")
	assert.ErrorContains(t, other.pull("v1"), "DENIED")

	must(iam.New(other.node.Session()).UpdateAccessKey(&iam.UpdateAccessKeyInput{AccessKeyId: &key.ID, Status: new("Inactive")}))(t)
	testkit.Eventually(t, time.Minute, func() (bool, string) { return mount() == http.StatusUnauthorized, "the login outlives its key" })
}

func lifecyclePoliciesAndTagsAreKept(t *testing.T, r *repository) {
	old, _ := r.push("v1"), r.push("v2")
	policy := new(`{"rules":[{"rulePriority":1,"action":{"type":"expire"},
		"selection":{"tagStatus":"any","countType":"imageCountMoreThan","countNumber":1}}]}`)
	must(r.StartLifecyclePolicyPreview(&sdk.StartLifecyclePolicyPreviewInput{RepositoryName: r.name, LifecyclePolicyText: policy}))(t)
	preview := must(r.GetLifecyclePolicyPreview(&sdk.GetLifecyclePolicyPreviewInput{RepositoryName: r.name}))(t).PreviewResults
	require.Len(t, preview, 1)
	assert.Equal(t, old, *preview[0].ImageDigest)
	must(r.PutLifecyclePolicy(&sdk.PutLifecyclePolicyInput{RepositoryName: r.name, LifecyclePolicyText: policy}))(t)
	if testkit.IncludeFull(t, "ImageExpires") {
		testkit.Eventually(t, 3*time.Minute, func() (bool, string) { return r.images()[old] == "", "v1 has not expired" })
	}
	assert.NoError(t, r.pull("v2"))
	assert.Equal(t, policy, must(r.DeleteLifecyclePolicy(&sdk.DeleteLifecyclePolicyInput{RepositoryName: r.name}))(t).LifecyclePolicyText)
	assert.ErrorContains(t, errOf(r.GetLifecyclePolicy(&sdk.GetLifecyclePolicyInput{RepositoryName: r.name})), "PolicyNotFound")

	tags := []*sdk.Tag{{Key: new("a"), Value: new("1")}, {Key: new("b"), Value: new("2")}}
	must(r.TagResource(&sdk.TagResourceInput{ResourceArn: r.arn, Tags: tags}))(t)
	must(r.UntagResource(&sdk.UntagResourceInput{ResourceArn: r.arn, TagKeys: []*string{new("a")}}))(t)
	assert.Equal(t, tags[1:], must(r.ListTagsForResource(&sdk.ListTagsForResourceInput{ResourceArn: r.arn}))(t).Tags)
	assert.Equal(t, r.node.Account, *must(r.DescribeRegistry(&sdk.DescribeRegistryInput{}))(t).RegistryId)
}
