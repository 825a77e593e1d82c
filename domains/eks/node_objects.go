package eks

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	api "github.com/mulgadc/spinifex/foundation/aws/api/eks"
)

// A user's webhook can make each call about a node or a pod slow. These bound one step and all steps of a pass, which
// must still get to replace nodes.
const kubeStep, kubeBudget = 15 * time.Second, 45 * time.Second

const excludedLabel = "node.kubernetes.io/exclude-from-external-load-balancers"

func (r *keeper) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, min(kubeStep, time.Until(r.kubeDeadline)))
}

func podsWith(field string) string {
	return kube.Query(kube.Path("v1", "", "pods"), "fieldSelector", field)
}

func podPath(pod kube.Pod, subresource ...string) string {
	return kube.Path("v1", pod.Namespace, "pods", append([]string{pod.Name}, subresource...)...)
}

func nodePath(name string) string { return kube.Path("v1", "", "nodes", name) }

// forgetNode deletes the object of a node whose machine is gone or given up, and its pods, which Kubernetes would take
// a minute over. No finalizer holds it: the object would keep the node's address and its place in the group.
func (r *keeper) forgetNode(ctx context.Context, object kube.Node) error {
	ctx, cancel := r.bounded(ctx)
	defer cancel()
	err := r.kube.Delete(ctx, nodePath(object.Name))
	if err == nil && len(object.Finalizers) > 0 {
		err = kube.IgnoreNotFound(r.kube.Patch(ctx, nodePath(object.Name), kube.Map{"metadata": kube.Map{"finalizers": nil}}, nil))
	}
	if err != nil {
		return err
	}
	pods, err := kube.List[kube.Pod](ctx, r.kube, podsWith("spec.nodeName="+object.Name))
	for _, pod := range pods {
		err = cmp.Or(err, r.kube.Delete(ctx, kube.Query(podPath(pod), "gracePeriodSeconds", "0")))
	}
	return err
}

func (r *keeper) cordon(ctx context.Context, n *nodeState, on bool) error {
	// A user may have cordoned it, which takes it out of no load balancer.
	if n.object == nil || n.object.Spec.Unschedulable == on && (n.object.Labels[excludedLabel] != "") == on {
		return nil
	}
	ctx, cancel := r.bounded(ctx)
	defer cancel()
	var excluded any
	if on {
		excluded = "true"
	}
	return r.kube.Patch(ctx, nodePath(n.object.Name), kube.Map{
		"spec":     kube.Map{"unschedulable": on},
		"metadata": kube.Map{"labels": kube.Map{excludedLabel: excluded}},
	}, nil)
}

// evict cordons a node and asks its pods to leave. It returns nil once they have. With force it deletes those that a
// disruption budget protects.
func (r *keeper) evict(ctx context.Context, n *nodeState, force bool) error {
	if err := r.cordon(ctx, n, true); err != nil || n.object == nil {
		return err
	}
	ctx, cancel := r.bounded(ctx)
	defer cancel()
	pods, left := kube.List[kube.Pod](ctx, r.kube, podsWith("spec.nodeName="+n.object.Name))
	for _, pod := range pods {
		// A kubelet that is down never confirms a deletion.
		if pod.Ended() || pod.OwnedBy("DaemonSet") || pod.OwnedBy("Node") || pod.Deleting() && n.obstacle != nil {
			continue
		}
		var err error
		if !pod.Deleting() {
			err = r.kube.Evict(ctx, pod.Meta)
		}
		if force && kube.Code(err) >= http.StatusTooManyRequests { // 500 is a pod with several budgets
			err = r.kube.Delete(ctx, podPath(pod))
		}
		left = cmp.Or(err, left, fmt.Errorf("pod %s has not terminated", pod.Key()))
	}
	return left
}

// relabel gives a node the labels and taints of its group, and leaves those that others have set.
func (r *keeper) relabel(ctx context.Context, g *nodegroup, n *nodeState) error {
	labels := kube.Map{}
	for key := range n.Labels {
		labels[key] = nil
	}
	for key, val := range g.Labels {
		labels[key] = val
	}
	taints := filtered(n.object.Spec.Taints, func(t kube.Taint) bool {
		return !slices.ContainsFunc(slices.Concat(n.Taints, g.Taints), func(ours api.Taint) bool {
			return *ours.Key == t.Key && taintEffects[*ours.Effect] == t.Effect
		})
	})
	for _, t := range g.Taints {
		taints = append(taints, kube.Taint{Key: *t.Key, Value: value(t.Value), Effect: taintEffects[*t.Effect]})
	}
	patching, cancel := r.bounded(ctx)
	defer cancel()
	err := r.kube.Patch(patching, nodePath(n.object.Name), kube.Map{
		"metadata": kube.Map{"resourceVersion": n.object.ResourceVersion, "labels": labels}, "spec": kube.Map{"taints": taints},
	}, nil)
	if err != nil {
		return err
	}
	return r.amendNode(ctx, n, func(n *node) { n.Labels, n.Taints = g.Labels, g.Taints })
}
