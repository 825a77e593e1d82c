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

// choose returns the images with some IDs, or all, that pass a filter.
func (s *Service) choose(ctx context.Context, r *repository, ids []api.ImageIdentifier,
	filter api.ListImagesFilter) (images []*image, err error) {
	if len(ids) == 0 {
		images, err = s.imageSummaries(ctx, r)
	}
	for _, id := range ids {
		i, err := s.image(ctx, r, idOf(id))
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(images, func(other *image) bool { return other.Digest == i.Digest }) {
			images = append(images, i)
		}
	}
	tags, status := resource.Value(filter.TagStatus), resource.Value(filter.ImageStatus)
	return slices.DeleteFunc(images, func(i *image) bool {
		return tags == api.TagStatusTagged && len(i.Tags) == 0 || tags == api.TagStatusUntagged && len(i.Tags) > 0 ||
			status == api.ImageStatusArchived || status == api.ImageStatusActivating
	}), err
}

// DescribeImages lists images with their sizes and tags.
func (s *Service) DescribeImages(ctx context.Context, r *repository,
	in *api.DescribeImagesRequest) (*api.DescribeImagesResponse, error) {
	images, err := s.choose(ctx, r, in.ImageIds, api.ListImagesFilter(resource.Value(in.Filter)))
	if err != nil {
		return nil, err
	}
	scanStatus, err := s.scanStatus(ctx, r)
	if err != nil {
		return nil, err
	}
	images, next, err := page(s, r.Account, "images "+r.ID, in.MaxResults, in.NextToken, images, byDigest)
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
	images, err := s.choose(ctx, r, nil, resource.Value(in.Filter))
	if err != nil {
		return nil, err
	}
	ids := []api.ImageIdentifier{}
	for _, i := range images {
		ids = append(ids, i.identifiers()...)
	}
	ids, next, err := page(s, r.Account, "tags "+r.ID, in.MaxResults, in.NextToken, ids,
		func(id api.ImageIdentifier) string { return *id.ImageDigest + resource.Value(id.ImageTag) })
	return &api.ListImagesResponse{ImageIds: ids, NextToken: next}, err
}
