package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

// Limits of the goals, as ratios.
const (
	mostListCost = 1.5
	mostGrowth   = 1.1
)

func main() {
	out := flag.String("out", "", "directory to keep the result in; empty keeps nothing")
	keys := flag.Int("keys", 100_000, "keys to create and delete in each of the two rounds")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, *out, *keys); err != nil {
		fmt.Fprintln(os.Stderr, "bench/markers:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, out string, keys int) error {
	dir, err := os.MkdirTemp("", "bench-markers")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	srv, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true, JetStream: true, StoreDir: dir})
	if err != nil {
		return err
	}
	srv.Start()
	defer srv.Shutdown()
	if !srv.ReadyForConnections(time.Minute) {
		return errors.New("the server did not start")
	}
	conn, err := nats.Connect("", nats.InProcessServer(srv))
	if err != nil {
		return err
	}
	defer conn.Close()
	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}
	r := &report.Report{
		Name: "markers",
		Setup: []string{
			"one NATS server in the benchmark's process, one replica, writes not synced",
			fmt.Sprintf("a list of %d keys; %d other live keys; values of %d bytes; rounds of %d creates and deletes",
				listedKeys, otherKeys, valueBytes, keys),
		},
		Columns: []string{"markers", "list", "processor time", "requests", "ratio of times"},
	}
	b := &benchmark{js: js, bucket: kvstore.Open(js, "things"), dir: dir, keys: keys, report: r}
	if err := b.run(ctx); err != nil {
		return err
	}
	return r.Publish(out)
}
