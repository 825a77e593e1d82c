package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/k3s-io/kine/pkg/server"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/mulgadc/spinifex/domains/eks/link"
	"github.com/mulgadc/spinifex/domains/eks/store"
)

const (
	// etcdVersion is the first with which the API server serves consistent lists from its cache.
	etcdVersion   = "3.5.13"
	progressEvery = 5 * time.Second
)

func main() {
	if len(os.Args) != 4 {
		fmt.Fprintln(os.Stderr, "usage: spinifex-kine ETCD_SOCKET DAEMONS_SOCKET KEY_FILE")
		os.Exit(2)
	}
	// It has nothing to save, so a signal simply ends it.
	fmt.Fprintln(os.Stderr, "Error:", run(context.Background(), os.Args[1], os.Args[2], os.Args[3]))
	os.Exit(1)
}

func run(ctx context.Context, etcdSocket, daemonsSocket, keyFile string) error {
	key, err := os.ReadFile(keyFile)
	if err != nil {
		return err
	}
	daemons := link.NewDaemons()
	objects, err := store.New(store.Remote{Transport: daemons}, key, store.DefaultLimits(), slog.Default())
	if err != nil {
		return err
	}
	uplink, err := link.Listen(daemonsSocket)
	if err != nil {
		return err
	}
	failed := make(chan error, 3)
	go func() { failed <- daemons.Run(ctx, uplink) }()
	go func() { failed <- objects.Run(ctx) }()
	select {
	case err := <-failed:
		return err
	case <-objects.Ready():
	}
	listener, err := link.Listen(etcdSocket)
	if err != nil {
		return err
	}
	etcd := grpc.NewServer(grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second}))
	server.New(backend{objects}, "unix", progressEvery, etcdVersion).Register(etcd)
	go func() { failed <- etcd.Serve(listener) }()
	return <-failed
}
