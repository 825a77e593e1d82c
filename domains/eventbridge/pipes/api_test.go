package pipes

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/eventbridge/targets"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/pipes"
	"github.com/mulgadc/spinifex/foundation/aws/api/sqs"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestCreatePipe_Validation(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		for want, members := range map[string]string{
			"Kinesis is not":    member("Source", "arn:aws:kinesis:"+place+"stream/s"),
			"Kafka is not":      member("Source", "smk://broker:9092"),
			"Batch is not":      member("Target", "arn:aws:batch:"+place+"job-queue/q"),
			"as an enrichment":  member("Enrichment", queueARN),
			"MessageGroupId":    member("Target", queueARN+".fifo"),
			"EcsTaskParameters": member("Target", "arn:aws:ecs:"+place+"cluster/c"),
			"group must belong": member("Target", "arn:aws:logs:us-east-1:222222222222:log-group:g"),
			"role must belong":  member("RoleArn", "arn:aws:iam::222222222222:role/r"),
			"StartingPosition":  member("Source", streamARN),
			"at most 10 for":    fromStream(`,"BatchSize":11`),
			"at least 60":       fromStream(`,"MaximumRecordAgeInSeconds":5`),
			"DeadLetterConfig":  fromStream(`,"DeadLetterConfig":{"Arn":"` + functionARN + `"}`),
			"placeholder":       template("<aws.pipes.other>"),
			"valid JSON":        template(`{"a":<$.a>`),
			"does not apply":    `"TargetParameters":{"KinesisStreamParameters":{"PartitionKey":"1"}}`,
			"filter pattern":    `"SourceParameters":{"FilterCriteria":{"Filters":[{"Pattern":"x"}]}}`,
			"Firehose":          `"LogConfiguration":{"Level":"INFO","FirehoseLogDestination":{}}`,
		} {
			assert.ErrorContains(t, r.tryCreate(members), want)
		}
		r.create()
		assert.ErrorContains(t, r.tryCreate(), "already exists")
	})
}

func TestPipe_States(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.setFailure(sqs.OpDeleteMessage, aws.Errorf("AccessDenied", "denied"))
		require.NoError(t, r.tryCreate())
		r.send("a")
		assert.Equal(t, api.PipeStateCreating, *r.describe().CurrentState)
		advance(startPatience)
		assert.Equal(t, api.PipeStateCreateFailed, *r.describe().CurrentState)
		assert.Equal(t, "The pipe cannot start: AccessDenied: denied", *r.describe().StateReason)
		assert.Len(t, findProblems(r.service.records.Snapshot(account)), 1)

		r.setFailure(sqs.OpDeleteMessage, nil)
		testkit.Must(r.service.StartPipe(t.Context(), r.call, &api.StartPipeRequest{Name: new("p")}))(t)
		r.send("b")
		assert.Empty(t, findProblems(r.service.records.Snapshot(account)))

		testkit.Must(r.service.StopPipe(t.Context(), r.call, &api.StopPipeRequest{Name: new("p")}))(t)
		advance(5 * time.Second)
		r.send("c")
		assert.Equal(t, api.PipeStateStopped, *r.describe().CurrentState)
		assert.Equal(t, []string{"c"}, r.left())
	})
}

func TestUpdatePipe_ReplacesOnlyGivenMembers(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.create(fromStream(`,"BatchSize":2`),
			`"TargetParameters":{"InputTemplate":"x","SqsQueueParameters":{"MessageGroupId":"g"}}`)
		r.update(member("Target", functionARN),
			`"SourceParameters":{"DynamoDBStreamParameters":{"MaximumRetryAttempts":0}}`)
		assert.JSONEq(t, `{"DynamoDBStreamParameters":{"MaximumRetryAttempts":0,"StartingPosition":"LATEST"}}`,
			string(targets.Marshal(r.describe().SourceParameters)))
		assert.Equal(t, &api.PipeTargetParameters{InputTemplate: new("x")}, r.describe().TargetParameters)
		r.update(template(""))
		assert.Zero(t, *r.describe().TargetParameters)
	})
}

func TestPipe_WaitsWhileItsKeyIsDisabled(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		key := r.keys.CreateKey(account)
		r.create(member("KmsKeyIdentifier", key))
		r.keys.Disable(key)
		advance(keyInterval + statusInterval)
		r.send("a")
		assert.Len(t, r.left(), 1)
		r.keys.Enable(key)
		r.send("b")
		assert.Empty(t, r.left())
	})
}

func TestPipe_RoleLosesItsKey(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.call.Principal = "arn:aws:iam::" + account + ":user/admin"
		r.create(member("KmsKeyIdentifier", r.keys.CreateKey(account)), template("secret"))
		r.keys.Deny(roleARN)
		assert.Equal(t, "secret", *r.describe().TargetParameters.InputTemplate)

		reader := &aws.Call{Account: account, Principal: "arn:aws:iam::" + account + ":user/reader"}
		r.keys.Deny(reader.Principal)
		_, err := r.service.DescribePipe(t.Context(), reader, &api.DescribePipeRequest{Name: new("p")})
		assert.ErrorContains(t, err, "cannot use its KMS key")

		r.update(member("RoleArn", roleARN+"2"))
		r.send("a")
		assert.Empty(t, r.left())

		r.keys.Deny(roleARN + "2")
		testkit.Must(r.service.DeletePipe(t.Context(), reader, &api.DeletePipeRequest{Name: new("p")}))(t)
	})
}

func TestRemoveAccount_StopsItsPipes(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.create(fromStream(""))
		r.send("a")
		testkit.Must(r.service.Domain().Account.Remove(t.Context(), account))(t)
		advance(5 * time.Second)
		r.send("b")
		assert.Len(t, r.got(sqs.OpSendMessageBatch), 1)
		assert.Empty(t, testkit.Must(r.service.host.Bucket(Bucket).Heads(t.Context(), account+"."))(t))
	})
}

func TestPlanSettings_LogBucketNeedsPutObject(t *testing.T) {
	plan := &aws.Plan{Call: &aws.Call{Account: account}}
	planSettings(plan, "", nil, &api.PipeLogConfigurationParameters{
		Level:            new(api.LogLevelINFO),
		S3LogDestination: &api.S3LogDestinationParameters{BucketName: new("b"), Prefix: new("logs/")},
	})
	want := aws.Permission{Action: "s3:PutObject", Resource: "arn:aws:s3:::b/logs/AWSLogs/" + account + "/*"}
	assert.Contains(t, plan.Needs, want)
}
