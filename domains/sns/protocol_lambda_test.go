package sns

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/aws/awstest"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

const testFunction = "arn:aws:lambda:us-east-1:" + testAccount + ":function:f:live"

func TestSendLambda_RetriesAThrottle(t *testing.T) {
	r := newRig(t)
	var events []functionEvent
	invoke := func(_ context.Context, _ *aws.Call, in *lambda.InvocationRequest) (*lambda.InvocationResponse, error) {
		assert.Equal(t, testFunction+" Event", *in.FunctionName+" "+*in.InvocationType)
		assert.Contains(t, string(in.Payload), `"Subject":null`)
		var event functionEvent
		require.NoError(t, json.Unmarshal(in.Payload, &event))
		events = append(events, event)
		if len(events) == 1 {
			return nil, aws.Errorf(lambda.CodeTooManyRequestsException, "Rate Exceeded.")
		}
		return &lambda.InvocationResponse{}, nil
	}
	operation := aws.NewOperation("lambda", lambda.OpInvoke, writes, nil, invoke)
	r.host.Calls = &awstest.Invoker{Operations: []aws.Operation{operation}}
	topic := r.createTopic("t", nil)
	subscribed := r.subscribeTo(topic, protocolLambda, testFunction, nil)
	r.publishText(topic, "hello")
	r.drain()
	require.Len(t, events, 2)
	assert.Equal(t, *subscribed, events[1].Records[0].EventSubscriptionArn)
	assert.Equal(t, "hello", events[1].Records[0].Sns.Message)
}

func TestAcceptFunction_DuringAnUpgrade(t *testing.T) {
	r := newRig(t)
	r.host.FormatEnabled = func(f formats.Feature) bool { return f != formats.Functions }
	_, err := r.acceptFunction(nil, &subscription{Endpoint: testFunction})
	assert.ErrorContains(t, err, "until every node")
}
