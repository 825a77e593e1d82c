package eventing

import (
	"context"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/foundation/aws/api/cloudtrail"
)

func trail() mapping.Type {
	return mapping.Type{
		Name:       mapping.Name{Property: "TrailName", Max: 128},
		Attributes: mapping.Args{"Arn": "${out.TrailARN}", "SnsTopicArn": "${out.SnsTopicARN || ''}"},
		Key:        mapping.Args{"Name": "${id}", "TrailName": "${id}", "ResourceId": "${attr.Arn}"},
		NotFound:   []string{cloudtrail.CodeTrailNotFoundException},
		Rename:     map[string]string{"TrailName": "Name", "KMSKeyId": "KmsKeyId"},
		Fixed:      mapping.Args{"IsOrganizationTrail": false},
		Create:     mapping.Call{In: cloudtrail.CreateTrailRequest{}},
		Updates: []mapping.Call{
			{In: cloudtrail.UpdateTrailRequest{}, Props: []string{"*"}},
			{
				In:    cloudtrail.PutEventSelectorsRequest{},
				Props: []string{"EventSelectors", "AdvancedEventSelectors"},
				Put:   true,
				Edit:  defaultSelector,
			},
			{Props: []string{"IsLogging"}, OnCreate: true, Func: setLogging},
		},
		Defaults: mapping.Args{
			"S3KeyPrefix": "", "KMSKeyId": "", "SnsTopicName": "",
			"CloudWatchLogsLogGroupArn": "", "CloudWatchLogsRoleArn": "", "EnableLogFileValidation": false,
			"IncludeGlobalServiceEvents": true, "IsMultiRegionTrail": false, "IsOrganizationTrail": false,
		},
		Read: mapping.Call{In: cloudtrail.GetTrailRequest{}, Result: "Trail"},
		Drift: map[string]mapping.Call{
			"EnableLogFileValidation": {Result: "LogFileValidationEnabled"},
			"IsLogging":               {In: cloudtrail.GetTrailStatusRequest{}, Result: "IsLogging"},
			"EventSelectors":          {Func: readSelectors},
			"AdvancedEventSelectors":  {In: cloudtrail.GetEventSelectorsRequest{}, Result: "AdvancedEventSelectors"},
		},
		Delete: mapping.Call{In: cloudtrail.DeleteTrailRequest{}},
		Tags: mapping.Tags{
			Member: "TagsList",
			Add:    mapping.Call{In: cloudtrail.AddTagsRequest{}, Args: mapping.Args{"TagsList": "${tags}"}},
			Remove: mapping.Call{In: cloudtrail.RemoveTagsRequest{}, Args: mapping.Args{"TagsList": "${tagKeys}"}},
			Read: mapping.Call{
				In:     cloudtrail.ListTagsRequest{},
				Args:   mapping.Args{"ResourceIdList": []any{"${attr.Arn}"}},
				Result: "ResourceTagList[0].TagsList",
			},
		},
	}
}

// defaultSelector selects all management events if the template has no selectors. The CDK writes an empty list.
func defaultSelector(_ context.Context, _ *mapping.Step, input any) error {
	in := input.(*cloudtrail.PutEventSelectorsRequest)
	if len(in.EventSelectors)+len(in.AdvancedEventSelectors) == 0 {
		in.EventSelectors = []cloudtrail.EventSelector{{}}
	}
	return nil
}

// readSelectors omits the default selector if the template has none.
func readSelectors(ctx context.Context, s *mapping.Step) (any, error) {
	query := "EventSelectors"
	if len(mapping.List(s.Properties[query])) == 0 {
		query += "[?ReadWriteType!='All' || DataResources || ExcludeManagementEventSources]"
	}
	return s.Run(ctx, mapping.Call{In: cloudtrail.GetEventSelectorsRequest{}, Result: query})
}

func setLogging(ctx context.Context, s *mapping.Step) (any, error) {
	if mapping.Text(s.Properties["IsLogging"]) == "true" {
		return s.Run(ctx, mapping.Call{In: cloudtrail.StartLoggingRequest{}})
	}
	return s.Run(ctx, mapping.Call{In: cloudtrail.StopLoggingRequest{}})
}
