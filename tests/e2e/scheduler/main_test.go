package scheduler

import (
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/iam"
	sdk "github.com/aws/aws-sdk-go/service/scheduler"
	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

const patience = 90 * time.Second

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

func TestScheduler(t *testing.T) {
	if testkit.IncludeFull(t, "ThreeNodes") {
		t.Run("three-nodes", testLeaderFaults)
	}
	n := cloud.Start(t, cloud.Options{Binary: binary, TTL: "3s"})
	t.Run("api", func(t *testing.T) {
		for name, test := range map[string]func(*testing.T, *cloud.Node){
			"tour": testTour, "targets": testTargets, "access": testAccess, "kms": testKMS,
		} {
			key := n.CreateAccount(name)
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(t, n.As(t, key))
			})
		}
	})
	t.Run("restart-and-restore", func(t *testing.T) { testRestartAndRestore(t, n) })
}

// testRestartAndRestore uses boto3. A time that passes while the node is down fires after the restart, and again with
// the same ID in a cloud that is restored from an earlier backup.
func testRestartAndRestore(t *testing.T, n *cloud.Node) {
	key := n.CreateAccount("boto3")
	boto3 := func(node *cloud.Node, step ...string) string {
		args := append([]string{"testdata/one_time.py", node.Endpoint()}, step...)
		cmd := exec.CommandContext(t.Context(), "/usr/bin/python3", args...)
		cmd.Env = append(process.CleanEnv(), node.As(t, key).Settings()...)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	var due time.Time
	var backup string
	// The backup must end before the schedule fires, which on a busy machine takes a longer lead.
	for lead := 5; !time.Now().Before(due); lead *= 4 {
		require.LessOrEqual(t, lead, 80, "every backup ended after the schedule was due")
		if backup != "" {
			key = n.CreateAccount(fmt.Sprint("boto3-", lead))
		}
		due = must(time.Parse(time.RFC3339, boto3(n, "create", fmt.Sprint(lead))))(t)
		backup = n.UnpackBackup(t)
	}
	n.Kill()
	<-time.After(time.Until(due))
	n.Start()
	n.WaitReady()
	afterRestart := boto3(n, "receive")
	require.Contains(t, afterRestart, due.Format(time.RFC3339))

	restored := cloud.Start(t, cloud.Options{Binary: binary, Dir: backup, TTL: "3s"})
	require.Equal(t, afterRestart, boto3(restored, "receive"))
}

func must[T any](out T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		require.NoError(t, err)
		return out
	}
}

func errOf[T any](_ T, err error) error { return err }

func policy(statement string) *string {
	return new(`{"Version":"2012-10-17","Statement":[` + statement + `]}`)
}

// fixture has the clients of one account, and a role that may do everything.
type fixture struct {
	*sdk.Scheduler
	t    *testing.T
	node *cloud.Node
	sqs  *sqs.SQS
	role *string
}

func newFixture(t *testing.T, n *cloud.Node, toured ...string) *fixture {
	f := &fixture{
		Scheduler: sdk.New(n.CheckedSession(t, "scheduler", toured...)),
		t:         t,
		node:      n,
		sqs:       sqs.New(n.Session()),
	}
	f.role = f.createRole("scheduler", "scheduler.amazonaws.com", `{"Effect":"Allow","Action":"*","Resource":"*"}`)
	return f
}

func (f *fixture) createRole(name, service, permission string) *string {
	client := iam.New(f.node.Session())
	trust := fmt.Sprintf(`{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"Service":%q},
		"Condition":{"ArnLike":{"aws:SourceArn":"arn:aws:scheduler:*:*:schedule-group/*"}}}`, service)
	role := must(client.CreateRole(&iam.CreateRoleInput{RoleName: &name, AssumeRolePolicyDocument: policy(trust)}))(f.t)
	must(client.PutRolePolicy(&iam.PutRolePolicyInput{
		RoleName: &name, PolicyName: &name, PolicyDocument: policy(permission),
	}))(f.t)
	return role.Role.Arn
}

type queue struct{ url, arn *string }

// createQueue creates a queue that also accepts messages from rules and topics.
func (f *fixture) createQueue(name string) queue {
	arn := "arn:aws:sqs:us-east-1:" + f.node.Account + ":" + name
	allow := policy(`{"Effect":"Allow","Action":"sqs:SendMessage","Resource":"` + arn + `",
		"Principal":{"Service":["events.amazonaws.com","sns.amazonaws.com"]}}`)
	in := &sqs.CreateQueueInput{QueueName: &name, Attributes: map[string]*string{"Policy": allow}}
	return queue{url: must(f.sqs.CreateQueue(in))(f.t).QueueUrl, arn: &arn}
}

// poll returns the next messages of a queue, and hides them for the rest of the test.
func (f *fixture) poll(q queue) ([]*sqs.Message, error) {
	out, err := f.sqs.ReceiveMessage(&sqs.ReceiveMessageInput{
		QueueUrl:              q.url,
		MaxNumberOfMessages:   aws.Int64(10),
		WaitTimeSeconds:       aws.Int64(1),
		VisibilityTimeout:     aws.Int64(3600),
		MessageAttributeNames: aws.StringSlice([]string{"All"}),
	})
	return out.Messages, err
}

func (f *fixture) receive(q queue) *sqs.Message {
	f.t.Helper()
	var messages []*sqs.Message
	testkit.Eventually(f.t, patience, func() (bool, string) {
		messages = must(f.poll(q))(f.t)
		return len(messages) > 0, "no message in " + *q.arn
	})
	return messages[0]
}

// once describes a one-time schedule.
func (f *fixture) once(name string, at time.Time, target *string, input string) *sdk.CreateScheduleInput {
	in := &sdk.CreateScheduleInput{
		Name:               &name,
		ScheduleExpression: new(at.UTC().Format("at(2006-01-02T15:04:05)")),
		FlexibleTimeWindow: &sdk.FlexibleTimeWindow{Mode: new("OFF")},
		Target:             &sdk.Target{Arn: target, RoleArn: f.role},
	}
	if input != "" {
		in.Target.Input = &input
	}
	return in
}
