package autoscaling

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/awserr"
	"github.com/aws/aws-sdk-go/service/autoscaling"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit/tinyimage"
)

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

func TestGroups(t *testing.T) {
	env := []string{"SPINIFEX_QUOTA_MODE=enforce", "SPINIFEX_CLOUDWATCH_REPORT_INTERVAL=1s"}
	lab := elblab.Start(t, machinelab.Options{Binary: binary, Env: env})
	image := importImage(t, lab.Node)

	var running sync.WaitGroup // the subtests mostly wait, so they do not count against -parallel
	for name, test := range map[string]func(*user){
		"Tour": tour, "Errors": badRequests, "Permissions": permissions, "FailedLaunch": failedLaunch,
	} {
		node := lab.Node.As(t, lab.Node.CreateAccount(name))
		running.Go(func() { t.Run(name, func(t *testing.T) { test(newUser(t, node, image)) }) })
	}
	t.Run("LoadBalancer", func(t *testing.T) {
		own := *lab
		own.T = t
		behindLoadBalancer(newUser(t, lab.Node, image), &own)
	})
	running.Wait()
}

// importImage imports an image whose web server responds with the instance's host name, after a second for /slow.
func importImage(t *testing.T, node *cloud.Node) string {
	archive := tinyimage.Archive(t,
		tinyimage.File{Path: "/etc/slow", Content: `#!/bin/sh
sleep 1
printf 'Content-Type: text/plain\r\n\r\n'
hostname
`},
		tinyimage.File{Path: "/etc/boot.d/web", Content: `#!/bin/sh
mkdir -p /var/www/cgi-bin
cp /etc/slow /var/www/cgi-bin
hostname > /var/www/index.html
httpd -h /var/www
`})
	result := node.Spinifex("images", "import", archive, "--name", "web")
	require.Zero(t, result.Status, result.Stderr)
	return strings.TrimSpace(result.Stdout)
}

// user has the clients of one account, and shorthands for its group, which is named groupName.
type user struct {
	*autoscaling.AutoScaling
	t       *testing.T
	node    *cloud.Node
	ec2     *ec2.EC2
	image   string
	subnets []*ec2.Subnet
}

const groupName = "web"

func newUser(t *testing.T, node *cloud.Node, image string) *user {
	u := &user{t: t, image: image}
	u.use(node)
	machinelab.Await(t, func() (bool, string) {
		out, err := u.ec2.DescribeSubnets(&ec2.DescribeSubnetsInput{Filters: elblab.Filter("default-for-az", "true")})
		u.subnets = out.Subnets
		return len(u.subnets) >= 2, fmt.Sprint("the default subnets do not exist yet: ", err)
	})
	return u
}

func (u *user) use(node *cloud.Node) {
	patient := aws.NewConfig().WithMaxRetries(10)
	u.node = node
	u.AutoScaling = autoscaling.New(node.Session(), patient)
	u.ec2 = ec2.New(node.Session(), patient)
}

// ok ends the test unless a call has succeeded.
func (u *user) ok(_ any, err error) {
	u.t.Helper()
	require.NoError(u.t, err)
}

// fails returns a function that checks the error of a call.
func (u *user) fails(code, message string) func(any, error) {
	return func(_ any, err error) {
		u.t.Helper()
		var failure awserr.Error
		if assert.ErrorAs(u.t, err, &failure, "want %s: %s", code, message) {
			assert.Equal(u.t, code, failure.Code(), failure.Message())
			assert.Contains(u.t, failure.Message(), message)
		}
	}
}

func (u *user) template(name string, data ec2.RequestLaunchTemplateData) *autoscaling.LaunchTemplateSpecification {
	data.SetImageId(u.image).SetInstanceType("t3.nano")
	in := &ec2.CreateLaunchTemplateInput{LaunchTemplateName: &name, LaunchTemplateData: &data}
	u.ok(u.ec2.CreateLaunchTemplate(in))
	return &autoscaling.LaunchTemplateSpecification{LaunchTemplateName: &name}
}

// request returns the input for a group in two default subnets.
func (u *user) request(
	template *autoscaling.LaunchTemplateSpecification, size int64,
) *autoscaling.CreateAutoScalingGroupInput {
	return &autoscaling.CreateAutoScalingGroupInput{
		AutoScalingGroupName: new(groupName),
		LaunchTemplate:       template,
		MinSize:              aws.Int64(0),
		MaxSize:              aws.Int64(4),
		DesiredCapacity:      &size,
		VPCZoneIdentifier:    new(*u.subnets[0].SubnetId + "," + *u.subnets[1].SubnetId),
	}
}

// group returns nil if the group does not exist.
func (u *user) group() *autoscaling.Group {
	u.t.Helper()
	in := &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []*string{new(groupName)}}
	for _, g := range elblab.Try(u.DescribeAutoScalingGroups(in)).Must(u.t).AutoScalingGroups {
		return g
	}
	return nil
}

func (u *user) resize(size int64) {
	u.t.Helper()
	in := &autoscaling.SetDesiredCapacityInput{AutoScalingGroupName: new(groupName), DesiredCapacity: &size}
	u.ok(u.SetDesiredCapacity(in))
}

func (u *user) activities() []*autoscaling.Activity {
	u.t.Helper()
	in := &autoscaling.DescribeScalingActivitiesInput{AutoScalingGroupName: new(groupName)}
	return elblab.Try(u.DescribeScalingActivities(in)).Must(u.t).Activities
}

// await waits until the group's instances are in these states, oldest first, and returns their IDs.
func (u *user) await(states ...string) (ids []*string) {
	u.t.Helper()
	machinelab.Await(u.t, func() (bool, string) {
		var got []string
		ids = nil
		for _, i := range u.group().Instances {
			got = append(got, *i.LifecycleState)
			ids = append(ids, i.InstanceId)
		}
		if fmt.Sprint(got) == fmt.Sprint(states) {
			return true, ""
		}
		return false, fmt.Sprint("want ", states, ", got ", got, u.activities())
	})
	return ids
}

// instances returns the instances that EC2 has for the group, including terminated ones.
func (u *user) instances() (all []*ec2.Instance) {
	u.t.Helper()
	in := &ec2.DescribeInstancesInput{Filters: elblab.Filter("tag:aws:autoscaling:groupName", groupName)}
	for _, reservation := range elblab.Try(u.ec2.DescribeInstances(in)).Must(u.t).Reservations {
		all = append(all, reservation.Instances...)
	}
	return all
}

// forceDelete deletes the group and checks that it leaves no instance behind.
func (u *user) forceDelete() {
	u.t.Helper()
	in := &autoscaling.DeleteAutoScalingGroupInput{AutoScalingGroupName: new(groupName), ForceDelete: new(true)}
	u.ok(u.DeleteAutoScalingGroup(in))
	machinelab.Await(u.t, func() (bool, string) {
		g := u.group()
		return g == nil, fmt.Sprint(g)
	})
	for _, i := range u.instances() {
		assert.Equal(u.t, "terminated", *i.State.Name)
	}
}
