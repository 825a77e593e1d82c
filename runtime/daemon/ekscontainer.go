package daemon

import (
	"context"

	"github.com/mulgadc/spinifex/domains/eks/worker/podapi"
)

// KubernetesContainerCommand is the first argument with which a Kubernetes node starts this program for a container.
const KubernetesContainerCommand = podapi.Command

// PrepareKubernetesContainer is podapi.Prepare.
func PrepareKubernetesContainer(ctx context.Context, bundle string) error {
	return podapi.Prepare(ctx, bundle)
}
