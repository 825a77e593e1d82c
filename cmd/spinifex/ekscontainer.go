package main

import (
	"context"
	"fmt"
	"os"

	"github.com/mulgadc/spinifex/runtime/daemon"
)

// prepareKubernetesContainer returns unless a Kubernetes node has started this program for a container's bundle.
func prepareKubernetesContainer(ctx context.Context) {
	if len(os.Args) != 3 || os.Args[1] != daemon.KubernetesContainerCommand {
		return
	}
	if err := daemon.PrepareKubernetesContainer(ctx, os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "spinifex: this container does not get the settings for AWS SDKs:", err)
		os.Exit(exitFailed)
	}
	os.Exit(exitDone)
}
