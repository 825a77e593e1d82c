package cluster

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/service/dynamodb"
	"github.com/aws/aws-sdk-go/service/sqs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// logRecords is how many items and messages fillLogs writes, each in a record of its own.
const logRecords = 30

// fillLogs returns the URL of its queue.
func fillLogs(t *testing.T, n *cloud.Node) *string {
	t.Helper()
	tables, queues := dynamodb.New(n.Session()), sqs.New(n.Session())
	testkit.Must(tables.CreateTable(&dynamodb.CreateTableInput{
		TableName:            new("items"),
		BillingMode:          new(dynamodb.BillingModePayPerRequest),
		KeySchema:            []*dynamodb.KeySchemaElement{{AttributeName: new("k"), KeyType: new("HASH")}},
		AttributeDefinitions: []*dynamodb.AttributeDefinition{{AttributeName: new("k"), AttributeType: new("S")}},
	}))(t)
	queue := testkit.Must(queues.CreateQueue(&sqs.CreateQueueInput{QueueName: new("jobs")}))(t).QueueUrl
	for i := range logRecords {
		item := map[string]*dynamodb.AttributeValue{"k": {S: new(strconv.Itoa(i))}}
		testkit.Eventually(t, time.Minute, func() (bool, string) { // the table may not be active yet
			_, err := tables.PutItem(&dynamodb.PutItemInput{TableName: new("items"), Item: item})
			return err == nil, fmt.Sprint(err)
		})
		testkit.Must(queues.SendMessage(&sqs.SendMessageInput{QueueUrl: queue, MessageBody: item["k"].S}))(t)
	}
	return queue
}

// damageLogs damages a record in the middle of the queues' and the tables' log on a stopped node.
func damageLogs(t *testing.T, n *cloud.Node) {
	t.Helper()
	for _, service := range []string{"sqs", "dynamodb"} {
		pattern := filepath.Join(n.Dir, "nats/jetstream/$G/streams/spinifex-log-"+service+"-*/msgs/*.blk")
		damaged := 0
		for _, file := range testkit.Must(filepath.Glob(pattern))(t) {
			data := testkit.Must(os.ReadFile(file))(t)
			if bytes.Count(data, []byte(".records")) < logRecords {
				continue
			}
			middle := len(data) / 2
			data[middle+bytes.Index(data[middle:], []byte(".records"))+100] ^= 1
			require.NoError(t, os.WriteFile(file, data, 0o600))
			damaged++
		}
		require.Equal(t, 1, damaged, pattern)
	}
}

func awaitAllItems(t *testing.T, n *cloud.Node) {
	t.Helper()
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		out, err := dynamodb.New(n.Session()).Scan(&dynamodb.ScanInput{TableName: new("items")})
		if err != nil {
			return false, err.Error()
		}
		require.Len(t, out.Items, logRecords)
		return true, ""
	})
}

func TestDamagedStore_SalvagedLogs(t *testing.T) {
	t.Parallel()
	n := cloud.Start(t, cloud.Options{Binary: binary})
	queue := fillLogs(t, n)
	n.Stop()
	damageLogs(t, n)
	r := n.Spinifex("bucket", "salvage", "--yes")
	require.Equal(t, 0, r.Status, r.Stderr)
	assert.Contains(t, r.Stdout, "the messages in these records are lost")
	assert.Contains(t, r.Stdout, "do not delete tables/")
	r = n.Spinifex("backup", "--stopped", filepath.Join(t.TempDir(), "backup"))
	assert.Equal(t, 0, r.Status, r.Stderr)
	assert.Contains(t, r.Stderr, "it has lost records")

	n.Start()
	n.WaitReady()
	awaitAllItems(t, n)
	queues := sqs.New(n.Session())
	testkit.Must(queues.SendMessage(&sqs.SendMessageInput{QueueUrl: queue, MessageBody: new("later")}))(t)
	bodies := map[string]bool{}
	for range logRecords {
		input := &sqs.ReceiveMessageInput{QueueUrl: queue, VisibilityTimeout: new(int64(600))}
		messages := testkit.Must(queues.ReceiveMessage(input))(t).Messages
		require.Len(t, messages, 1, "only one message is lost")
		bodies[*messages[0].Body] = true
	}
	assert.Len(t, bodies, logRecords)

	target := filepath.Join(t.TempDir(), "backups")
	testkit.Eventually(t, time.Minute, func() (bool, string) {
		r = n.Spinifex("backups", "create", target)
		return r.Status == 0, r.Stdout + r.Stderr
	})
	r = n.Spinifex("backups", "contents", target)
	require.Equal(t, 0, r.Status, r.Stderr)
	assert.Contains(t, r.Stdout, "items")

	n.Stop()
	require.NoError(t, os.RemoveAll(filepath.Join(n.Dir, "tables")))
	n.Start()
	n.WaitReady()
	awaitAllItems(t, n)
	awaitDoctor(t, n, 0, "no faults found")
}

// After a crash nothing shows that a file is too short, and the server marks the missing records as deleted.
func TestDamagedStore_TableLogWithoutItsEnd(t *testing.T) {
	testkit.RequireFull(t)
	t.Parallel()
	n := cloud.Start(t, cloud.Options{Binary: binary})
	fillLogs(t, n)
	n.Stop()
	require.NoError(t, os.Remove(filepath.Join(n.Dir, "nats/closed.json")))
	truncated := 0
	pattern := filepath.Join(n.Dir, "nats/jetstream/$G/streams/spinifex-log-dynamodb-*/msgs/*.blk")
	for _, file := range testkit.Must(filepath.Glob(pattern))(t) {
		data := testkit.Must(os.ReadFile(file))(t)
		if bytes.Count(data, []byte(".records")) >= logRecords {
			for range 3 {
				data = data[:bytes.LastIndex(data, []byte(".records"))]
			}
			require.NoError(t, os.WriteFile(file, data, 0o600))
			truncated++
		}
	}
	require.Equal(t, 1, truncated)

	n.Start()
	n.WaitReady()
	awaitDoctor(t, n, 1, "the log has lost its last records")
	n.Stop()
	r := n.Spinifex("bucket", "salvage", "--yes")
	require.Equal(t, 0, r.Status, r.Stderr)
	assert.Contains(t, r.Stdout, "3 of its records are missing")

	n.Start()
	n.WaitReady()
	tables := dynamodb.New(n.Session())
	for i := logRecords - 3; i < logRecords; i++ {
		item := map[string]*dynamodb.AttributeValue{"k": {S: new(strconv.Itoa(i))}}
		testkit.Eventually(t, time.Minute, func() (bool, string) {
			_, err := tables.PutItem(&dynamodb.PutItemInput{TableName: new("items"), Item: item})
			return err == nil, fmt.Sprint(err)
		})
	}
	awaitAllItems(t, n)
	awaitDoctor(t, n, 0, "no faults found")
}
