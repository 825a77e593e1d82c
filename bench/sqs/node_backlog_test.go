package sqs

import (
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
)

const (
	fullBatch      = 10
	receiveSamples = 300
	fifoGroups     = 1000

	backlogMemoryLimit   = 512 // MiB
	backlogSlowdownLimit = 1.5
)

// backlog is a number of waiting messages, spread evenly over queues.
type backlog struct {
	name             string
	messages, queues int
	fifo             bool
}

// filledNode is a one-node cloud with a backlog.
type filledNode struct {
	node   *cloud.Node
	client sqsClient
	urls   []string
}

// BenchmarkNodeBacklog measures a whole node through its API. Package backlog measures the message engine alone.
func BenchmarkNodeBacklog(b *testing.B) {
	page := report.Report{
		Name: "SQS backlog",
		Setup: []string{
			fmt.Sprintf("a new one-node cloud for each row, filled through the API with messages of %d bytes",
				len(messageBody)),
			fmt.Sprintf("the median of %d receives of %d messages, alternating with a cloud that has only those",
				receiveSamples, fullBatch),
			"memory is the peak resident size of the node's process",
		},
		Columns: []string{"backlog", "time to fill", "memory, MiB", "receive", "receive without the backlog"},
	}
	for _, load := range []backlog{
		{name: "1,000,000 messages", messages: 1_000_000, queues: 1},
		{name: "10,000 queues", messages: 100_000, queues: 10_000},
		{name: "1,000,000 FIFO messages", messages: 1_000_000, queues: 1, fifo: true},
	} {
		b.Run(load.name, func(b *testing.B) { measureBacklog(b, load, &page) })
	}
	require.NoError(b, page.Publish(*out))
}

func measureBacklog(b *testing.B, load backlog, page *report.Report) {
	reference := startBacklogNode(b)
	reference.fill(b, backlog{messages: receiveSamples * fullBatch, queues: 1, fifo: load.fifo})
	loaded := startBacklogNode(b)
	began := time.Now()
	loaded.fill(b, load)
	filling := time.Since(began)

	var with, without []time.Duration
	for i := range receiveSamples {
		with = append(with, loaded.timeReceive(b, i*7919)) // a prime, to visit the queues out of order
		without = append(without, reference.timeReceive(b, i))
	}
	memory := loaded.node.Usage().PeakMemory >> 20
	slow, fast := report.Median(with), report.Median(without)
	page.Rows = append(page.Rows, []string{
		load.name, filling.Round(time.Second).String(), fmt.Sprint(memory),
		slow.Round(10 * time.Microsecond).String(), fast.Round(10 * time.Microsecond).String(),
	})
	page.Time("filling "+load.name, filling)
	page.Time("a receive with "+load.name, slow)
	page.Cost("MiB with "+load.name, float64(memory))
	page.Goals = append(page.Goals,
		report.Goal{What: "MiB with " + load.name, Value: float64(memory), Limit: backlogMemoryLimit},
		report.Goal{What: "slowdown with " + load.name, Value: report.Ratio(slow, fast), Limit: backlogSlowdownLimit})
}

func startBacklogNode(b *testing.B) *filledNode {
	node := cloud.StartCurrent(b, cloud.Options{})
	keys, err := node.Session().Config.Credentials.Get()
	require.NoError(b, err)
	addr := strings.TrimPrefix(node.Endpoint(), "http://")
	client := newSQSClient(addr, keys.AccessKeyID, keys.SecretAccessKey)
	n := &filledNode{node: node, client: client}
	b.Cleanup(n.client.close)
	return n
}

// concurrently calls do for each number below count, on several connections.
func (n *filledNode) concurrently(b *testing.B, count int, do func(c *sqsClient, i int) error) {
	var next atomic.Int64
	var clients errgroup.Group
	for range throughputClients {
		c := n.client
		clients.Go(func() error {
			defer c.close()
			for i := int(next.Add(1)) - 1; i < count; i = int(next.Add(1)) - 1 {
				if err := do(&c, i); err != nil {
					return err
				}
			}
			return nil
		})
	}
	require.NoError(b, clients.Wait())
}

func (n *filledNode) fill(b *testing.B, load backlog) {
	n.urls = make([]string, load.queues)
	n.concurrently(b, load.queues, func(c *sqsClient, i int) error {
		input := object{"QueueName": fmt.Sprint("backlog", i)}
		if load.fifo {
			input = object{"QueueName": fmt.Sprint("backlog", i, ".fifo"), "Attributes": object{"FifoQueue": "true"}}
		}
		created, err := c.call("CreateQueue", input)
		if err == nil {
			n.urls[i] = created.QueueURL
		}
		return err
	})
	n.concurrently(b, load.messages/fullBatch, func(c *sqsClient, i int) error {
		var entries []object
		for id := range fullBatch {
			entry := object{"Id": strconv.Itoa(id), "MessageBody": messageBody}
			if load.fifo {
				entry["MessageGroupId"] = strconv.Itoa(i % fifoGroups)
				entry["MessageDeduplicationId"] = strconv.Itoa(i*fullBatch + id)
			}
			entries = append(entries, entry)
		}
		_, err := c.call("SendMessageBatch", object{"QueueUrl": n.urls[i%load.queues], "Entries": entries})
		return err
	})
}

// timeReceive times a receive from one of the queues, and then deletes its messages.
func (n *filledNode) timeReceive(b *testing.B, queue int) time.Duration {
	n.client.queueURL = n.urls[queue%len(n.urls)]
	began := time.Now()
	received, remove, err := n.client.receive(fullBatch, 0)
	took := time.Since(began)
	require.NoError(b, err)
	require.Equal(b, fullBatch, received)
	require.NoError(b, remove())
	return took
}
