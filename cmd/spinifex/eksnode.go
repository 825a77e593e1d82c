package main

import (
	"context"
	"fmt"
	"os"

	"github.com/mulgadc/spinifex/runtime/daemon"
)

// superviseKubernetesNode returns unless this program was started as the machine of such a node starts it.
func superviseKubernetesNode(ctx context.Context) {
	if len(os.Args) != 3 || os.Args[1] != daemon.KubernetesNodeCommand {
		return
	}
	if err := daemon.SuperviseKubernetesNode(ctx, os.Args[2], os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, "spinifex:", err)
		os.Exit(exitFailed)
	}
	os.Exit(exitDone)
}
