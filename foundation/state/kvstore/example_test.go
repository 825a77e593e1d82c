package kvstore_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// A Store updates a typed record by compare-and-swap, and retries if another writer got there first.
func ExampleStore() {
	ctx := context.Background()
	js, stop := exampleJetStream()
	defer stop()
	oneServer, err := clustersize.Declare(1)
	must(err)

	type service struct {
		Replicas int `json:"replicas"`
	}
	services := kvstore.NewStore[service](kvstore.Open(js, "services", kvstore.WithSize(oneServer)), 1)
	_, err = services.Create(ctx, "shop.web", &service{Replicas: 2})
	must(err)
	_, _, err = services.Update(ctx, "shop.web", func(s *service) error {
		s.Replicas++
		return nil
	})
	must(err)

	for record, err := range services.List(ctx, "shop.") {
		must(err)
		fmt.Println(record.Key, record.Value.Replicas)
	}
	// Output: shop.web 3
}

// Once a new leader has stamped the bucket, the server rejects the old leader's writes.
func ExampleBucket_Fence() {
	ctx := context.Background()
	js, stop := exampleJetStream()
	defer stop()
	oneServer, err := clustersize.Declare(1)
	must(err)
	jobs := kvstore.Open(js, "jobs", kvstore.WithSize(oneServer))

	// lead acquires the lease and releases it again, but keeps the fence, as a paused process would.
	lead := func(holder string) *kvstore.Fence {
		locks := kvstore.OpenSyncBucket(js, kvstore.WithSize(oneServer)) // one for each process
		lease := kvsync.NewLease(locks, "scheduler", holder, 20*time.Second)
		token, err := lease.TryLock(ctx)
		must(err)
		defer lease.Unlock(ctx, token)
		fence, err := jobs.Fence(ctx, "scheduler", token)
		must(err)
		return fence
	}
	deposed := lead("node1/daemon")
	current := lead("node2/daemon")

	_, err = current.Put(ctx, "shop.report", []byte("assigned by node2"))
	fmt.Println("current leader:", err)
	_, err = deposed.Put(ctx, "shop.report", []byte("assigned by node1"))
	fmt.Println("deposed leader is fenced:", errors.Is(err, kvstore.ErrFenced))
	// Output:
	// current leader: <nil>
	// deposed leader is fenced: true
}

// exampleJetStream starts a temporary NATS server. A real program would connect to an existing one.
func exampleJetStream() (js jetstream.JetStream, stop func()) {
	dir, err := os.MkdirTemp("", "kvstore-example")
	must(err)
	srv, err := server.NewServer(&server.Options{JetStream: true, StoreDir: dir, DontListen: true, NoSigs: true})
	must(err)
	srv.Start()
	if !srv.ReadyForConnections(time.Minute) {
		panic("the NATS server did not start")
	}
	conn, err := nats.Connect("", nats.InProcessServer(srv), nats.ReconnectBufSize(-1))
	must(err)
	js, err = jetstream.New(conn)
	must(err)
	return js, func() {
		conn.Close()
		srv.Shutdown()
		srv.WaitForShutdown()
		must(os.RemoveAll(dir))
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
