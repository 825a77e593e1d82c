package pipes

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/dynamodb/streamapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	"github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	api "github.com/mulgadc/spinifex/foundation/aws/api/pipes"
	"github.com/mulgadc/spinifex/foundation/aws/api/sqs"
	"github.com/mulgadc/spinifex/foundation/aws/api/stepfunctions"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func reportOf(id string) string { return `{"batchItemFailures":[{"itemIdentifier":"` + id + `"}]}` }

func TestTemplate_Forms(t *testing.T) {
	const event = `{"body":"{\n\"n\": 1.50, \"s\": \"a\\\"b\"}"}`
	f := &flow{service: &Service{host: domainapi.Host{Region: "us-east-1"}}, pipe: &pipe{Name: "p"}}
	for text, want := range map[string]string{
		`<$.body>`:                    `{"n":1.50,"s":"a\"b"}`,
		`[INFO] <b><$.body.s>`:        `[INFO] <b>a"b`,
		`[<$.body.s>,"<$.body.s>"]`:   `["a\"b","a\"b"]`,
		`[<$.body.n>,<$.none>]`:       `[1.50,""]`,
		`<aws.pipes.event>`:           event,
		`[<aws.pipes.event.json>]`:    `[{"body":{"n":1.50,"s":"a\"b"}}]`,
		`{"p":<aws.pipes.pipe-name>}`: `{"p":"p"}`,
	} {
		st := testkit.Must(f.compileStage("Target", queueARN, api.PipeTargetParameters{InputTemplate: &text}))(t)
		assert.Equal(t, want, testkit.Must(f.newRequest(t.Context(), &st, event))(t).Input)
	}
}

func TestTemplate_LargeResultWaitsForMemory(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		budget := r.service.deps.Budgets.Transforms
		budget.Add(account, 1<<30)
		r.create(template(strings.Repeat("<$.body>", 100)))
		r.send("small")
		r.send(strings.Repeat("x", 10_000))
		assert.Len(t, r.left(), 1)
		budget.Add(account, -1<<30)
		advance(time.Second)
		assert.Empty(t, r.left())
		assert.Zero(t, budget.Held())
	})
}

func TestQueue_DeletesOnlyAcceptedMessages(t *testing.T) {
	all := []string{"a1", "b1", "b2", "c1"}
	toFunction := member("Target", functionARN)
	enriched := member("Enrichment", functionARN)
	for name, c := range map[string]struct {
		members, response string
		left              []string
	}{
		"any response":   {toFunction, `"ok"`, nil},
		"report":         {toFunction, reportOf("b1"), []string{"b1"}},
		"FIFO report":    {toFunction + "," + member("Source", sourceARN+".fifo"), reportOf("b1"), all[1:3]},
		"unknown ID":     {toFunction, reportOf("x"), all},
		"invalid report": {toFunction, `{"batchItemFailures":1}`, all},
		"untraced event": {enriched, `["good","bad"]`, all},
		"merged events":  {enriched, `[{"messageId":"a1"},{"messageId":"b1","rest":"bad"}]`, all[1:]},
		"too many":       {enriched, "[" + strings.Repeat("1,", maxBatchSize) + "1]", all},
	} {
		withRig(t, func(t *testing.T, r *rig) {
			r.responses = []string{c.response}
			r.create(c.members)
			r.send(all...)
			assert.Equal(t, c.left, r.left(), name)
		})
	}
}

func TestEnrichment_Responses(t *testing.T) {
	for response, want := range map[string][]string{
		`""`:                      nil,
		`{ }`:                     nil,
		`[]`:                      nil,
		`[{}]`:                    {"{}"},
		`{"a": 1}`:                {`{"a":1}`},
		`[1,1,1,1,1,1,1,1,1,1,1]`: slices.Repeat([]string{"1"}, 11),
	} {
		withRig(t, func(t *testing.T, r *rig) {
			r.responses = []string{response}
			r.create(member("Enrichment", functionARN), `"EnrichmentParameters":{"InputTemplate":"<$.body>"}`)
			r.send("a", "b")
			assert.Equal(t, []string{`["a","b"]`}, r.got(lambda.OpInvoke))
			assert.Equal(t, want, r.got(sqs.OpSendMessageBatch), response)
			assert.Empty(t, r.left())
		})
	}
}

func TestDestination_KeepsItsRateWithoutRepeats(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.create(member("Enrichment", "arn:aws:events:"+place+"api-destination/d/1"),
			`"EnrichmentParameters":{"InputTemplate":"hi","HttpParameters":{"PathParameterValues":["$.body.n"]}}`)
		var bodies, want []string
		for n := range 100 {
			bodies = append(bodies, fmt.Sprintf(`{"n":%d}`, n))
			want = append(want, fmt.Sprintf("/%d hi", n))
		}
		r.send(bodies...)
		assert.InDelta(t, 10, len(r.got(sqs.OpSendMessageBatch)), 1)
		advance(2 * time.Minute)
		assert.ElementsMatch(t, want, r.got(sqs.OpSendMessageBatch))
	})
}

func TestStateMachine_SplitsByPayloadAndRepeatsNames(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.create(member("Target", machineARN), template("<$.body>"),
			`"TargetParameters":{"StepFunctionStateMachineParameters":{"InvocationType":"FIRE_AND_FORGET"}}`)
		r.setFailure(sqs.OpDeleteMessageBatch, errors.New("unreachable"))
		r.send(strings.Repeat("a", 200<<10), strings.Repeat("b", 200<<10))
		r.setFailure(sqs.OpDeleteMessageBatch, nil)
		advance(visibility)
		names := r.got(stepfunctions.OpStartExecution)
		require.Len(t, names, 4)
		assert.NotEqual(t, names[0], names[1])
		assert.Equal(t, names[:2], names[2:])
	})
}

func TestTask_DynamicParameters(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		const cluster = "arn:aws:ecs:" + place + "cluster/c"
		r.create(member("Target", cluster), `"TargetParameters":{"EcsTaskParameters":{
			"TaskDefinitionArn":"$.body.job","TaskCount":2,"Tags":[{"Key":"k","Value":"$.body.job"}],
			"Overrides":{"ContainerOverrides":[{"Name":"main","Command":["run","$.body"]}]}}}`)
		r.send(`{"job":"j"}`)
		assert.JSONEq(t, `{"cluster":"`+cluster+`","taskDefinition":"j","count":2,"tags":[{"key":"k","value":"j"}],
			"overrides":{"containerOverrides":[{"name":"main","command":["run","{\"job\":\"j\"}"]}]}}`,
			strings.Join(r.got(ecs.OpRunTask), ""))
	})
}

func TestStream_ContinuesFromTheFailedRecord(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.responses = []string{reportOf("b"), reportOf(streamapi.FormatSequence(4)), "null"}
		r.send("old")
		r.create(fromStream(""), member("Target", functionARN), template("<$.eventID>"))
		r.send("a", "b", "c")
		r.update(member("DesiredState", "STOPPED"))
		r.send("d")
		r.update(member("DesiredState", "RUNNING"))
		assert.Equal(t, []string{`["a","b","c"]`, `["b","c"]`, `["c"]`, `["d"]`}, r.got(lambda.OpInvoke))
	})
}

func TestStream_WrongClockExpiresNoRecord(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.create(fromStream(""), template("<$.eventID>"))
		r.service.host.Clock.Set(time.Now(), time.Now().Add(-120*time.Hour))
		r.send("a")
		assert.Equal(t, []string{"a"}, r.got(sqs.OpSendMessageBatch))
	})
}

func TestStream_OutageUsesNoRetry(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.create(fromStream(`,"MaximumRetryAttempts":0`), template("<$.eventID>"))
		r.setFailure(sqs.OpSendMessageBatch, aws.Unavailable("no leader"))
		r.send("a")
		r.setFailure(sqs.OpSendMessageBatch, nil)
		advance(time.Minute)
		r.send("bad")
		r.send("c")
		assert.Equal(t, []string{"a", "c"}, r.got(sqs.OpSendMessageBatch))
		assert.Contains(t, *r.describe().StateReason, problemLoss)
	})
}

func TestStream_TimeoutWaitsForTheDeadLetterQueue(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.create(fromStream(`,"MaximumRetryAttempts":0,"DeadLetterConfig":{"Arn":"`+queueARN+`"}`),
			member("Target", functionARN))
		r.setFailure(lambda.OpInvoke, errHang)
		r.setFailure(sqs.OpSendMessageBatch, aws.Errorf("AccessDenied", "denied"))
		r.send("a")
		advance(executionTimeout)
		assert.Contains(t, *r.describe().StateReason, problemDeadLetter)
		r.setFailure(sqs.OpSendMessageBatch, nil)
		advance(time.Minute)
		assert.Contains(t, *r.describe().StateReason, "longer than 5 minutes")
		letters := r.got(sqs.OpSendMessageBatch)
		require.Len(t, letters, 1)
		assert.Contains(t, letters[0], streamapi.FormatSequence(1))
	})
}

func TestLogging_LevelsAndExecutionData(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		const logging = `"LogConfiguration":{"CloudwatchLogsLogDestination":{"LogGroupArn":"` + groupARN + `"},`
		r.create(logging + `"Level":"ERROR"}`)
		r.send("bad secret", "good")
		assert.Equal(t, []string{"bad secret"}, r.left())
		text := strings.Join(r.got("log"), "")
		assert.Regexp(t, "TargetInvocationPartiallyFailed.*TargetStagePartiallyFailed.*ExecutionPartiallyFailed", text)
		assert.NotRegexp(t, "secret|ExecutionStarted", text)

		r.update(logging + `"Level":"TRACE","IncludeExecutionData":["ALL"],
			"S3LogDestination":{"BucketName":"b","BucketOwner":"` + account + `","Prefix":"x/"}}`)
		advance(time.Minute)
		assert.Regexp(t, "ExecutionStarted.*secret.*TargetInvocationStarted", strings.Join(r.got("log"), ""))
		assert.Contains(t, strings.Join(r.got("file"), ""), account+" b x/AWSLogs/"+account+"/PipeLogs/us-east-1/p/")
	})
}

func TestLogging_PayloadAfterEachChange(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.responses = []string{`[42]`, `[]`}
		r.create(member("Enrichment", functionARN), `"EnrichmentParameters":{"InputTemplate":"[7]"}`,
			`"LogConfiguration":{"CloudwatchLogsLogDestination":{"LogGroupArn":"`+groupARN+`"},
				"Level":"TRACE","IncludeExecutionData":["ALL"]}`)
		r.send("a")
		r.send("b")
		text := strings.Join(r.got("log"), "")
		assert.Contains(t, text, `"EnrichmentTransformationSucceeded","logLevel":"TRACE","payload":"[[7]]"`)
		assert.Contains(t, text, `"EnrichmentStageSucceeded","logLevel":"INFO","payload":"[42]"`)
		assert.Contains(t, text, `"TargetStageSkipped","logLevel":"TRACE"`)
	})
}

func TestQueue_InvalidEntryFailsAlone(t *testing.T) {
	for suffix, want := range map[string]struct{ sent, left []string }{
		"":      {[]string{"a1", "b1", "b2", "c1", "a2"}, []string{"b-poison", "c-poison"}},
		".fifo": {[]string{"a1", "b1", "c1", "a2"}, []string{"b-poison", "b2", "c-poison"}},
	} {
		withRig(t, func(t *testing.T, r *rig) {
			r.create(member("Source", sourceARN+suffix), template("<$.body>"))
			r.send("a1", "b1", "b-poison", "b2", "c1", "c-poison", "a2")
			assert.Equal(t, want.sent, r.got(sqs.OpSendMessageBatch))
			assert.Equal(t, want.left, r.left())
		})
	}
}

func TestStream_ReportsItsEnd(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.create(fromStream(""))
		r.send("a")
		assert.NotContains(t, *r.describe().StateReason, problemEnded)
		r.locked(func() { r.closed = true })
		advance(10 * time.Second)
		assert.Contains(t, *r.describe().StateReason, problemEnded)
	})
}
