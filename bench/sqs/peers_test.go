package sqs

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestMain(m *testing.M) { cloud.Main(m, new(string)) }

// queueClient is one client of a queue.
type queueClient interface {
	send(batch int) error
	// receive returns how many messages it got, and a function that deletes them.
	receive(batch int, wait time.Duration) (n int, remove func() error, err error)
	close()
}

// peer is a server with one queue.
type peer struct {
	name string
	// connect returns a client. Clients with the same number always share a queue.
	connect func(number int) queueClient
}

// sqsPeer creates the queue as soon as the server responds.
func sqsPeer(b *testing.B, name string, template sqsClient) *peer {
	b.Helper()
	testkit.Eventually(b, time.Minute, func() (bool, string) {
		c := template
		defer c.close()
		created, err := c.call("CreateQueue", object{"QueueName": "bench"})
		if err == nil {
			template.queueURL = created.QueueURL
		}
		return err == nil, fmt.Sprint(name, ": ", err)
	})
	return &peer{name: name, connect: func(number int) queueClient {
		c := new(template)
		if name == "moto" { // it responds with status 500 if clients use one queue concurrently
			created, err := c.call("CreateQueue", object{"QueueName": fmt.Sprint("bench", number)})
			require.NoError(b, err)
			c.queueURL = created.QueueURL
		}
		return c
	}}
}

func spinifexPeer(b *testing.B) *peer {
	b.Helper()
	node := cloud.StartCurrent(b, cloud.Options{})
	keys, err := node.Session().Config.Credentials.Get()
	require.NoError(b, err)
	addr := strings.TrimPrefix(node.Endpoint(), "http://")
	return sqsPeer(b, "spinifex", newSQSClient(addr, keys.AccessKeyID, keys.SecretAccessKey))
}

// emulatorPeers starts moto and ministack.
func emulatorPeers(b *testing.B) (peers []*peer) {
	b.Helper()
	for _, program := range []string{"moto_server", "ministack"} {
		path := testkit.Must(process.Root())(b) + "/.tools/pkg/emulators/bin/" + program
		addr := cloud.FreeAddr(b)
		host, port, err := net.SplitHostPort(addr)
		require.NoError(b, err)
		opts := process.Options{Path: path, Args: []string{"-H", host, "-p", port}}
		if program == "ministack" {
			opts = process.Options{Path: path, Env: []string{"BIND_HOST=" + host, "GATEWAY_PORT=" + port}}
		}
		p, err := process.Start(opts)
		require.NoError(b, err)
		b.Cleanup(func() {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(b.Context()), 5*time.Second)
			defer cancel()
			_ = p.Stop(ctx)
		})
		name := strings.TrimSuffix(program, "_server")
		peers = append(peers, sqsPeer(b, name, newSQSClient(addr, "AKIAEXAMPLE", "secret")))
	}
	return peers
}

// jetStreamPeer is a work queue with one pull consumer, on a server in this process that syncs every write.
func jetStreamPeer(b *testing.B) *peer {
	b.Helper()
	srv, err := server.NewServer(&server.Options{
		Host: "127.0.0.1", Port: -1, NoSigs: true, NoLog: true,
		JetStream: true, StoreDir: b.TempDir(), SyncAlways: true,
	})
	require.NoError(b, err)
	srv.Start()
	b.Cleanup(srv.WaitForShutdown)
	b.Cleanup(srv.Shutdown)
	require.True(b, srv.ReadyForConnections(time.Minute))
	return &peer{name: "JetStream", connect: func(int) queueClient {
		conn, err := nats.Connect(srv.ClientURL())
		require.NoError(b, err)
		js, err := jetstream.New(conn)
		require.NoError(b, err)
		stream, err := js.CreateStream(b.Context(),
			jetstream.StreamConfig{Name: "bench", Retention: jetstream.WorkQueuePolicy})
		require.NoError(b, err)
		consumer, err := stream.CreateConsumer(b.Context(), jetstream.ConsumerConfig{Durable: "workers"})
		require.NoError(b, err)
		return &jetStreamClient{ctx: b.Context(), js: js, consumer: consumer}
	}}
}

type jetStreamClient struct {
	ctx      context.Context
	js       jetstream.JetStream
	consumer jetstream.Consumer
}

func (c *jetStreamClient) close() { c.js.Conn().Close() }

func (c *jetStreamClient) send(batch int) error {
	var acks []jetstream.PubAckFuture
	for range batch {
		ack, err := c.js.PublishAsync("bench", []byte(messageBody))
		if err != nil {
			return err
		}
		acks = append(acks, ack)
	}
	for _, ack := range acks {
		select {
		case <-ack.Ok():
		case err := <-ack.Err():
			return err
		}
	}
	return nil
}

func (c *jetStreamClient) receive(batch int, wait time.Duration) (n int, remove func() error, err error) {
	var fetched jetstream.MessageBatch
	if wait > 0 {
		fetched, err = c.consumer.Fetch(batch, jetstream.FetchMaxWait(wait))
	} else {
		fetched, err = c.consumer.FetchNoWait(batch)
	}
	if err != nil {
		return 0, nil, err
	}
	var messages []jetstream.Msg
	for m := range fetched.Messages() {
		messages = append(messages, m)
	}
	return len(messages), func() error {
		last := len(messages) - 1
		for _, m := range messages[:last] {
			if err := m.Ack(); err != nil {
				return err
			}
		}
		return messages[last].DoubleAck(c.ctx) // the server handles acknowledgements in order
	}, fetched.Error()
}
