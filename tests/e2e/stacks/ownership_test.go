package stacks

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	cfn "github.com/aws/aws-sdk-go/service/cloudformation"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/aws/aws-sdk-go/service/sns"
	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/aws/aws-sdk-go/service/sts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/stacklab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func pathStyleS3(lab *stacklab.Lab) *s3.S3 {
	return s3.New(lab.Session, lab.Session.Config.Copy().WithS3ForcePathStyle(true))
}

// uploadTemplate stores a template in a new bucket, and returns its URL.
func uploadTemplate(lab *stacklab.Lab, bucket, body string) string {
	objects := pathStyleS3(lab)
	must(objects.CreateBucket(&s3.CreateBucketInput{Bucket: &bucket}))(lab.T)
	must(objects.PutObject(&s3.PutObjectInput{Bucket: &bucket, Key: new("t"), Body: strings.NewReader(body)}))(lab.T)
	return "https://" + bucket + ".s3.amazonaws.com/t"
}

// sessionAllowing returns a session of a new administrator's role, whose session policy allows only some actions.
func sessionAllowing(t *testing.T, node *cloud.Node, role, actions string) cloud.Key {
	const policy = `{"Version": "2012-10-17", "Statement": {"Effect": "Allow", %s}}`
	roles := iam.New(node.Session())
	trust := fmt.Sprintf(policy, `"Action": "sts:AssumeRole", "Principal": {"AWS": "`+node.Account+`"}`)
	created := must(roles.CreateRole(&iam.CreateRoleInput{RoleName: &role, AssumeRolePolicyDocument: &trust}))(t)
	everything := fmt.Sprintf(policy, `"Resource": "*", "Action": "*"`)
	put := &iam.PutRolePolicyInput{RoleName: &role, PolicyName: &role, PolicyDocument: &everything}
	must(roles.PutRolePolicy(put))(t)
	key := must(sts.New(node.Session()).AssumeRole(&sts.AssumeRoleInput{
		RoleArn: created.Role.Arn, RoleSessionName: &role,
		Policy: new(fmt.Sprintf(policy, `"Resource": "*", "Action": ["cloudformation:*", `+actions+`]`)),
	}))(t).Credentials
	return cloud.Key{
		Account: node.Account, ID: *key.AccessKeyId, Secret: *key.SecretAccessKey, Token: *key.SessionToken,
	}
}

func testExpiredSession(t *testing.T, node *cloud.Node) {
	const body = `
Resources:
  Gate: {Type: "AWS::CloudFormation::WaitCondition", CreationPolicy: {ResourceSignal: {Timeout: PT5M}}}
  Allowed: {Type: "AWS::SQS::Queue", DependsOn: Gate}
  Denied: {Type: "AWS::SNS::Topic", DependsOn: Allowed}
`
	// STS issues no session shorter than 15 minutes, so the test shortens one with its cloud's key.
	sealer := must(seal.LoadOrCreate(filepath.Join(node.Dir, "keys", "sealing.key")))(t)
	var callers []*stacklab.Lab
	for _, name := range []string{"expiring", "removed"} {
		key := sessionAllowing(t, node, name, `"sqs:*"`)
		session := must(stsapi.Open(sealer, key.ID, key.Token))(t)
		var caller *stacklab.Lab
		testkit.Eventually(t, time.Minute, func() (bool, string) { // on a busy machine it can expire too early
			session.Expires = time.Now().Add(6 * time.Second)
			key.Token = must(session.Seal(sealer))(t)
			caller = stacklab.New(t, node.As(t, key).Session())
			_, err := caller.StartCreate(name, body)
			return err == nil, fmt.Sprint(err)
		})
		callers = append(callers, caller)
	}
	roles := iam.New(node.Session())
	must(roles.DeleteRolePolicy(&iam.DeleteRolePolicyInput{RoleName: new("removed"), PolicyName: new("removed")}))(t)
	must(roles.DeleteRole(&iam.DeleteRoleInput{RoleName: new("removed")}))(t)
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		message := fmt.Sprint(errOf(callers[0].Client.ListStacks(nil)))
		return strings.Contains(message, "ExpiredToken"), message
	})

	lab := stacklab.New(t, node.Session())
	finish := func(name string) string {
		must(lab.Client.SignalResource(&cfn.SignalResourceInput{
			StackName: &name, LogicalResourceId: new("Gate"), UniqueId: new("1"), Status: new("SUCCESS"),
		}))(t)
		stack := lab.Stack(name)
		stack.Await("ROLLBACK_COMPLETE")
		return stack.Failures()
	}
	assert.Regexp(t, "^Denied CREATE_FAILED: .*not authorized", finish("expiring"), "only the session policy stops it")
	assert.Regexp(t, "^Allowed CREATE_FAILED: .*token included in the request is invalid", finish("removed"))
}

func testSystemTags(t *testing.T, node *cloud.Node) {
	d := stacklab.Decode(t, `
Resources:
  Topic: {Type: "AWS::SNS::Topic", Properties: {TopicName: tagged}}
  Bucket: {Type: "AWS::S3::Bucket", Properties: {BucketName: tagged}}
`)
	creating := `"sns:CreateTopic", "sns:GetTopicAttributes", "s3:CreateBucket", "s3:ListBucket"`
	narrow := stacklab.New(t, node.As(t, sessionAllowing(t, node, "untagging", creating)).Session())
	narrow.Create("tagged", d.String()) // needs no permission to tag
	lab := stacklab.New(t, node.Session())
	stack := lab.Stack("tagged")
	stack.CheckSystemTags(d)

	const key = "aws:cloudformation:stack-name"
	topics, topic := sns.New(lab.Session), new(stack.PhysicalID("Topic"))
	forged := &sns.TagResourceInput{ResourceArn: topic, Tags: []*sns.Tag{{Key: new(key), Value: new("other")}}}
	require.ErrorContains(t, errOf(topics.TagResource(forged)), "reserved")
	must(topics.UntagResource(&sns.UntagResourceInput{ResourceArn: topic, TagKeys: []*string{new(key)}}))(t)
	fifty := &sns.TagResourceInput{ResourceArn: topic}
	for i := range 50 {
		fifty.Tags = append(fifty.Tags, &sns.Tag{Key: new(fmt.Sprint(i)), Value: new("")})
	}
	must(topics.TagResource(fifty))(t)

	buckets, bucket := pathStyleS3(lab), new("tagged")
	put := func(tags ...*s3.Tag) error {
		in := &s3.PutBucketTaggingInput{Bucket: bucket, Tagging: &s3.Tagging{TagSet: tags}}
		return errOf(buckets.PutBucketTagging(in))
	}
	require.ErrorContains(t, put(&s3.Tag{Key: new(key), Value: new("other")}), "InvalidTag")
	require.NoError(t, put(&s3.Tag{Key: new(key), Value: new("tagged")}, &s3.Tag{Key: new("a"), Value: new("b")}))
	require.Len(t, must(buckets.GetBucketTagging(&s3.GetBucketTaggingInput{Bucket: bucket}))(t).TagSet, 4)
	must(buckets.DeleteBucketTagging(&s3.DeleteBucketTaggingInput{Bucket: bucket}))(t)
	stack.CheckSystemTags(d)
	stack.NoDrift()
}

func testRetainedResourcesReturn(t *testing.T, node *cloud.Node) {
	const body = `
Resources:
  Queue: {Type: "AWS::SQS::Queue", DeletionPolicy: RetainExceptOnCreate, Properties: {QueueName: kept}}
  Bucket: {Type: "AWS::S3::Bucket", DeletionPolicy: Retain, Properties: {BucketName: kept, Tags: [{Key: a, Value: b}]}}
`
	lab := stacklab.New(t, node.CheckedSession(t, "cloudformation"))
	plain := stacklab.New(t, node.Session())
	d := stacklab.Decode(t, body)
	autoImport := func(lab *stacklab.Lab, name string, d stacklab.Template) string {
		return *must(lab.Client.CreateChangeSet(&cfn.CreateChangeSetInput{
			StackName: &name, ChangeSetName: &name, ChangeSetType: new("CREATE"), TemplateBody: new(d.String()),
			ImportExistingResources: new(true),
		}))(t).Id
	}
	tags := func() string {
		return must(pathStyleS3(plain).GetBucketTagging(&s3.GetBucketTaggingInput{Bucket: new("kept")}))(t).String()
	}
	first := plain.Create("keeping", body)
	url := first.PhysicalID("Queue")
	taken := &cfn.DescribeChangeSetInput{ChangeSetName: new(autoImport(lab, "rival", d))}
	rival := must(lab.Client.DescribeChangeSet(taken))(t)
	require.Contains(t, *rival.StatusReason, "already exists in stack "+first.ID)
	first.Delete()

	importQueue := func(name, url string) *cfn.DescribeChangeSetOutput {
		set := must(lab.Client.CreateChangeSet(&cfn.CreateChangeSetInput{
			StackName: &name, ChangeSetName: &name, ChangeSetType: new("IMPORT"), TemplateBody: new(body),
			ResourcesToImport: []*cfn.ResourceToImport{{
				LogicalResourceId: new("Queue"), ResourceType: new("AWS::SQS::Queue"),
				ResourceIdentifier: map[string]*string{"QueueUrl": &url},
			}},
		}))(t)
		return must(lab.Client.DescribeChangeSet(&cfn.DescribeChangeSetInput{ChangeSetName: set.Id}))(t)
	}
	require.Contains(t, *importQueue("wrong", url+"2").StatusReason, "whose QueueUrl is not")
	otherHost := "http://192.0.2.1:9999/" + strings.SplitN(url, "/", 4)[3]
	require.NotContains(t, importQueue("other-host", otherHost).String(), "whose QueueUrl is not")

	// A caller who may not tag the bucket cannot make it claim another stack.
	reading := sessionAllowing(t, node, "reading", `"s3:Get*", "s3:List*", "sqs:Get*"`)
	reader := stacklab.New(t, node.As(t, reading).Session())
	reader.Execute(autoImport(reader, "reading", d), "CREATE_COMPLETE").Delete()
	require.Contains(t, tags(), "keeping")

	lab.Execute(autoImport(lab, "failing", d.FailingAfter("Queue", "Bucket")), "ROLLBACK_COMPLETE")
	must(sqs.New(plain.Session).GetQueueAttributes(&sqs.GetQueueAttributesInput{QueueUrl: &url}))(t)
	require.NotContains(t, tags(), "cloudformation")

	lab.Execute(autoImport(lab, "returned", d), "CREATE_COMPLETE")
	returned := plain.Stack("returned")
	require.Equal(t, url, returned.PhysicalID("Queue"))
	returned.CheckSystemTags(d)
	returned.NoDrift()
}

func testRefusedUpdate(t *testing.T, lab *stacklab.Lab) {
	const key = "Resources: {Key: {Type: 'AWS::KMS::Key', Properties: {%s}}}"
	stack := lab.Create("refusing", fmt.Sprintf(key, "Description: a"))
	set := must(lab.Client.CreateChangeSet(&cfn.CreateChangeSetInput{
		StackName: &stack.ID, ChangeSetName: new("next"), TemplateBody: new(fmt.Sprintf(key, "MultiRegion: true")),
	}))(t)
	described := must(lab.Client.DescribeChangeSet(&cfn.DescribeChangeSetInput{ChangeSetName: set.Id}))(t)
	require.Equal(t, "FAILED", *described.Status)
	require.Regexp(t, "Changing MultiRegion .* deletes this one", *described.StatusReason)
}

func testSharedBucketImport(t *testing.T, node *cloud.Node) {
	const body = `Resources:
  Bucket: {Type: "AWS::S3::Bucket", DeletionPolicy: Retain, Properties: {BucketName: lent}}`
	owner := stacklab.New(t, node.Session())
	key := node.CreateAccount("borrower")
	borrower := stacklab.New(t, node.As(t, key).Session())
	buckets, bucket := pathStyleS3(owner), new("lent")
	must(buckets.CreateBucket(&s3.CreateBucketInput{Bucket: bucket}))(t)
	policy := `{"Statement": [{"Effect": "Allow", "Principal": {"AWS": "` + key.Account +
		`"}, "Action": "s3:*", "Resource": "arn:aws:s3:::lent"}]}`
	must(buckets.PutBucketPolicy(&s3.PutBucketPolicyInput{Bucket: bucket, Policy: &policy}))(t)
	must(pathStyleS3(borrower).HeadBucket(&s3.HeadBucketInput{Bucket: bucket}))(t)
	set := must(borrower.Client.CreateChangeSet(&cfn.CreateChangeSetInput{
		StackName: bucket, ChangeSetName: bucket, ChangeSetType: new("IMPORT"), TemplateBody: new(body),
		ResourcesToImport: []*cfn.ResourceToImport{{
			LogicalResourceId: new("Bucket"), ResourceType: new("AWS::S3::Bucket"),
			ResourceIdentifier: map[string]*string{"BucketName": bucket},
		}},
	}))(t)
	described := must(borrower.Client.DescribeChangeSet(&cfn.DescribeChangeSetInput{ChangeSetName: set.Id}))(t)
	require.Equal(t, "FAILED", *described.Status)

	// The owner can import it, and a rollback restores its tags.
	before := []*s3.Tag{{Key: new("team"), Value: new("old")}}
	must(buckets.PutBucketTagging(&s3.PutBucketTaggingInput{Bucket: bucket, Tagging: &s3.Tagging{TagSet: before}}))(t)
	set = must(owner.Client.CreateChangeSet(&cfn.CreateChangeSetInput{
		StackName: bucket, ChangeSetName: bucket, ChangeSetType: new("CREATE"), ImportExistingResources: new(true),
		TemplateBody: new(stacklab.Decode(t, body).FailingAfter("Bucket").String()),
		Tags:         []*cfn.Tag{{Key: new("team"), Value: new("new")}, {Key: new("added"), Value: new("yes")}},
	}))(t)
	require.NotContains(t, owner.Execute(*set.Id, "ROLLBACK_COMPLETE").Failures(), "Bucket ")
	assert.Equal(t, before, must(buckets.GetBucketTagging(&s3.GetBucketTaggingInput{Bucket: bucket}))(t).TagSet)
}
