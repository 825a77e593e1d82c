package stepfunctions

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/sfn"
	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/apiload"
	"github.com/mulgadc/spinifex/bench/jsonclient"
	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

var (
	out        = flag.String("out", "", "directory to keep the result in; empty keeps nothing")
	profileDir = flag.String("profiles", "", "directory for CPU and allocation profiles of each workflow")
	rounds     = flag.Int("rounds", 5, "number of measured rounds for each server and workflow")
	binary     string
)

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

const (
	roundTime = 1500 * time.Millisecond
	// definition takes the members of its last state.
	definition = `{"StartAt":"Prepare","States":{
		"Prepare":{"Type":"Pass","Parameters":{"id.$":"$.order","total.$":"$.total"},"Next":"Check"},
		"Check":{"Type":"Choice","Default":"Reject",
			"Choices":[{"Variable":"$.total","NumericGreaterThan":0,"Next":"Approve"}]},
		"Reject":{"Type":"Fail"},
		"Approve":{"Type":"Pass","Result":true,"ResultPath":"$.approved","Next":"Ship"},
		"Ship":{%s,"End":true}}}`
	passState = `"Type":"Pass"`
	sendState = `"Type":"Task","Resource":"arn:aws:states:::sqs:sendMessage",
		"Parameters":{"QueueUrl":%q,"MessageBody.$":"$.id"}`
	input = `{"order":"order-1","total":1250}`
)

func BenchmarkExecutions(b *testing.B) {
	page := report.Report{
		Name: "Step Functions executions",
		Setup: []string{
			fmt.Sprintf("%d clients start Standard executions for %s, and the round lasts until none is running; "+
				"median of %d alternating rounds", apiload.Clients, roundTime, *rounds),
			"the workflow is Pass, Choice, Pass, and then either Pass or a task that sends a message to SQS",
			"a one-node cloud with default settings checks signatures and policies, syncs every step and message, " +
				"and stores audit events, status events and metrics; ministack keeps executions in memory",
			"completed executions a second, with the server's CPU time for each; the clients share the machine",
		},
		Columns: []string{"last state", "spinifex", "ministack"},
	}
	own := newServer(b, apiload.StartSpinifex(b, binary, *profileDir))
	peer := newServer(b, apiload.StartPeer(b, "ministack", apiload.Ministack))
	for _, last := range []string{"Pass", "Task"} {
		b.Run(last, func(b *testing.B) {
			sends := last == "Task"
			speeds := apiload.MedianSpeeds(*rounds, roundTime, own.round(b, sends), peer.round(b, sends))
			page.Rows = append(page.Rows, []string{last, speeds[0].String(), speeds[1].String()})
			page.Rate("executions/s with "+last, 1/speeds[0].Elapsed.Seconds())
			page.Goals = append(page.Goals, report.Goal{
				What:  "executions with " + last + " to ministack",
				Value: report.Ratio(speeds[1].Elapsed, speeds[0].Elapsed), Limit: 2, AtLeast: true,
			})
			own.Profile(b, last, own.round(b, sends))
		})
	}
	require.NoError(b, page.Publish(*out))
}

// round uses a new state machine and queue each time, and checks the results after the measurement.
func (s *server) round(b *testing.B, sends bool) apiload.Round {
	return func(duration time.Duration) apiload.Speed {
		s.machines++
		name := fmt.Sprint("bench-", s.machines)
		queue := testkit.Must(s.queues.CreateQueue(&sqs.CreateQueueInput{QueueName: &name}))(b).QueueUrl
		last := passState
		if sends {
			last = fmt.Sprintf(sendState, *queue)
		}
		machine := testkit.Must(s.states.CreateStateMachine(&sfn.CreateStateMachineInput{
			Name: &name, RoleArn: s.role, Definition: new(fmt.Sprintf(definition, last)),
		}))(b).StateMachineArn
		request := fmt.Sprintf(`{"stateMachineArn":%q,"input":%q}`, *machine, input)
		var started int
		speed := s.Measure(func() int {
			started = s.Repeat(b, duration, func(c *jsonclient.Client) error {
				_, err := c.Call("StartExecution", request)
				return err
			})
			testkit.Eventually(b, 2*time.Minute, func() (bool, string) {
				return !s.hasExecutions(b, machine, sfn.ExecutionStatusRunning), "executions are running"
			})
			return started
		})
		require.True(b, s.hasExecutions(b, machine, sfn.ExecutionStatusSucceeded), s.Name)
		require.False(b, s.hasExecutions(b, machine, sfn.ExecutionStatusFailed), s.Name)
		if sends {
			require.Equal(b, started, s.countMessages(b, queue), s.Name)
		}
		b.Logf("%s: %s, and %d µs afterwards", s.Name, speed, s.awaitIdle().Microseconds()/int64(started))
		return speed
	}
}
