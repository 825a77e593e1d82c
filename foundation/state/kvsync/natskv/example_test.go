package natskv_test

import (
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

// Create returns the store for a process's leases and claims. Call it once and share the result.
func ExampleCreate() {
	ctx := context.Background()
	conn, err := nats.Connect(nats.DefaultURL, nats.ReconnectBufSize(-1), nats.MaxReconnects(-1))
	if err != nil {
		panic(err)
	}
	defer conn.Close()
	js, err := jetstream.New(conn)
	if err != nil {
		panic(err)
	}
	store, err := natskv.Create(ctx, js, "locks", 3)
	if err != nil {
		panic(err)
	}

	lease := kvsync.NewLease(store, "migration", "host-1", 20*time.Second)
	err = lease.Do(ctx, func(_ context.Context, token kvsync.Token) error {
		fmt.Println("migrating with generation", token.Generation)
		return nil
	})
	if err != nil {
		fmt.Println(err)
	}
}
