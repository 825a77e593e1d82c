package alarms

import (
	"strings"

	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudwatch"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

type targetKind int

const (
	targetTopic targetKind = iota + 1
	targetInstance
	targetGroupPolicy
	targetApplicationPolicy
	targetFunction
)

// The verbs of EC2 actions.
const (
	verbStop      = "Stop"
	verbTerminate = "Terminate"
	verbReboot    = "Reboot"
	verbRecover   = "Recover"
)

// target is a parsed action.
type target struct {
	aws.ARN
	kind targetKind
	// verb is set for targetInstance.
	verb string
}

func (t target) scales() bool {
	return t.kind == targetGroupPolicy || t.kind == targetApplicationPolicy
}

// notifies reports whether the action only tells somebody about a change of state.
func (t target) notifies() bool {
	return t.kind == targetTopic || t.kind == targetFunction
}

func isFunctionAction(text string) bool {
	t, _ := parseTarget(text) // an invalid action has no kind
	return t.kind == targetFunction
}

func parseTarget(text string) (target, error) {
	arn, err := aws.ParseARN(text)
	if err != nil {
		return target{}, invalid("Invalid arn syntax: %s", resource.Clip(text))
	}
	t := target{ARN: arn}
	switch arn.Service {
	case "sns":
		if aws.IsAccount(arn.Account) && arn.Resource != "" && !strings.Contains(arn.Resource, ":") {
			t.kind = targetTopic
		}
	case lambdaapi.SigningName:
		if lambdaapi.NamesFunction(arn) {
			t.kind = targetFunction
		}
	case "autoscaling":
		parts := strings.SplitN(arn.Resource, ":", 3)
		if len(parts) < 3 || parts[0] != "scalingPolicy" {
			break
		}
		if strings.HasPrefix(parts[2], "autoScalingGroupName/") {
			t.kind = targetGroupPolicy
		} else if strings.HasPrefix(parts[2], "resource/") {
			t.kind = targetApplicationPolicy
		}
	case "automate", "swf":
		for _, verb := range []string{verbStop, verbTerminate, verbReboot, verbRecover} {
			automate := arn.Service == "automate" && arn.Account == "ec2" && arn.Resource == strings.ToLower(verb)
			workflow := arn.Service == "swf" && arn.Resource == "action/actions/AWS_EC2.InstanceId."+verb+"/1.0"
			if automate || workflow {
				t.kind = targetInstance
				t.verb = verb
			}
		}
	default:
		return target{}, invalid("Actions of the service %s are not supported. An action must be an SNS topic, "+
			"a function, a scaling policy or an EC2 action.", resource.Clip(arn.Service))
	}
	if t.kind == 0 {
		return target{}, invalid("The action %s is not an SNS topic, a function, a scaling policy or an EC2 action.",
			resource.Clip(text))
	}
	return t, nil
}

// validateActions checks that each action is served and fits the alarm. As in AWS, its target need not exist.
func validateActions(call *aws.Call, c *configuration) error {
	for _, arn := range c.allActions() {
		t, err := parseTarget(arn)
		switch {
		case err != nil:
			return err
		case t.Region != call.Region:
			return invalid("Invalid region %s specified. Only %s is supported.", resource.Clip(t.Region), call.Region)
		case t.notifies():
			continue
		case c.Composite != nil:
			return invalid("The actions of a composite alarm must be SNS topics or functions.")
		case t.Service != "automate" && t.Account != call.Account:
			return invalid("The action %s belongs to another account. Only SNS topics and functions may.",
				resource.Clip(arn))
		case t.kind == targetInstance && !resource.IsID("i-", instanceOf(c.Metric.Dimensions)):
			return invalid("An EC2 action needs a single metric whose dimension InstanceId is an instance's ID.")
		case t.verb == verbRecover && resource.Value(c.Metric.MetricName) != "StatusCheckFailed_System":
			return invalid("The EC2 action recover needs the metric StatusCheckFailed_System.")
		}
	}
	return nil
}

func instanceOf(dimensions []api.Dimension) string { return dimensionMap(dimensions)["InstanceId"] }

func dimensionMap(dimensions []api.Dimension) map[string]string {
	values := make(map[string]string, len(dimensions))
	for _, d := range dimensions {
		values[resource.Value(d.Name)] = resource.Value(d.Value)
	}
	return values
}
