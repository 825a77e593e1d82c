package cloudtrail

import (
	"context"
	"slices"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudtrail"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// maxTrails is AWS's quota, which cannot be raised.
	maxTrails = 5
	// maxStoredTrails includes the deleted trails that wait for their last delivery.
	maxStoredTrails = 100
)

// CreateTrail creates a trail that is not logging yet.
func (s *Service) CreateTrail(
	ctx context.Context, call *aws.Call, in *api.CreateTrailRequest,
) (*api.CreateTrailResponse, error) {
	if !s.host.FormatEnabled(formats.AuditTrails) {
		return nil, aws.Errorf(api.CodeUnsupportedOperationException, formats.NotEnabled, "Trails")
	}
	if err := checkName(*in.Name); err != nil {
		return nil, err
	}
	tags, err := s.trails().Tags.Add(nil, resource.TagsFrom(in.TagsList))
	if err != nil {
		return nil, err
	}
	now, err := s.read(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	if err := checkRoom(now, *in.Name); err != nil {
		return nil, err
	}
	t := trail{Head: resource.NewHead(call, "trail-", tags), Name: *in.Name, Settings: settings{GlobalEvents: true}}
	t.Settings, err = s.configure(ctx, t, &api.UpdateTrailRequest{
		CloudWatchLogsLogGroupArn:  in.CloudWatchLogsLogGroupArn,
		CloudWatchLogsRoleArn:      in.CloudWatchLogsRoleArn,
		EnableLogFileValidation:    in.EnableLogFileValidation,
		IncludeGlobalServiceEvents: in.IncludeGlobalServiceEvents,
		IsMultiRegionTrail:         in.IsMultiRegionTrail,
		IsOrganizationTrail:        in.IsOrganizationTrail,
		KmsKeyId:                   in.KmsKeyId,
		S3BucketName:               in.S3BucketName,
		S3KeyPrefix:                in.S3KeyPrefix,
		SnsTopicName:               in.SnsTopicName,
	})
	if err != nil {
		return nil, err
	}
	return s.summary(&t), s.change(ctx, call.Account, func(tx *records.Tx) error {
		if err := checkRoom(tx.Snapshot(call.Account), t.Name); err != nil {
			return err
		}
		tx.Put(new(t))
		return nil
	})
}

func checkRoom(now *records.Snapshot, name string) error {
	live := liveTrails(now)
	switch {
	case slices.ContainsFunc(live, func(t *trail) bool { return t.Name == name }):
		return aws.Errorf(api.CodeTrailAlreadyExistsException, "Trail %s already exists.", name)
	case len(live) >= maxTrails:
		return aws.Errorf(api.CodeMaximumNumberOfTrailsExceededException,
			"An account can have at most %d trails.", maxTrails)
	case now.Len(kindTrail) >= maxStoredTrails:
		return aws.Errorf(api.CodeThrottlingException, "Too many trails are being deleted; try again.")
	}
	return nil
}

// UpdateTrail changes the settings that the request has. An empty text removes one.
func (s *Service) UpdateTrail(
	ctx context.Context, call *aws.Call, in *api.UpdateTrailRequest,
) (*api.UpdateTrailResponse, error) {
	before, err := s.trails().Get(ctx, call, *in.Name)
	if err != nil {
		return nil, err
	}
	checked, err := s.configure(ctx, *before, in)
	if err != nil {
		return nil, err
	}
	after, err := s.trails().Edit(ctx, call, *in.Name, func(_ *records.Tx, t *trail) error {
		if t.Settings != before.Settings && t.Settings != checked {
			return aws.Errorf(api.CodeConflictException, "Another request has changed the trail; try again.")
		}
		t.Settings = checked
		return nil
	})
	if err != nil {
		return nil, err
	}
	return (*api.UpdateTrailResponse)(s.summary(after)), nil
}

// DeleteTrail deletes a trail. The events up to this call are still delivered.
func (s *Service) DeleteTrail(
	ctx context.Context, call *aws.Call, in *api.DeleteTrailRequest,
) (*api.DeleteTrailResponse, error) {
	return &api.DeleteTrailResponse{}, s.edit(ctx, call, *in.Name, (*trail).delete)
}

// GetTrail returns a trail's settings.
func (s *Service) GetTrail(
	ctx context.Context, call *aws.Call, in *api.GetTrailRequest,
) (*api.GetTrailResponse, error) {
	t, err := s.trails().Get(ctx, call, *in.Name)
	if err != nil {
		return nil, err
	}
	return &api.GetTrailResponse{Trail: new(s.view(t))}, nil
}

// DescribeTrails returns all trails, or those of the given names that exist.
func (s *Service) DescribeTrails(
	ctx context.Context, call *aws.Call, in *api.DescribeTrailsRequest,
) (*api.DescribeTrailsResponse, error) {
	now, err := s.read(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	out := &api.DescribeTrailsResponse{TrailList: []api.Trail{}}
	names := in.TrailNameList
	for _, t := range liveTrails(now) {
		if len(names) == 0 || slices.Contains(names, t.Name) || slices.Contains(names, s.arnOf(t)) {
			out.TrailList = append(out.TrailList, s.view(t))
		}
	}
	return out, nil
}

// ListTrails returns all trails in one page.
func (s *Service) ListTrails(
	ctx context.Context, call *aws.Call, _ *api.ListTrailsRequest,
) (*api.ListTrailsResponse, error) {
	now, err := s.read(ctx, call.Account)
	if err != nil {
		return nil, err
	}
	out := &api.ListTrailsResponse{Trails: []api.TrailInfo{}}
	for _, t := range liveTrails(now) {
		info := api.TrailInfo{Name: &t.Name, TrailARN: new(s.arnOf(t)), HomeRegion: &s.host.Region}
		out.Trails = append(out.Trails, info)
	}
	return out, nil
}

func (s *Service) view(t *trail) api.Trail {
	return api.Trail{
		Name:                       &t.Name,
		TrailARN:                   new(s.arnOf(t)),
		HomeRegion:                 &s.host.Region,
		S3BucketName:               &t.Settings.Bucket,
		S3KeyPrefix:                resource.Optional(t.Settings.Prefix),
		KmsKeyId:                   resource.Optional(t.Settings.KMSKey),
		SnsTopicName:               resource.Optional(t.Settings.Topic),
		SnsTopicARN:                resource.Optional(s.topicARN(t)),
		CloudWatchLogsLogGroupArn:  resource.Optional(t.Settings.LogGroupARN),
		CloudWatchLogsRoleArn:      resource.Optional(t.Settings.LogsRole),
		IncludeGlobalServiceEvents: &t.Settings.GlobalEvents,
		IsMultiRegionTrail:         &t.Settings.MultiRegion,
		LogFileValidationEnabled:   &t.Settings.Validation,
		IsOrganizationTrail:        new(false),
		HasCustomEventSelectors:    new(len(t.Selectors)+len(t.Advanced) > 0),
		HasInsightSelectors:        new(false),
	}
}

func (s *Service) summary(t *trail) *api.CreateTrailResponse {
	v := s.view(t)
	return &api.CreateTrailResponse{
		Name:                       v.Name,
		TrailARN:                   v.TrailARN,
		S3BucketName:               v.S3BucketName,
		S3KeyPrefix:                v.S3KeyPrefix,
		KmsKeyId:                   v.KmsKeyId,
		SnsTopicName:               v.SnsTopicName,
		SnsTopicARN:                v.SnsTopicARN,
		CloudWatchLogsLogGroupArn:  v.CloudWatchLogsLogGroupArn,
		CloudWatchLogsRoleArn:      v.CloudWatchLogsRoleArn,
		IncludeGlobalServiceEvents: v.IncludeGlobalServiceEvents,
		IsMultiRegionTrail:         v.IsMultiRegionTrail,
		LogFileValidationEnabled:   v.LogFileValidationEnabled,
		IsOrganizationTrail:        v.IsOrganizationTrail,
	}
}
