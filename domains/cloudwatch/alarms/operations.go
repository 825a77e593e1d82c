package alarms

import (
	"cmp"
	"slices"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudwatch"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	reads  = false
	writes = true
)

func (s *Service) operations() []aws.Operation {
	const service = api.Service
	putMetric := aws.NewOperation(service, api.OpPutMetricAlarm, writes, nil, s.PutMetricAlarm)
	putMetric.CallsAsCaller = true
	putMetric = aws.WithPermissions(putMetric, metricAlarmNeeds)
	putMetric = aws.WithConditions(putMetric, func(_ *aws.Call, in *api.PutMetricAlarmInput) map[string][]string {
		return actionKeys(in.OKActions, in.AlarmActions, in.InsufficientDataActions)
	})
	putComposite := aws.NewOperation(service, api.OpPutCompositeAlarm, writes, nil, s.PutCompositeAlarm)
	putComposite = aws.WithPermissions(putComposite, compositeAlarmNeeds)
	putComposite = aws.WithConditions(putComposite,
		func(_ *aws.Call, in *api.PutCompositeAlarmInput) map[string][]string {
			return actionKeys(in.OKActions, in.AlarmActions, in.InsufficientDataActions)
		})
	putDashboard := aws.NewOperation(service, api.OpPutDashboard, writes, nil, s.PutDashboard)
	putDashboard = aws.WithPermissions(putDashboard, func(call *aws.Call, in *api.PutDashboardInput) []aws.Permission {
		return taggingNeeds(in.Tags, dashboardARN(call.Account, *in.DashboardName))
	})
	return []aws.Operation{
		on(namedAlarms, putMetric),
		on(namedAlarms, putComposite),
		on(namedAlarms, aws.NewOperation(service, api.OpDescribeAlarms, reads, nil, s.DescribeAlarms)),
		aws.NewOperation(service, api.OpDescribeAlarmsForMetric, reads, nil, s.DescribeAlarmsForMetric),
		on(namedAlarms, aws.NewOperation(service, api.OpDescribeAlarmHistory, reads, nil, s.DescribeAlarmHistory)),
		on(namedAlarms, aws.NewOperation(service, api.OpDeleteAlarms, writes, nil, s.DeleteAlarms)),
		on(namedAlarms, aws.NewOperation(service, api.OpSetAlarmState, writes, nil, s.SetAlarmState)),
		on(namedAlarms, aws.NewOperation(service, api.OpEnableAlarmActions, writes, nil, s.EnableAlarmActions)),
		on(namedAlarms, aws.NewOperation(service, api.OpDisableAlarmActions, writes, nil, s.DisableAlarmActions)),

		on(namedDashboards, putDashboard),
		on(namedDashboards, aws.NewOperation(service, api.OpGetDashboard, reads, nil, s.GetDashboard)),
		on(namedDashboards, aws.NewOperation(service, api.OpListDashboards, reads, nil, s.ListDashboards)),
		on(namedDashboards, aws.NewOperation(service, api.OpDeleteDashboards, writes, nil, s.DeleteDashboards)),

		on(namedARN, aws.NewOperation(service, api.OpTagResource, writes, nil, s.TagResource)),
		on(namedARN, aws.NewOperation(service, api.OpUntagResource, writes, nil, s.UntagResource)),
		on(namedARN, aws.NewOperation(service, api.OpListTagsForResource, reads, nil, s.ListTagsForResource)),
	}
}

func on(resources func(*aws.Call, any) []string, op aws.Operation) aws.Operation {
	op.Resources = resources
	return op
}

// namedAlarms returns the ARNs of the alarms in an input, or the pattern of all alarms if it names none.
func namedAlarms(call *aws.Call, input any) []string {
	var names []string
	switch in := input.(type) {
	case *api.DescribeAlarmsInput:
		names = in.AlarmNames
	case *api.DeleteAlarmsInput:
		names = in.AlarmNames
	case *api.EnableAlarmActionsInput:
		names = in.AlarmNames
	case *api.DisableAlarmActionsInput:
		names = in.AlarmNames
	}
	if len(names) == 0 {
		names = []string{cmp.Or(resource.Member(input, "AlarmName"), "*")}
	}
	var arns []string
	for _, name := range names {
		arns = append(arns, alarmARN(call.Region, call.Account, name))
	}
	return arns
}

func namedDashboards(call *aws.Call, input any) []string {
	names := []string{cmp.Or(resource.Member(input, "DashboardName"), "*")}
	if in, ok := input.(*api.DeleteDashboardsInput); ok && len(in.DashboardNames) <= maxDashboardsPerCall {
		names = in.DashboardNames
	}
	var arns []string
	for _, name := range names {
		arns = append(arns, dashboardARN(call.Account, name))
	}
	return arns
}

func namedARN(_ *aws.Call, in any) []string { return []string{resource.Member(in, "ResourceARN")} }

func actionKeys(lists ...[]string) map[string][]string {
	actions := slices.Concat(lists...)
	if len(actions) == 0 {
		return nil
	}
	return map[string][]string{"cloudwatch:AlarmActions": actions}
}

func taggingNeeds(tags []api.Tag, arn string) []aws.Permission {
	if len(tags) == 0 {
		return nil
	}
	return []aws.Permission{{Action: "cloudwatch:TagResource", Resource: arn}}
}

func compositeAlarmNeeds(call *aws.Call, in *api.PutCompositeAlarmInput) []aws.Permission {
	return taggingNeeds(in.Tags, alarmARN(call.Region, call.Account, *in.AlarmName))
}

func metricAlarmNeeds(call *aws.Call, in *api.PutMetricAlarmInput) []aws.Permission {
	return taggingNeeds(in.Tags, alarmARN(call.Region, call.Account, *in.AlarmName))
}
