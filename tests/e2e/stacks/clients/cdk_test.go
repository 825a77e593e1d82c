package clients

import (
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/apigatewayv2"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestCDK_Serverless(t *testing.T) {
	testkit.RequireFull(t)
	w := startWorkstation(t, "examples/cdk", machinelab.Options{})
	const app = "serverless"
	w.cdk(app, "bootstrap")
	deployed := w.cdk(app, "deploy --require-approval never")
	assert.NotContains(t, deployed, "could not be used to assume", "the CDK must use the roles of the bootstrap stack")

	stack := w.Stack("Orders")
	bucket := stack.Output("Bucket")
	get := curl(stack, "/orders/1")
	put := get + " -X PUT -H 'Content-Type: text/plain' -d 'two coffees'"
	assert.Equal(t, "accepted", w.run(put))
	machinelab.Await(t, func() (bool, string) {
		out, err := w.try(get)
		return err == nil && out == "two coffees", out
	})
	assert.Contains(t, w.cdk(app, "deploy --force"), "(no changes)")

	const changes = " --context receipt=thanks --context maxAttempts=3"
	diff := w.cdk(app, "diff"+changes)
	assert.Contains(t, diff, "[+] AWS::SQS::Queue Orders/Failed")
	assert.Contains(t, diff, "[~] AWS::Lambda::Function Orders/Handler")
	assert.NotContains(t, diff, "Could not create a change set")
	w.cdk(app, "deploy --require-approval never"+changes)
	assert.Equal(t, "two coffees", w.run(get))
	assert.Equal(t, "thanks", w.run(put))
	queues := sqs.New(w.Session)
	queue, err := queues.GetQueueAttributes(&sqs.GetQueueAttributesInput{
		QueueUrl:       new(stack.Output("QueueUrl")),
		AttributeNames: []*string{new("RedrivePolicy")},
	})
	require.NoError(t, err)
	assert.Contains(t, aws.StringValue(queue.Attributes["RedrivePolicy"]), "Failed")

	w.cdk(app, "destroy --force")
	stack.Await("DELETE_COMPLETE")
	buckets, err := s3.New(w.Session).ListBuckets(nil)
	require.NoError(t, err)
	assert.NotContains(t, buckets.String(), bucket)
	left, err := queues.ListQueues(nil)
	require.NoError(t, err)
	assert.Empty(t, left.QueueUrls)
	w.assertNoFunctionsOrAPIs()
}

func (w *workstation) assertNoFunctionsOrAPIs() {
	w.T.Helper()
	functions, err := w.cloud.Lambda.ListFunctions(nil)
	require.NoError(w.T, err)
	assert.Empty(w.T, functions.Functions)
	apis, err := apigatewayv2.New(w.Session).GetApis(nil)
	require.NoError(w.T, err)
	assert.Empty(w.T, apis.Items)
}
