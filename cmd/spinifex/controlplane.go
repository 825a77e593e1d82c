package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"

	"github.com/mulgadc/spinifex/runtime/daemon"
)

// superviseControlPlane returns only if this is not the first process of a Kubernetes control plane's machine.
func superviseControlPlane(ctx context.Context) {
	if len(os.Args) != 2 || os.Args[1] != daemon.ControlPlaneCommand || os.Getpid() != 1 {
		return
	}
	if err := daemon.SuperviseControlPlane(ctx, slog.New(slog.NewTextHandler(os.Stderr, nil))); err != nil {
		fmt.Fprintln(os.Stderr, "spinifex:", err)
		os.Exit(exitFailed)
	}
	os.Exit(exitDone)
}
