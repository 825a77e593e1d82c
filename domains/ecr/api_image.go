package ecr

import (
	"cmp"
	"context"
	"slices"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecr"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

// maxAnswerBytes bounds the manifests that one answer holds in memory.
const maxAnswerBytes = 4 * maxManifestBytes

const digestLength = len("sha256:") + 64

func idOf(id api.ImageIdentifier) imageID {
	return imageID{resource.Value(id.ImageDigest), resource.Value(id.ImageTag)}
}

func byDigest(i *image) string { return i.Digest }

// identifiers has one for each tag, or one without a tag.
func (i *image) identifiers() (ids []api.ImageIdentifier) {
	for _, tag := range i.Tags {
		ids = append(ids, api.ImageIdentifier{ImageDigest: &i.Digest, ImageTag: &tag})
	}
	if ids == nil {
		return []api.ImageIdentifier{{ImageDigest: &i.Digest}}
	}
	return ids
}

func (i *image) view(r *repository, tag *string, manifest string) *api.Image {
	return &api.Image{
		RegistryId: &r.Account, RepositoryName: &r.Name, ImageManifest: &manifest, ImageManifestMediaType: &i.MediaType,
		ImageId: &api.ImageIdentifier{ImageDigest: &i.Digest, ImageTag: tag},
	}
}

// PutImage stores a manifest whose layers the repository has, or tags one.
func (s *Service) PutImage(ctx context.Context, r *repository, in *api.PutImageRequest) (*api.PutImageResponse, error) {
	id := imageID{resource.Value(in.ImageDigest), resource.Value(in.ImageTag)}
	i, existed, err := s.putImage(ctx, r, id, []byte(*in.ImageManifest), resource.Value(in.ImageManifestMediaType))
	if err != nil {
		return nil, err
	}
	if existed {
		return nil, aws.Errorf("ImageAlreadyExistsException", "Image with digest '%s' and tag '%s' already exists in %s",
			i.Digest, cmp.Or(id.tag, "null"), r)
	}
	return &api.PutImageResponse{Image: i.view(r, in.ImageTag, *in.ImageManifest)}, nil
}

// eachImage runs a batch, and returns what is wrong with single images.
func eachImage(ids []api.ImageIdentifier, do func(imageID) error) ([]api.ImageFailure, error) {
	failures := []api.ImageFailure{}
	for _, given := range ids {
		fail := func(code, reason string) {
			failures = append(failures, api.ImageFailure{ImageId: &given, FailureCode: &code, FailureReason: &reason})
		}
		if id := idOf(given); id == (imageID{}) {
			fail(api.ImageFailureCodeMissingDigestAndTag, "Invalid request parameters: both tag and digest cannot be null")
		} else if id.digest != "" && !digestPattern.MatchString(id.digest) {
			fail(api.ImageFailureCodeInvalidImageDigest, "Invalid request parameters: a digest must match "+digestPattern.String())
		} else if err := do(id); codeOf(err) == imageNotFound {
			fail(api.ImageFailureCodeImageNotFound, "Requested image not found")
		} else if codeOf(err) == referencedByIndex {
			fail(referencedByIndex, "Requested image referenced by manifest list")
		} else if codeOf(err) == api.CodeKmsException {
			fail(api.ImageFailureCodeKmsError, err.Error())
		} else if err != nil {
			return nil, err
		}
	}
	return failures, nil
}

// BatchGetImage returns manifests as they were pushed.
func (s *Service) BatchGetImage(ctx context.Context, r *repository,
	in *api.BatchGetImageRequest) (*api.BatchGetImageResponse, error) {
	images, size := []api.Image{}, 0
	failures, err := eachImage(in.ImageIds, func(id imageID) error {
		i, err := s.image(ctx, r, id)
		if err != nil {
			return err
		}
		content, err := s.manifest(ctx, r, i)
		if err != nil {
			return err
		}
		if size += len(content); size > maxAnswerBytes {
			return aws.Errorf("LimitExceededException", "The manifests exceed %d MiB. Request fewer images.",
				maxAnswerBytes>>20)
		}
		images = append(images, *i.view(r, cmp.Or(resource.Optional(id.tag), i.identifiers()[0].ImageTag), string(content)))
		return nil
	})
	return &api.BatchGetImageResponse{Images: images, Failures: failures}, err
}

// BatchDeleteImage deletes images by digest, or tags. An image goes with its last tag.
func (s *Service) BatchDeleteImage(ctx context.Context, r *repository,
	in *api.BatchDeleteImageRequest) (*api.BatchDeleteImageResponse, error) {
	deleted, d := []api.ImageIdentifier{}, deletion{store: s.store, seen: r}
	failures, err := eachImage(in.ImageIds, func(id imageID) error {
		gone, err := d.delete(ctx, id)
		if err == nil {
			deleted = append(deleted, gone.identifiers()...)
		}
		return err
	})
	return &api.BatchDeleteImageResponse{ImageIds: deleted, Failures: failures}, err
}

// namedImages returns the images with some IDs, each once.
func (s *Service) namedImages(ctx context.Context, r *repository, ids []api.ImageIdentifier) ([]*image, error) {
	var images []*image
	for _, id := range ids {
		i, err := s.image(ctx, r, idOf(id))
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(images, func(other *image) bool { return other.Digest == i.Digest }) {
			images = append(images, i)
		}
	}
	return images, nil
}

func (i *image) passes(filter api.ListImagesFilter) bool {
	tags, status := resource.Value(filter.TagStatus), resource.Value(filter.ImageStatus)
	excluded := tags == api.TagStatusTagged && len(i.Tags) == 0 || tags == api.TagStatusUntagged && len(i.Tags) > 0 ||
		status == api.ImageStatusArchived || status == api.ImageStatusActivating
	return !excluded
}

// choose returns the images with some IDs that pass a filter. Without IDs, it returns only enough images to fill the
// requested page and to show whether another follows. entries is the number of entries that an image has in the page.
func (s *Service) choose(ctx context.Context, r *repository, ids []api.ImageIdentifier, filter api.ListImagesFilter,
	request resource.PageRequest, entries func(*image) int) ([]*image, error) {
	if len(ids) > 0 {
		images, err := s.namedImages(ctx, r, ids)
		return slices.DeleteFunc(images, func(i *image) bool { return !i.passes(filter) }), err
	}
	after, err := request.After(s.host.Sealer)
	if err != nil {
		return nil, err
	}
	after = after[:min(len(after), digestLength)] // a tag may follow
	var images []*image
	count := 0
	for i, err := range s.imagesFrom(ctx, r, after) {
		if err != nil {
			return nil, err
		}
		if !i.passes(filter) {
			continue
		}
		i.Blobs = nil
		i.Children = nil
		images = append(images, i)
		if i.Digest != after {
			count += entries(i)
		}
		if count > request.Size {
			break
		}
	}
	return images, nil
}

// DescribeImages lists images with their sizes and tags.
func (s *Service) DescribeImages(ctx context.Context, r *repository,
	in *api.DescribeImagesRequest) (*api.DescribeImagesResponse, error) {
	request := pageRequest(r.Account, "images "+r.ID, in.MaxResults, in.NextToken)
	filter := api.ListImagesFilter(resource.Value(in.Filter))
	images, err := s.choose(ctx, r, in.ImageIds, filter, request, func(*image) int { return 1 })
	if err != nil {
		return nil, err
	}
	scanStatus, err := s.scanStatus(ctx, r)
	if err != nil {
		return nil, err
	}
	images, next, err := resource.Page(s.host.Sealer, request, images, byDigest)
	out := &api.DescribeImagesResponse{ImageDetails: []api.ImageDetail{}, NextToken: next}
	for _, i := range images {
		out.ImageDetails = append(out.ImageDetails, api.ImageDetail{
			RegistryId: &r.Account, RepositoryName: &r.Name, ImageDigest: &i.Digest, ImageTags: i.Tags,
			ImagePushedAt: &i.Pushed, ImageSizeInBytes: &i.Size, ImageManifestMediaType: &i.MediaType,
			ArtifactMediaType: resource.Optional(i.ArtifactType), SubjectManifestDigest: resource.Optional(i.Subject),
			ImageStatus: new(api.ImageStatusActive), ImageScanStatus: scanStatus,
		})
	}
	return out, err
}

// ListImages lists digests and tags.
func (s *Service) ListImages(ctx context.Context, r *repository, in *api.ListImagesRequest) (*api.ListImagesResponse, error) {
	request := pageRequest(r.Account, "tags "+r.ID, in.MaxResults, in.NextToken)
	entries := func(i *image) int { return max(len(i.Tags), 1) }
	images, err := s.choose(ctx, r, nil, resource.Value(in.Filter), request, entries)
	if err != nil {
		return nil, err
	}
	ids := []api.ImageIdentifier{}
	for _, i := range images {
		ids = append(ids, i.identifiers()...)
	}
	ids, next, err := resource.Page(s.host.Sealer, request, ids,
		func(id api.ImageIdentifier) string { return *id.ImageDigest + resource.Value(id.ImageTag) })
	return &api.ListImagesResponse{ImageIds: ids, NextToken: next}, err
}
