package disk

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/cloudwatch"
	"github.com/aws/aws-sdk-go/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/aws/aws-sdk-go/service/kms"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/aws/aws-sdk-go/service/secretsmanager"
	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// team is an account with one resource of each kind, all of one name. Its clients do not retry.
type team struct {
	account          string
	name, queue, key *string
	s3               *s3.S3
	sqs              *sqs.SQS
	logs             *cloudwatchlogs.CloudWatchLogs
	metrics          *cloudwatch.CloudWatch
	secrets          *secretsmanager.SecretsManager
	iam              *iam.IAM
	kms              *kms.KMS
}

func newTeam(t *testing.T, n *cloud.Node, name string) *team {
	key := n.CreateAccount(name)
	s := n.As(t, key).Session().Copy(&aws.Config{S3ForcePathStyle: new(true), MaxRetries: new(0)})
	m := &team{
		account: key.Account, name: &name, s3: s3.New(s), sqs: sqs.New(s), logs: cloudwatchlogs.New(s),
		metrics: cloudwatch.New(s), secrets: secretsmanager.New(s), iam: iam.New(s), kms: kms.New(s),
	}
	testkit.Must(m.iam.CreateUser(&iam.CreateUserInput{UserName: &name}))(t)
	testkit.Must(m.s3.CreateBucket(&s3.CreateBucketInput{Bucket: &name}))(t)
	testkit.Must(m.logs.CreateLogGroup(&cloudwatchlogs.CreateLogGroupInput{LogGroupName: &name}))(t)
	stream := &cloudwatchlogs.CreateLogStreamInput{LogGroupName: &name, LogStreamName: &name}
	testkit.Must(m.logs.CreateLogStream(stream))(t)
	m.queue = testkit.Must(m.sqs.CreateQueue(&sqs.CreateQueueInput{QueueName: &name}))(t).QueueUrl
	m.key = testkit.Must(m.kms.CreateKey(&kms.CreateKeyInput{}))(t).KeyMetadata.KeyId
	return m
}

func noise(size int) *string {
	data := make([]byte, size*3/4)
	_, _ = rand.Read(data) // never fails
	return new(base64.StdEncoding.EncodeToString(data))
}

func (m *team) upload(size int) error {
	body := bytes.NewReader(make([]byte, size))
	_, err := m.s3.PutObject(&s3.PutObjectInput{Bucket: m.name, Key: new(rand.Text()), Body: body})
	return err
}

func (m *team) send(size int) error {
	_, err := m.sqs.SendMessage(&sqs.SendMessageInput{QueueUrl: m.queue, MessageBody: noise(size)})
	return err
}

func (m *team) log(size int) error {
	_, err := m.logs.PutLogEvents(&cloudwatchlogs.PutLogEventsInput{
		LogGroupName: m.name, LogStreamName: m.name,
		LogEvents: []*cloudwatchlogs.InputLogEvent{{Message: noise(size), Timestamp: new(time.Now().UnixMilli())}},
	})
	return err
}

func (m *team) writeSmall(t *testing.T) {
	t.Helper()
	require.NoError(t, m.upload(20_000))
	require.NoError(t, m.send(1000))
	require.NoError(t, m.log(20_000))
	points := []*cloudwatch.MetricDatum{{MetricName: m.name, Value: new(1.0)}}
	testkit.Must(m.metrics.PutMetricData(&cloudwatch.PutMetricDataInput{Namespace: m.name, MetricData: points}))(t)
	secret := &secretsmanager.CreateSecretInput{Name: new(rand.Text()), SecretString: noise(100)}
	testkit.Must(m.secrets.CreateSecret(secret))(t)
}

func (m *team) removeAccess(t *testing.T) {
	t.Helper()
	deny := `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"s3:GetObject",` +
		`"Resource":"arn:aws:s3:::` + *m.name + `/*"}]}`
	inline := &iam.PutUserPolicyInput{UserName: m.name, PolicyName: m.name, PolicyDocument: &deny}
	testkit.Must(m.iam.PutUserPolicy(inline))(t)
	managed := testkit.Must(m.iam.CreatePolicy(&iam.CreatePolicyInput{PolicyName: m.name, PolicyDocument: &deny}))(t)
	boundary := &iam.PutUserPermissionsBoundaryInput{UserName: m.name, PermissionsBoundary: managed.Policy.Arn}
	testkit.Must(m.iam.PutUserPermissionsBoundary(boundary))(t)
	everyone := strings.Replace(deny, `"Effect"`, `"Principal":"*","Effect"`, 1)
	testkit.Must(m.s3.PutBucketPolicy(&s3.PutBucketPolicyInput{Bucket: m.name, Policy: &everyone}))(t)
	testkit.Must(m.kms.DisableKey(&kms.DisableKeyInput{KeyId: m.key}))(t)
}

// floodAudit writes about 3 MB of events.
func (m *team) floodAudit(t *testing.T) {
	in := &kms.GenerateDataKeyInput{
		KeyId: m.key, KeySpec: new("AES_256"), EncryptionContext: map[string]*string{"k": noise(3000)},
	}
	inParallel(func() {
		for range 100 {
			_, err := m.kms.GenerateDataKey(in)
			assert.NoError(t, err)
		}
	})
}

func inParallel(work func()) {
	var workers sync.WaitGroup
	for range 8 {
		workers.Go(work)
	}
	workers.Wait()
}

func writeUntilRejected(t *testing.T, write func(int) error, size int) {
	inParallel(func() {
		var err error
		for err == nil {
			err = write(size)
		}
		assert.ErrorContains(t, err, "InsufficientCapacity")
	})
}

func TestFloodsSpareOtherAccounts(t *testing.T) {
	testkit.RequireFull(t)
	disk := mountDisk(t, 300<<20, "mkfs.ext4", "-q", "-F", "-m", "0")
	n := cloud.Start(t, cloud.Options{Binary: binary, Dir: filepath.Join(disk, "data")})
	busy, chatty, quiet := newTeam(t, n, "busy"), newTeam(t, n, "chatty"), newTeam(t, n, "quiet")
	cursor := filepath.Join(t.TempDir(), "cursor")
	require.Zero(t, n.Spinifex("audit", "--cursor-file", cursor).Status)

	// The first send elects an owner for the queue's log. Large sends that overlap with that may need a retry.
	require.NoError(t, busy.send(100))

	writeUntilRejected(t, busy.upload, 1<<20)
	writeUntilRejected(t, busy.upload, 8<<20)
	quiet.writeSmall(t)
	writeUntilRejected(t, busy.send, 1_000_000)
	writeUntilRejected(t, busy.log, 200_000)
	writeUntilRejected(t, busy.upload, 1000)
	quiet.writeSmall(t)
	writeUntilRejected(t, chatty.send, 2000)
	quiet.writeSmall(t)

	const rounds = 10
	for range rounds {
		busy.floodAudit(t)
		quiet.writeSmall(t)
	}
	awaitAuditWarning(t, n, busy.account)
	assert.Contains(t, n.Spinifex("audit", "--cursor-file", cursor).Stderr, "have been trimmed")

	n.Kill()
	n.Start()
	n.WaitReady()
	history := n.Spinifex("audit", "--account", quiet.account, "--cursor", "0-0")
	assert.Empty(t, history.Stderr)
	assert.Contains(t, history.Stdout, "CreateUser")
	assert.Equal(t, 3+rounds, strings.Count(history.Stdout, "CreateSecret"))
	assert.Contains(t, n.Spinifex("audit", "--account", busy.account, "--service", "operator").Stdout, "AccountCreate")

	exhaust(t, n, disk)
	require.ErrorContains(t, quiet.upload(1000), "InsufficientCapacity")
	suspension := n.Spinifex("account", "suspend", chatty.account)
	assert.Zero(t, suspension.Status, suspension.Stderr)
	quiet.removeAccess(t)
	busy.removeAccess(t)
}

func awaitAuditWarning(t *testing.T, n *cloud.Node, account string) {
	t.Helper()
	warning := regexp.MustCompile("audit history.*" + account + "|" + account + ".*audit history")
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		out := n.Spinifex("doctor").Stdout
		return warning.MatchString(out), out
	})
}

func TestAuditFloodInACluster(t *testing.T) {
	testkit.RequireFull(t)
	small := cloud.Options{Binary: binary, Dir: filepath.Join(smallDisk(t), "data")} // limits the audit log
	n := cloud.FormOf(t, []cloud.Options{small, {Binary: binary}, {Binary: binary}})[0]
	busy, quiet := newTeam(t, n, "busy"), newTeam(t, n, "quiet")
	for range 3 {
		busy.floodAudit(t)
	}
	awaitAuditWarning(t, n, busy.account)
	assert.NotContains(t, n.Spinifex("audit", "--account", busy.account, "--service", "iam").Stdout, "CreateUser")
	assert.Contains(t, n.Spinifex("audit", "--account", quiet.account).Stdout, "CreateUser")
}
