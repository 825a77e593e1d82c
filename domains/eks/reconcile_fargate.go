package eks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/eks/addons/sidecar"
	"github.com/mulgadc/spinifex/domains/eks/fargate"
	"github.com/mulgadc/spinifex/domains/eks/kube"
	api "github.com/mulgadc/spinifex/foundation/aws/api/eks"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// maxFargatePods bounds the machines that the users of one cluster start without a call of the AWS API.
const maxFargatePods = 100

// keepFargate is the scheduler of the pods that match a profile: each has a node for as long as it exists.
func (r *keeper) keepFargate(ctx context.Context, nodes []*nodeState) error {
	profiles, err := r.keepProfiles(ctx)
	pods, blind := r.fargatePods.All()
	if err != nil || blind != nil {
		return err
	}
	for _, n := range nodes {
		i := slices.IndexFunc(pods, func(pod kube.Pod) bool { return pod.UID == n.Pod })
		switch profile := records.Find[fargateProfile](r.Snapshot, n.Group); {
		case n.doomed():
		case i < 0:
			err = cmp.Or(err, r.endNode(ctx, n))
		case profile == nil || profile.doomed():
			if r.await("drain " + n.ID); !pods[i].Deleting() {
				ctx, cancel := r.bounded(ctx)
				_ = r.kube.Delete(ctx, podPath(pods[i])) // the next pass tries again, and the teardown does not wait for long
				cancel()
			}
		case !n.Draining.IsZero() || r.fargateDisplaced(ctx, n, nodes):
			err = cmp.Or(err, r.evictFargate(ctx, n, pods[i]))
		case pods[i].Spec.NodeName == "":
			r.explain(ctx, pods[i], r.bind(ctx, pods[i], n))
		}
	}
	count := len(nodes)
	for _, pod := range pods[:min(len(pods), 10*maxFargatePods)] {
		if pod.Spec.NodeName != "" || pod.Deleting() || count >= len(nodes)+launchBatch ||
			slices.ContainsFunc(nodes, func(n *nodeState) bool { return n.Pod == pod.UID }) {
			continue
		}
		obstacle := fmt.Errorf("a cluster can run at most %d pods on Fargate", maxFargatePods)
		if count < maxFargatePods {
			obstacle = r.addFargateNode(ctx, pod, named[fargateProfile](r.Snapshot, r.cluster.ID, profiles.Match(pod.Meta)))
		}
		if r.explain(ctx, pod, obstacle); obstacle == nil {
			count++
		}
	}
	return err
}

// webhookDelay is the time that API servers have to see a webhook. Until then they admit pods without it.
const webhookDelay = 2 * time.Second

// keepProfiles tells the admission webhook of the profiles, which makes them active.
func (r *keeper) keepProfiles(ctx context.Context) (profiles fargate.Profiles, err error) {
	profiles = fargate.Profiles{}
	all := filtered(within[fargateProfile](r.Snapshot, r.cluster.ID), func(f *fargateProfile) bool { return !f.doomed() })
	for _, f := range all {
		profiles[f.Name] = mapped(f.Selectors, func(s api.FargateProfileSelector) fargate.Selector {
			return fargate.Selector{Namespace: *s.Namespace, Labels: s.Labels}
		})
	}
	var obstacle error
	if url := profiles.URL(sidecar.Address); url != r.webhook {
		at := kube.Path("admissionregistration.k8s.io/v1", "", "mutatingwebhookconfigurations", fargate.WebhookName)
		if len(all) == 0 {
			obstacle = r.kube.Delete(ctx, at)
		} else {
			obstacle = r.kube.Apply(ctx, at, fargate.Webhook(url, r.cluster.CA), nil)
		}
		if obstacle == nil {
			r.webhook, r.webhookApplied = url, time.Now()
		}
	}
	if obstacle != nil {
		r.retryLater()
	}
	if wait := webhookDelay - time.Since(r.webhookApplied); wait > 0 && obstacle == nil {
		r.revisit = min(r.revisit, wait)
		return profiles, nil
	}
	issues := issuesOf(api.FargateProfileIssueCodeClusterUnreachable, obstacle)
	for _, f := range all {
		if f.Status == creating && obstacle == nil || !slices.Equal(f.Issues, issues) {
			err = cmp.Or(err, conclude(ctx, r.leader, f, func(_ *change, f *fargateProfile) {
				if f.Issues = issues; obstacle == nil {
					f.Status = active
				}
			}))
		}
	}
	return profiles, err
}

func (r *keeper) addFargateNode(ctx context.Context, pod kube.Pod, f *fargateProfile) error {
	if f == nil {
		return errors.New("the pod matches no Fargate profile")
	}
	size, err := fargate.Size(pod)
	// The webhook passes a pod that names the scheduler itself and matches a profile only later.
	if err = cmp.Or(fargate.Check(pod), err); err != nil {
		return fmt.Errorf("pod not supported on Fargate: %w", err)
	}
	return r.addNodes(ctx, f, node{
		Role: f.Role, Pod: pod.UID, Labels: map[string]string{computeLabel: "fargate"},
		Taints: []api.Taint{{Key: new(computeLabel), Value: new("fargate"), Effect: new(api.TaintEffectNoSchedule)}},
		Shape:  shape{Kubernetes: r.cluster.Kubernetes, Resources: size, DiskGiB: defaultDiskGiB, PublicIP: new(false)},
	}, 1, f.Subnets)
}

// bind does not wait for the kubelet to register, or a DaemonSet that tolerates everything could take the one place.
// Nor does it create the Node: the kubelet would refuse the pod for lack of capacity in that object.
func (r *keeper) bind(ctx context.Context, pod kube.Pod, n *nodeState) error {
	if r.synced[n.ID].config == "" {
		return n.obstacle
	}
	ctx, cancel := r.bounded(ctx)
	defer cancel()
	size := fmt.Sprintf("%gvCPU %gGB", float64(n.Shape.Resources.MilliCPU)/1000, float64(n.Shape.Resources.Memory)/(1<<30))
	return r.kube.Create(ctx, podPath(pod, "binding"), kube.Map{
		"apiVersion": "v1", "kind": "Binding", "target": kube.Reference{Kind: "Node", Name: n.Name},
		"metadata": kube.Meta{Name: pod.Name, UID: pod.UID, Annotations: map[string]string{"CapacityProvisioned": size}},
	}, nil)
}

// explain tells in the status of a pod that has no node what it waits for.
func (r *keeper) explain(ctx context.Context, pod kube.Pod, obstacle error) {
	const condition = "PodScheduled"
	if obstacle == nil || pod.Spec.NodeName != "" {
		return
	}
	r.retryLater()
	if pod.Status.Conditions.Find(condition).Message == obstacle.Error() {
		return
	}
	ctx, cancel := r.bounded(ctx)
	defer cancel()
	_ = r.kube.Patch(ctx, podPath(pod, "status"), kube.Map{ // the next pass tries again
		"metadata": kube.Meta{ResourceVersion: pod.ResourceVersion},
		"status": kube.Map{"conditions": []kube.Map{
			{"type": condition, "status": "False", "reason": "Unschedulable", "message": obstacle.Error()},
		}},
	}, nil)
}
