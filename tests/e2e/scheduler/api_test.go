package scheduler

import (
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/eventbridge"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/aws/aws-sdk-go/service/kms"
	sdk "github.com/aws/aws-sdk-go/service/scheduler"
	"github.com/aws/aws-sdk-go/service/sns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// testTour calls every operation, and checks the responses against AWS's model.
func testTour(t *testing.T, n *cloud.Node) {
	f := newFixture(t, n, "CreateSchedule", "GetSchedule", "UpdateSchedule", "DeleteSchedule", "ListSchedules",
		"CreateScheduleGroup", "GetScheduleGroup", "DeleteScheduleGroup", "ListScheduleGroups",
		"TagResource", "UntagResource", "ListTagsForResource")
	group := tourGroups(t, f)

	in := f.once("report", time.Now().Add(time.Hour), f.createQueue("q").arn, "hello")
	in.GroupName = group
	in.ClientToken = new("token")
	in.EndDate = new(time.Date(2150, 1, 1, 0, 0, 0, 0, time.UTC))
	arn := must(f.CreateSchedule(in))(t).ScheduleArn
	assert.Equal(t, "arn:aws:scheduler:us-east-1:"+n.Account+":schedule/jobs/report", *arn)
	assert.Equal(t, arn, must(f.CreateSchedule(in))(t).ScheduleArn)
	in.ClientToken = new("other")
	assert.ErrorContains(t, errOf(f.CreateSchedule(in)), "ConflictException")
	get := &sdk.GetScheduleInput{Name: in.Name, GroupName: group}
	got := must(f.GetSchedule(get))(t)
	assert.Equal(t, "hello", *got.Target.Input)
	assert.Equal(t, "UTC", *got.ScheduleExpressionTimezone)
	assert.Equal(t, in.EndDate, got.EndDate)
	assert.EqualValues(t, 185, *got.Target.RetryPolicy.MaximumRetryAttempts)

	update := &sdk.UpdateScheduleInput{
		Name:               in.Name,
		GroupName:          group,
		State:              new("DISABLED"),
		ScheduleExpression: new("cron(0 8 * * MON *)"),
		FlexibleTimeWindow: &sdk.FlexibleTimeWindow{Mode: new("FLEXIBLE"), MaximumWindowInMinutes: aws.Int64(5)},
		Target:             in.Target,
	}
	assert.ErrorContains(t, errOf(f.UpdateSchedule(update)), "ValidationException: Invalid Schedule Expression")
	update.ScheduleExpression = new("cron(0 8 ? * MON *)")
	must(f.UpdateSchedule(update))(t)
	got = must(f.GetSchedule(get))(t)
	assert.Equal(t, update.FlexibleTimeWindow, got.FlexibleTimeWindow)
	assert.Nil(t, got.EndDate)

	in.GroupName = nil
	must(f.CreateSchedule(in))(t)
	first := must(f.ListSchedules(&sdk.ListSchedulesInput{MaxResults: aws.Int64(1)}))(t)
	second := must(f.ListSchedules(&sdk.ListSchedulesInput{NextToken: first.NextToken}))(t)
	require.Len(t, second.Schedules, 1)
	assert.NotEqual(t, first.Schedules[0].Arn, second.Schedules[0].Arn)
	assert.Len(t, must(f.ListSchedules(&sdk.ListSchedulesInput{State: new("DISABLED")}))(t).Schedules, 1)

	must(f.DeleteSchedule(&sdk.DeleteScheduleInput{Name: in.Name}))(t)
	must(f.DeleteScheduleGroup(&sdk.DeleteScheduleGroupInput{Name: group}))(t)
	assert.ErrorContains(t, errOf(f.GetSchedule(get)), "ResourceNotFoundException")
	assert.Empty(t, must(f.ListSchedules(&sdk.ListSchedulesInput{}))(t).Schedules)
}

func tourGroups(t *testing.T, f *fixture) (name *string) {
	builtIn := must(f.GetScheduleGroup(&sdk.GetScheduleGroupInput{Name: new("default")}))(t)
	assert.Equal(t, "ACTIVE", *builtIn.State)
	assert.ErrorContains(t, errOf(f.DeleteScheduleGroup(&sdk.DeleteScheduleGroupInput{Name: builtIn.Name})),
		"ValidationException")
	tags := []*sdk.Tag{{Key: new("team"), Value: new("web")}}
	name = new("jobs")
	created := must(f.CreateScheduleGroup(&sdk.CreateScheduleGroupInput{Name: name, Tags: tags}))(t)
	assert.ErrorContains(t, errOf(f.CreateScheduleGroup(&sdk.CreateScheduleGroupInput{Name: name})),
		"ConflictException")
	assert.Len(t, must(f.ListScheduleGroups(&sdk.ListScheduleGroupsInput{}))(t).ScheduleGroups, 2)
	must(f.TagResource(&sdk.TagResourceInput{ResourceArn: builtIn.Arn, Tags: tags}))(t)
	for _, arn := range []*string{builtIn.Arn, created.ScheduleGroupArn} {
		list := &sdk.ListTagsForResourceInput{ResourceArn: arn}
		assert.Equal(t, tags, must(f.ListTagsForResource(list))(t).Tags)
		must(f.UntagResource(&sdk.UntagResourceInput{ResourceArn: arn, TagKeys: []*string{tags[0].Key}}))(t)
		assert.Empty(t, must(f.ListTagsForResource(list))(t).Tags)
	}
	return name
}

func testTargets(t *testing.T, n *cloud.Node) {
	f := newFixture(t, n)
	now := time.Now()
	direct := f.createQueue("direct")
	in := f.once("direct", now, direct.arn, "")
	in.ActionAfterCompletion = new("DELETE")
	must(f.CreateSchedule(in))(t)

	topics := sns.New(n.Session())
	topic := must(topics.CreateTopic(&sns.CreateTopicInput{Name: new("topic")}))(t).TopicArn
	subscriber := f.createQueue("subscriber")
	must(topics.Subscribe(&sns.SubscribeInput{TopicArn: topic, Protocol: new("sqs"), Endpoint: subscriber.arn}))(t)
	must(f.CreateSchedule(f.once("topic", now, topic, "published")))(t)

	rules := eventbridge.New(n.Session())
	routed := f.createQueue("routed")
	must(rules.PutRule(&eventbridge.PutRuleInput{Name: new("r"), EventPattern: new(`{"source":["app"]}`)}))(t)
	must(rules.PutTargets(&eventbridge.PutTargetsInput{
		Rule: new("r"), Targets: []*eventbridge.Target{{Id: new("q"), Arn: routed.arn, InputPath: new("$.detail")}},
	}))(t)
	in = f.once("bus", now, new("arn:aws:events:us-east-1:"+n.Account+":event-bus/default"), `{"n":1}`)
	in.Target.EventBridgeParameters = &sdk.EventBridgeParameters{Source: new("app"), DetailType: new("Tick")}
	must(f.CreateSchedule(in))(t)

	universal := f.createQueue("universal")
	request := `{"QueueUrl":"` + *universal.url + `","MessageBody":"attempt <aws.scheduler.attempt-number>"}`
	must(f.CreateSchedule(f.once("universal", now, new("arn:aws:scheduler:::aws-sdk:sqs:sendMessage"), request)))(t)

	assert.Contains(t, *f.receive(direct).Body, `"source":"aws.scheduler"`)
	assert.Contains(t, *f.receive(subscriber).Body, "published")
	assert.JSONEq(t, `{"n":1}`, *f.receive(routed).Body)
	assert.Equal(t, "attempt 1", *f.receive(universal).Body)
	testkit.Eventually(t, patience, func() (bool, string) {
		left := must(f.ListSchedules(&sdk.ListSchedulesInput{NamePrefix: new("direct")}))(t).Schedules
		return len(left) == 0, "the completed schedule still exists"
	})
}

func testAccess(t *testing.T, n *cloud.Node) {
	f := newFixture(t, n)
	target := f.createQueue("target")
	dead := f.createQueue("dead")
	onlyDeadLetters := `{"Effect":"Allow","Action":"sqs:SendMessage","Resource":"` + *dead.arn + `"}`
	in := f.once("denied", time.Now(), target.arn, "payload")
	in.Target.DeadLetterConfig = &sdk.DeadLetterConfig{Arn: dead.arn}
	in.Target.RoleArn = f.createRole("untrusting", "ec2.amazonaws.com", onlyDeadLetters)
	assert.ErrorContains(t, errOf(f.CreateSchedule(in)), "must allow AWS EventBridge Scheduler to assume the role")
	in.Target.RoleArn = f.createRole("weak", "scheduler.amazonaws.com", onlyDeadLetters)
	must(f.CreateSchedule(in))(t)
	letter := f.receive(dead)
	assert.Equal(t, "payload", *letter.Body)
	assert.Contains(t, *letter.MessageAttributes["ERROR_CODE"].StringValue, "AccessDenied")

	users := iam.New(n.Session())
	user := new("developer")
	must(users.CreateUser(&iam.CreateUserInput{UserName: user}))(t)
	must(users.PutUserPolicy(&iam.PutUserPolicyInput{UserName: user, PolicyName: user, PolicyDocument: policy(`
		{"Effect":"Allow","Action":"scheduler:*","Resource":"*",
			"Condition":{"StringEquals":{"aws:ResourceTag/team":"web"}}},
		{"Effect":"Allow","Action":"iam:PassRole","Resource":"` + *in.Target.RoleArn + `"}`)}))(t)
	key := must(users.CreateAccessKey(&iam.CreateAccessKeyInput{UserName: user}))(t).AccessKey
	credentials := cloud.Key{Account: n.Account, ID: *key.AccessKeyId, Secret: *key.SecretAccessKey}
	developer := sdk.New(n.As(t, credentials).Session())
	tags := []*sdk.Tag{{Key: new("team"), Value: new("web")}}
	must(f.CreateScheduleGroup(&sdk.CreateScheduleGroupInput{Name: new("web"), Tags: tags}))(t)
	in.Name = new("second")
	assert.ErrorContains(t, errOf(developer.CreateSchedule(in)), "scheduler:CreateSchedule")
	in.GroupName = new("web")
	must(developer.CreateSchedule(in))(t)
	in.Name = new("third")
	in.Target.RoleArn = f.role
	assert.ErrorContains(t, errOf(developer.CreateSchedule(in)), "iam:PassRole")
}

func testKMS(t *testing.T, n *cloud.Node) {
	f := newFixture(t, n)
	keys := kms.New(n.Session())
	key := must(keys.CreateKey(&kms.CreateKeyInput{}))(t).KeyMetadata.Arn
	target := f.createQueue("target")
	dead := f.createQueue("dead")
	in := f.once("encrypted", time.Now(), target.arn, "secret")
	in.KmsKeyArn = key
	in.Target.DeadLetterConfig = &sdk.DeadLetterConfig{Arn: dead.arn}
	must(f.CreateSchedule(in))(t)
	assert.Equal(t, "secret", *f.receive(target).Body)
	get := &sdk.GetScheduleInput{Name: in.Name}
	assert.Equal(t, "secret", *must(f.GetSchedule(get))(t).Target.Input)

	in.Name = new("cannot-decrypt")
	onlySQS := `{"Effect":"Allow","Action":"sqs:*","Resource":"*"}`
	in.Target.RoleArn = f.createRole("sqs", "scheduler.amazonaws.com", onlySQS)
	must(f.CreateSchedule(in))(t)
	letter := f.receive(dead)
	assert.Equal(t, "{}", *letter.Body)
	assert.Contains(t, *letter.MessageAttributes["ERROR_MESSAGE"].StringValue, "kms:Decrypt")

	must(keys.DisableKey(&kms.DisableKeyInput{KeyId: key}))(t)
	assert.ErrorContains(t, errOf(f.GetSchedule(get)), "DisabledException")
}
