package faults

import (
	"fmt"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/lambda"
	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var binary string

func TestMain(m *testing.M) {
	if !testkit.Full() {
		m.Run() // every test skips itself, so nothing has to be built
		return
	}
	cloud.Main(m, &binary, lambdalab.Runtimes())
}

// timeoutSeconds is the functions' timeout. It is short, because a dead node's slots are unusable for that long.
const timeoutSeconds = 10

// reporter is a runtime in bash. For each ID in an event it requests /begin from the witness, which keeps it waiting,
// and then /end. It responds with the version of its code.
const reporter = `#!/bin/bash
request() { # address, method, path, body
	exec 3<>"/dev/tcp/${1/://}" || exit 1
	printf '%%s %%s HTTP/1.0\r\nContent-Length: %%d\r\n\r\n%%s' "$2" "$3" "${#4}" "$4" >&3
	IFS= read -r -d '' reply <&3
	exec 3<&-
}
api=/2018-06-01/runtime/invocation
while true; do
	request "$AWS_LAMBDA_RUNTIME_API" GET $api/next
	event=$reply
	[[ $event =~ Request-Id:\ ([0-9a-f-]+) ]] || exit 1
	request_id=${BASH_REMATCH[1]}
	while [[ $event =~ (sent-[0-9]+)(.*) ]]; do
		id=${BASH_REMATCH[1]}
		event=${BASH_REMATCH[2]}
		for step in begin end; do
			request %s GET "/$step/$AWS_LAMBDA_FUNCTION_NAME/$id"
			[[ $reply == *" 200 "* ]] || exit 1
		done
	done
	request "$AWS_LAMBDA_RUNTIME_API" POST "$api/$request_id/response" %d
done
`

func (h *history) code(version int) map[string]string {
	return map[string]string{"bootstrap": fmt.Sprintf(reporter, h.address, version)}
}

func deploy(lab *lambdalab.Lab, h *history, function string) {
	lab.T.Helper()
	short := func(in *lambda.CreateFunctionInput) { in.Timeout = aws.Int64(timeoutSeconds) }
	lab.Deploy(function, lambdalab.Behavior{}, short, lab.Source("provided.al2023", "bootstrap", h.code(1)))
}

func reserve(lab *lambdalab.Lab, function string, count int64) {
	lab.T.Helper()
	in := &lambda.PutFunctionConcurrencyInput{FunctionName: &function, ReservedConcurrentExecutions: &count}
	_, err := lab.Lambda.PutFunctionConcurrency(in)
	require.NoError(lab.T, err)
}

// mapQueue creates a queue that feeds a function, and returns its URL.
func mapQueue(lab *lambdalab.Lab, name, function string) string {
	lab.T.Helper()
	queues := sqs.New(lab.Node.Session())
	created, err := queues.CreateQueue(&sqs.CreateQueueInput{
		QueueName:  &name,
		Attributes: aws.StringMap(map[string]string{"VisibilityTimeout": fmt.Sprint(2 * timeoutSeconds)}),
	})
	require.NoError(lab.T, err)
	described, err := queues.GetQueueAttributes(&sqs.GetQueueAttributesInput{
		QueueUrl:       created.QueueUrl,
		AttributeNames: aws.StringSlice([]string{"QueueArn"}),
	})
	require.NoError(lab.T, err)
	_, err = lab.Lambda.CreateEventSourceMapping(&lambda.CreateEventSourceMappingInput{
		FunctionName:   &function,
		EventSourceArn: described.Attributes["QueueArn"],
		BatchSize:      aws.Int64(3),
	})
	require.NoError(lab.T, err)
	return *created.QueueUrl
}

func awaitValue(t testing.TB, what string, want int, value func() int) {
	t.Helper()
	machinelab.Await(t, func() (bool, string) {
		got := value()
		return got >= want, fmt.Sprintf("%s: %d of %d", what, got, want)
	})
}
