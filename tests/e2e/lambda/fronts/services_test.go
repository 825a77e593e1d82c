package fronts

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	logs "github.com/aws/aws-sdk-go/service/cloudwatchlogs"
	secrets "github.com/aws/aws-sdk-go/service/secretsmanager"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/lambdalab"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

func subscription(t *testing.T, s *site) {
	arn := s.Deploy("shipper", lambdalab.Behavior{})
	group, stream := new("app"), new("web")
	elblab.Try(s.Logs.CreateLogGroup(&logs.CreateLogGroupInput{LogGroupName: group})).Must(t)
	elblab.Try(s.Logs.CreateLogStream(&logs.CreateLogStreamInput{LogGroupName: group, LogStreamName: stream})).Must(t)
	put := &logs.PutSubscriptionFilterInput{
		LogGroupName: group, FilterName: new("errors"), FilterPattern: new("ERROR"), DestinationArn: &arn,
	}
	_, err := s.Logs.PutSubscriptionFilter(put)
	require.ErrorContains(t, err, "Could not execute the lambda function")
	s.Permit("shipper", "logs.us-east-1.amazonaws.com")
	elblab.Try(s.Logs.PutSubscriptionFilter(put)).Must(t)
	described := elblab.Try(s.Logs.DescribeSubscriptionFilters(&logs.DescribeSubscriptionFiltersInput{LogGroupName: group}))
	require.Len(t, described.Must(t).SubscriptionFilters, 1)

	now := new(time.Now().UnixMilli())
	elblab.Try(s.Logs.PutLogEvents(&logs.PutLogEventsInput{
		LogGroupName: group, LogStreamName: stream,
		LogEvents: []*logs.InputLogEvent{
			{Timestamp: now, Message: new("INFO ready")}, {Timestamp: now, Message: new("ERROR disk")},
		},
	})).Must(t)
	var event struct{ Awslogs struct{ Data []byte } }
	require.NoError(t, json.Unmarshal([]byte(s.AwaitEvent("shipper", "awslogs")), &event))
	plain := elblab.Try(gzip.NewReader(bytes.NewReader(event.Awslogs.Data))).Must(t)
	data := string(elblab.Try(io.ReadAll(plain)).Must(t))
	assert.Contains(t, data, `"message":"ERROR disk"`)
	assert.Contains(t, data, `"subscriptionFilters":["errors"]`)
	assert.NotContains(t, data, "INFO")
}

// rotation makes the function's API calls itself, because the test function has no SDK. If they come too late for the
// last step, that step is retried.
func rotation(t *testing.T, s *site) {
	arn := s.Deploy("rotator", lambdalab.Behavior{Sleep: 200 * time.Millisecond})
	client := secrets.New(s.Node.Session())
	first := elblab.Try(client.CreateSecret(&secrets.CreateSecretInput{Name: new("db"), SecretString: new("old")})).Must(t)
	request := &secrets.RotateSecretInput{
		SecretId: first.Name, RotationLambdaARN: &arn,
		RotationRules: &secrets.RotationRulesType{ScheduleExpression: new("rate(10 days)")},
	}
	_, err := client.RotateSecret(request)
	require.ErrorContains(t, err, "Ensure that the function policy grants access")
	s.Permit("rotator", "secretsmanager.amazonaws.com")
	token := elblab.Try(client.RotateSecret(request)).Must(t).VersionId
	elblab.Try(client.PutSecretValue(&secrets.PutSecretValueInput{
		SecretId: first.ARN, ClientRequestToken: token, SecretString: new("new"),
		VersionStages: aws.StringSlice([]string{"AWSPENDING"}),
	})).Must(t)
	elblab.Try(client.UpdateSecretVersionStage(&secrets.UpdateSecretVersionStageInput{
		SecretId: first.ARN, VersionStage: new("AWSCURRENT"), MoveToVersionId: token,
		RemoveFromVersionId: first.VersionId,
	})).Must(t)

	var described *secrets.DescribeSecretOutput
	machinelab.Await(t, func() (bool, string) {
		described = elblab.Try(client.DescribeSecret(&secrets.DescribeSecretInput{SecretId: first.ARN})).Must(t)
		return described.LastRotatedDate != nil, described.String()
	})
	assert.WithinDuration(t, described.LastRotatedDate.AddDate(0, 0, 10), *described.NextRotationDate, time.Hour)
	assert.Equal(t, []string{"AWSCURRENT"}, aws.StringValueSlice(described.VersionIdsToStages[*token]))

	machinelab.Await(t, func() (bool, string) {
		var steps []string
		for _, text := range s.Events("rotator") {
			var event struct{ Step, SecretID, ClientRequestToken string }
			require.NoError(t, json.Unmarshal([]byte(text), &event))
			require.Equal(t, *first.ARN, event.SecretID)
			require.Equal(t, *token, event.ClientRequestToken)
			steps = append(steps, event.Step)
		}
		want := []string{"createSecret", "setSecret", "testSecret", "finishSecret"}
		return slices.Equal(want, slices.Compact(steps)), "steps: " + strings.Join(steps, ", ")
	})
	elblab.Try(client.CancelRotateSecret(&secrets.CancelRotateSecretInput{SecretId: first.ARN})).Must(t)
}
