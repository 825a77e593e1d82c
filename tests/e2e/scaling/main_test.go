package scaling

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/autoscaling"
	"github.com/aws/aws-sdk-go/service/cloudwatch"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit/tinyimage"
)

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

func TestPolicies(t *testing.T) {
	lab := machinelab.Start(t, machinelab.Options{Binary: binary, Env: []string{"SPINIFEX_AUTOSCALING_PERIOD=1s"}})
	// The instances use a little CPU, so that a low target is exceeded without slowing other tests.
	s := newSite(t, lab.Nodes[0], "while :; do sleep 0.05; done")
	for name, test := range map[string]func(site){
		"Tour": tour, "Access": access, "Alarm": alarmDrivesSteps, "MetricMath": tracksMetricMath, "CPU": tracksCPU,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			own := s
			own.t = t
			test(own)
		})
	}
}

// site is a cloud with the launch template "app".
type site struct {
	t       *testing.T
	node    *cloud.Node
	groups  *autoscaling.AutoScaling
	metrics *cloudwatch.CloudWatch
}

// importImage returns an image whose instances run a shell command.
func importImage(t *testing.T, node *cloud.Node, command string) *string {
	archive := tinyimage.Archive(t,
		tinyimage.File{Path: "/www/index.html", Content: "instance"},
		tinyimage.File{Path: "/etc/boot.d/app", Content: "#!/bin/sh\n" + command + "\n"})
	result := node.Spinifex("images", "import", archive, "--name", "app")
	require.Zero(t, result.Status, result.Stderr)
	return new(regexp.MustCompile(`ami-\w+`).FindString(result.Stdout))
}

func newSite(t *testing.T, node *cloud.Node, command string, securityGroups ...*string) site {
	s := site{t: t, node: node, groups: autoscaling.New(node.Session()), metrics: cloudwatch.New(node.Session())}
	client := ec2.New(node.Session())
	s.ok(client.CreateLaunchTemplate(&ec2.CreateLaunchTemplateInput{
		LaunchTemplateName: new("app"),
		LaunchTemplateData: &ec2.RequestLaunchTemplateData{
			ImageId: importImage(t, node, command), InstanceType: new("t3.nano"), SecurityGroupIds: securityGroups,
		},
	}))
	machinelab.Await(t, func() (bool, string) {
		out, err := client.DescribeSubnets(&ec2.DescribeSubnetsInput{
			Filters: []*ec2.Filter{{Name: new("default-for-az"), Values: list("true")}},
		})
		return len(out.Subnets) > 0, fmt.Sprint("no default subnet: ", err)
	})
	return s
}

func (s site) ok(_ any, err error) {
	s.t.Helper()
	require.NoError(s.t, err)
}

func failure(_ any, err error) error { return err }

func list(values ...string) []*string { return aws.StringSlice(values) }

func groupInput(name string, least, most int64) *autoscaling.CreateAutoScalingGroupInput {
	return &autoscaling.CreateAutoScalingGroupInput{
		AutoScalingGroupName: &name,
		MinSize:              &least,
		MaxSize:              &most,
		LaunchTemplate:       &autoscaling.LaunchTemplateSpecification{LaunchTemplateName: new("app")},
		AvailabilityZones:    list("us-east-1a"),
	}
}

// emptyGroup creates a group of up to 10 instances that launches none, for tests of its desired capacity.
func (s site) emptyGroup(name string) *string {
	s.ok(s.groups.CreateAutoScalingGroup(groupInput(name, 0, 10)))
	s.ok(s.groups.SuspendProcesses(&autoscaling.ScalingProcessQuery{
		AutoScalingGroupName: &name, ScalingProcesses: list("Launch"),
	}))
	return &name
}

func (s site) describe(name *string) *autoscaling.Group {
	out, err := s.groups.DescribeAutoScalingGroups(&autoscaling.DescribeAutoScalingGroupsInput{
		AutoScalingGroupNames: []*string{name},
	})
	require.NoError(s.t, err)
	require.Len(s.t, out.AutoScalingGroups, 1)
	return out.AutoScalingGroups[0]
}

func (s site) awaitDesired(name *string, want int64) {
	s.t.Helper()
	machinelab.Await(s.t, func() (bool, string) {
		group := s.describe(name)
		return *group.DesiredCapacity == want, fmt.Sprintf("want a desired capacity of %d: %s", want, group)
	})
}

// awaitInstances waits until the group has exactly so many instances, all in service.
func (s site) awaitInstances(name *string, want int) {
	s.t.Helper()
	machinelab.Await(s.t, func() (bool, string) {
		group := s.describe(name)
		done := len(group.Instances) == want
		for _, instance := range group.Instances {
			done = done && *instance.LifecycleState == "InService"
		}
		return done, fmt.Sprintf("want %d instances: %s", want, group)
	})
}

func (s site) track(group *string, config *autoscaling.TargetTrackingConfiguration) {
	s.ok(s.groups.PutScalingPolicy(&autoscaling.PutScalingPolicyInput{
		AutoScalingGroupName: group, PolicyName: new("track"), PolicyType: new("TargetTrackingScaling"),
		EstimatedInstanceWarmup: new(int64(5)), TargetTrackingConfiguration: config,
	}))
}

func (s site) deleteGroup(name *string) {
	s.ok(s.groups.DeleteAutoScalingGroup(&autoscaling.DeleteAutoScalingGroupInput{
		AutoScalingGroupName: name, ForceDelete: new(true),
	}))
	machinelab.Await(s.t, func() (bool, string) {
		out, err := s.groups.DescribeAutoScalingGroups(&autoscaling.DescribeAutoScalingGroupsInput{
			AutoScalingGroupNames: []*string{name},
		})
		return err == nil && len(out.AutoScalingGroups) == 0, fmt.Sprint(out, err)
	})
}
