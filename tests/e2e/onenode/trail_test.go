package onenode

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/cloudtrail"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/stacklab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// awsLine runs a command of the CLI whose arguments have no spaces. It must succeed.
func awsLine(t *testing.T, node *cloud.Node, format string, args ...any) string {
	t.Helper()
	r := node.AWS(strings.Fields(fmt.Sprintf(format, args...) + " --output text")...)
	require.Zero(t, r.Status, r.Stderr)
	return strings.TrimSpace(r.Stdout)
}

// sendJSON calls an operation with the header that the Go and JavaScript SDKs send.
func sendJSON(node *cloud.Node, service, target, body string) cloud.Answer {
	header := map[string]string{"X-Amz-Target": target}
	return node.SendWith(header, service, "POST", "/", "application/x-amz-json-1.1", body)
}

func sendForm(node *cloud.Node, service, form string) cloud.Answer {
	return node.Send(service, "POST", "/", "application/x-www-form-urlencoded", form)
}

// TestTrail follows calls into the history, a trail, a rule and "spinifex audit --follow", across a crash.
func TestTrail(t *testing.T) {
	t.Parallel()
	node := cloud.Start(t, cloud.Options{Binary: binary, Env: []string{"SPINIFEX_AWSGW_AUDIT=data"}})
	began := time.Now().UTC().Format(time.RFC3339)
	fromCursor := []string{"audit", "--output", "json", "--cursor-file", filepath.Join(t.TempDir(), "cursor")}
	follower := testkit.Must(process.Start(process.Options{
		Path: binary,
		Args: append(fromCursor, "--follow", "--config", node.ConfigFile()),
	}))(t)
	t.Cleanup(func() { _ = follower.Kill() })
	followed := func(text string) {
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			return strings.Contains(follower.Output(), text), follower.Output()
		})
	}
	lab := stacklab.New(t, node.Session())
	stack := lab.Create("audit", lab.File("testdata/trail.yaml"))
	stack.NoDrift()
	refused := sendJSON(node, "cloudtrail", "CloudTrail_20131101.CreateTrail", `{"Name":"two","S3BucketName":"audit"}`)
	assert.Contains(t, refused.Body, "InsufficientS3BucketPolicyException")
	sendMarkers(t, node)
	checkBothAccounts(t, node)
	followed("AssumeRole")
	const admin = "arn:aws:iam::aws:policy/AdministratorAccess"
	awsLine(t, node, "iam attach-role-policy --role-name shared --policy-arn %s", admin)

	node.Kill()
	node.Start()
	node.WaitReady()
	stack.Update("", stacklab.Parameter("Logging", "false"))
	stack.NoDrift()
	client := cloudtrail.New(node.Session())
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		status := testkit.Must(client.GetTrailStatus(&cloudtrail.GetTrailStatusInput{Name: new("main")}))(t)
		return status.LatestDigestDeliveryTime != nil && status.LatestNotificationTime != nil, status.String()
	})
	validation := awsLine(t, node, "cloudtrail validate-logs --trail-arn %s --start-time %s",
		stack.Output("Trail"), began)
	assert.Regexp(t, `1/1 digest files valid\s+[1-9]/[1-9] log files valid`, validation)
	assert.NotContains(t, validation, "INVALID")
	files := node.Shell("cd " + t.TempDir() + " && aws s3 sync --quiet s3://audit . && " +
		"zcat all/AWSLogs/*/CloudTrail/us-east-1/*/*/*/*_CloudTrail_us-east-1_*.json.gz")
	logged := awsLine(t, node, "logs filter-log-events --log-group-name audit")
	followed("StopLogging")
	for _, text := range []string{files.Stdout, logged, follower.Output()} {
		for _, want := range []string{`{"policyArn":"` + admin + `","roleName":"shared"}`, "StopLogging", "PutObject"} {
			assert.True(t, strings.Contains(text, want), "no %s in %.200s", want, text)
		}
	}
	assert.Contains(t, awsLine(t, node, "sqs receive-message --wait-time-seconds 20 --queue-url %s",
		stack.PhysicalID("Queue")), `"eventName":"AttachRolePolicy"`)
	for line := range strings.Lines(files.Stdout + logged + follower.Output() + node.Log()) {
		assert.NotRegexp(t, "MARKER|TUFSS0VS", line)
	}

	require.NoError(t, follower.Signal(os.Interrupt))
	assert.Zero(t, testkit.Must(follower.Wait(t.Context()))(t))
	stack.Delete()
	printed := follower.Output() + node.Spinifex(fromCursor...).Stdout
	for _, action := range []string{"AttachRolePolicy", "StopLogging", "DeleteTrail"} {
		assert.Equal(t, 1, strings.Count(printed, `"action":"`+action+`"`), action)
	}
}

// sendMarkers sends secrets in calls that succeed and in calls that fail. TUFSS0VS is the marker in base64.
func sendMarkers(t *testing.T, node *cloud.Node) {
	sendJSON(node, "sqs", "AmazonSQS.CreateQueue", `{"QueueName":"shared"}`)
	node.Send("s3", "PUT", "/shared", "", "")
	for _, answer := range []cloud.Answer{
		sendJSON(node, "secretsmanager", "secretsmanager.CreateSecret",
			`{"Name":"shared","SecretString":"MARKER","ClientRequestToken":"`+strings.Repeat("1", 32)+`"}`),
		sendJSON(node, "secretsmanager", "secretsmanager.GetSecretValue", `{"SecretId":"shared"}`),
		sendJSON(node, "ssm", "AmazonSSM.PutParameter", `{"Name":"p","Type":"SecureString","Value":"MARKER"}`),
		sendJSON(node, "sqs", "AmazonSQS.SendMessage",
			`{"QueueUrl":"/`+node.Account+`/shared","MessageBody":"MARKER"}`),
		sendJSON(node, "ecs", "AmazonEC2ContainerServiceV20141113.RegisterTaskDefinition", `{"family":"web",
			"containerDefinitions":[{"name":"web","image":"localhost/web","memory":32,"command":["MARKER"],
			"environment":[{"name":"A","value":"MARKER"}]}]}`),
		sendForm(node, "ec2", "Action=CreateLaunchTemplate&Version=2016-11-15&LaunchTemplateName=web"+
			"&LaunchTemplateData.UserData=TUFSS0VS"),
		node.SendWith(map[string]string{"X-Amz-Meta-Note": "MARKER"}, "s3", "PUT", "/shared/key", "", "MARKER"),
	} {
		assert.Equal(t, 200, answer.Status, answer.Body)
	}
	for _, answer := range []cloud.Answer{
		sendForm(node, "rds", "Action=ModifyDBInstance&Version=2014-10-31&DBInstanceIdentifier=no"+
			"&MasterUserPassword=MARKER123"),
		sendForm(node, "iam", "Action=CreateLoginProfile&Version=2010-05-08&UserName=no&Password=MARKER-long-123"),
		node.Send("lambda", "PUT", "/2015-03-31/functions/no/configuration", "application/json",
			`{"Environment":{"Variables":{"AB":"MARKER"}}}`),
	} {
		assert.Equal(t, 404, answer.Status, answer.Body)
	}
}

// checkBothAccounts has another account use resources of the first.
func checkBothAccounts(t *testing.T, owner *cloud.Node) {
	key := owner.CreateAccount("partner")
	caller := owner.As(t, key)
	allow := func(action, rest string) string {
		return fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":[%q,%q]},`+
			`"Action":%q%s}]}`, owner.Account, key.Account, action, rest)
	}
	const anything = `,"Resource":"*"`
	queue := "/" + owner.Account + "/shared"
	role := awsLine(t, owner, "iam create-role --role-name shared --query Role.Arn --assume-role-policy-document %s",
		allow("sts:AssumeRole", ""))
	kmsKey := awsLine(t, owner, "kms create-key --query KeyMetadata.Arn --policy %s", allow("kms:*", anything))
	secret := awsLine(t, owner, "secretsmanager create-secret --name both --secret-string MARKER --query ARN "+
		"--kms-key-id %s", kmsKey)
	sendJSON(owner, "secretsmanager", "secretsmanager.PutResourcePolicy",
		fmt.Sprintf(`{"SecretId":"both","ResourcePolicy":%q}`, allow("secretsmanager:GetSecretValue", anything)))
	sendJSON(owner, "sqs", "AmazonSQS.SetQueueAttributes",
		fmt.Sprintf(`{"QueueUrl":%q,"Attributes":{"Policy":%q}}`, queue, allow("sqs:PurgeQueue", anything)))
	owner.Send("s3", "PUT", "/shared?policy", "", allow("s3:PutObject", `,"Resource":"arn:aws:s3:::shared/*"`))

	sendForm(caller, "sts", "Action=AssumeRole&Version=2011-06-15&RoleSessionName=visit&RoleArn="+role)
	sendJSON(caller, "secretsmanager", "secretsmanager.GetSecretValue", `{"SecretId":"`+secret+`"}`)
	sendJSON(caller, "sqs", "AmazonSQS.PurgeQueue", `{"QueueUrl":"`+queue+`"}`)
	caller.Send("s3", "PUT", "/shared/gift", "", "MARKER")
	for i := range 5 {
		caller.Send("s3", "DELETE", fmt.Sprint("/shared/", i), "", "")
		sendJSON(caller, "secretsmanager", "secretsmanager.DeleteSecret", `{"SecretId":"`+secret+`"}`)
	}

	shared := func(node *cloud.Node, account, identityType string) (names, ids []string) {
		for _, e := range testkit.Must(cloudtrail.New(node.Session()).LookupEvents(nil))(t).Events {
			var r struct {
				SharedEventID, RequestID, RecipientAccountID, ErrorCode string
				UserIdentity                                            struct{ Type, AccountID string }
			}
			require.NoError(t, json.Unmarshal([]byte(*e.CloudTrailEvent), &r))
			if r.SharedEventID == "" {
				continue
			}
			assert.Equal(t, account, r.RecipientAccountID)
			assert.Equal(t, identityType+key.Account, r.UserIdentity.Type+r.UserIdentity.AccountID)
			if node == owner {
				assert.NotRegexp(t, key.ID+"|user/admin", *e.CloudTrailEvent)
			}
			names = append(names, *e.EventName+r.ErrorCode)
			ids = append(ids, r.SharedEventID, r.RequestID)
		}
		return names, ids
	}
	names, owners := shared(owner, owner.Account, "AWSAccount")
	_, callers := shared(caller, key.Account, "IAMUser")
	assert.Equal(t, "DeleteObjectAccessDenied PutObject PurgeQueue GetSecretValue Decrypt AssumeRole",
		strings.Join(names, " "))
	assert.Equal(t, owners, callers)
}
