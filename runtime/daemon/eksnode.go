package daemon

import (
	"context"
	"io"

	"github.com/mulgadc/spinifex/domains/eks/worker"
	"github.com/mulgadc/spinifex/domains/eks/worker/supervisor"
)

// KubernetesNodeCommand is the first argument with which the machine of a Kubernetes node starts this program.
const KubernetesNodeCommand = worker.Command

// SuperviseKubernetesNode is what the program does there, with the directory of the kubelet.
func SuperviseKubernetesNode(ctx context.Context, programs string, console io.Writer) error {
	return supervisor.Run(ctx, programs, console)
}
