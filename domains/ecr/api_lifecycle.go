package ecr

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/ecr/lifecycle"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecr"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

func checkLifecycle(text string) (string, error) {
	text = strings.TrimPrefix(text, byteOrderMark)
	if _, err := lifecycle.Parse(text); err != nil {
		return "", invalid("Invalid parameter at 'LifecyclePolicyText' failed to satisfy constraint: "+
			"'Lifecycle policy validation failure: %s'", err)
	}
	return text, nil
}

func noLifecycle(r *repository) error {
	return aws.Errorf("LifecyclePolicyNotFoundException", "Lifecycle policy does not exist for %s", r)
}

// PutLifecyclePolicy sets the rules by which images expire.
func (s *Service) PutLifecyclePolicy(ctx context.Context, r *repository,
	in *api.PutLifecyclePolicyRequest) (*api.PutLifecyclePolicyResponse, error) {
	text, err := checkLifecycle(*in.LifecyclePolicyText)
	if err != nil {
		return nil, err
	}
	err = s.set(ctx, r, func(r *repository) { r.Lifecycle, r.Evaluated = text, time.Unix(0, 0) })
	return &api.PutLifecyclePolicyResponse{RegistryId: &r.Account, RepositoryName: &r.Name, LifecyclePolicyText: &text}, err
}

// GetLifecyclePolicy returns the lifecycle policy.
func (s *Service) GetLifecyclePolicy(_ context.Context, r *repository,
	_ *api.GetLifecyclePolicyRequest) (*api.GetLifecyclePolicyResponse, error) {
	if r.Lifecycle == "" {
		return nil, noLifecycle(r)
	}
	return &api.GetLifecyclePolicyResponse{
		RegistryId: &r.Account, RepositoryName: &r.Name, LifecyclePolicyText: &r.Lifecycle, LastEvaluatedAt: &r.Evaluated,
	}, nil
}

// DeleteLifecyclePolicy removes the lifecycle policy.
func (s *Service) DeleteLifecyclePolicy(ctx context.Context, r *repository,
	_ *api.DeleteLifecyclePolicyRequest) (*api.DeleteLifecyclePolicyResponse, error) {
	old, err := s.GetLifecyclePolicy(ctx, r, nil)
	if err != nil {
		return nil, err
	}
	return (*api.DeleteLifecyclePolicyResponse)(old), s.set(ctx, r, func(r *repository) { r.Lifecycle = "" })
}

// StartLifecyclePolicyPreview chooses the policy that GetLifecyclePolicyPreview evaluates.
func (s *Service) StartLifecyclePolicyPreview(ctx context.Context, r *repository,
	in *api.StartLifecyclePolicyPreviewRequest) (*api.StartLifecyclePolicyPreviewResponse, error) {
	if in.LifecyclePolicyText == nil && r.Lifecycle == "" {
		return nil, noLifecycle(r)
	}
	text, err := checkLifecycle(cmp.Or(resource.Value(in.LifecyclePolicyText), r.Lifecycle))
	if err != nil {
		return nil, err
	}
	return &api.StartLifecyclePolicyPreviewResponse{
		RegistryId: &r.Account, RepositoryName: &r.Name, LifecyclePolicyText: &text,
		Status: new(api.LifecyclePolicyPreviewStatusInProgress),
	}, s.set(ctx, r, func(r *repository) { r.Preview = text })
}

// GetLifecyclePolicyPreview lists the images that the previewed policy would expire now.
func (s *Service) GetLifecyclePolicyPreview(ctx context.Context, r *repository,
	in *api.GetLifecyclePolicyPreviewRequest) (*api.GetLifecyclePolicyPreviewResponse, error) {
	if r.Preview == "" {
		return nil,
			aws.Errorf("LifecyclePolicyPreviewNotFoundException", "No lifecycle policy preview exists for %s", r)
	}
	images, parents, err := s.imageSummaries(ctx, r)
	if err != nil {
		return nil, err
	}
	expired, err := expiring(ctx, r.Preview, images, parents, time.Now())
	if err != nil {
		return nil, err
	}
	if len(in.ImageIds) > 0 {
		if images, err = s.namedImages(ctx, r, in.ImageIds); err != nil {
			return nil, err
		}
	}
	filter := api.ListImagesFilter{TagStatus: resource.Value(in.Filter).TagStatus}
	images = slices.DeleteFunc(images, func(i *image) bool { return expired[i.Digest] == 0 || !i.passes(filter) })
	images, next, err := page(s, r.Account, "preview "+r.ID, in.MaxResults, in.NextToken, images, byDigest)
	out := &api.GetLifecyclePolicyPreviewResponse{
		RegistryId: &r.Account, RepositoryName: &r.Name, LifecyclePolicyText: &r.Preview, NextToken: next,
		Status: new(api.LifecyclePolicyPreviewStatusComplete), PreviewResults: []api.LifecyclePolicyPreviewResult{},
		Summary: &api.LifecyclePolicyPreviewSummary{ExpiringImageTotalCount: new(int32(len(expired)))},
	}
	for _, i := range images {
		out.PreviewResults = append(out.PreviewResults, api.LifecyclePolicyPreviewResult{
			ImageDigest: &i.Digest, ImageTags: i.Tags, ImagePushedAt: &i.Pushed, AppliedRulePriority: new(expired[i.Digest]),
			Action: &api.LifecyclePolicyRuleAction{Type: new(api.ImageActionTypeExpire)},
		})
	}
	return out, err
}
