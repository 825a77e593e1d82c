package addons

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/eks/kube"
)

const (
	// finalizer keeps an object until its balancer is gone, so that whoever has deleted it can go on to the VPC.
	finalizer = "service.kubernetes.io/load-balancer-cleanup"
	// eventLife is less than the hour after which Kubernetes drops an event.
	eventLife = 30 * time.Minute
	// maxWarned bounds the objects that have events at a time.
	maxWarned = 1000
)

// owner is a Service or an Ingress that has a balancer or asks for one.
type owner struct {
	kube.Meta
	apiVersion, kind, resource string
	// key is that of its stack, and hostname what its status shows.
	key, hostname string
}

func (o *owner) held() bool { return slices.Contains(o.Finalizers, finalizer) }

// claim is the wish for one balancer.
type claim struct {
	key    string
	owners []*owner
	// One of these is set.
	service   *kube.Service
	ingresses []ingress
}

// claims returns the wishes, the oldest first, and the objects that have the finalizer and no wish. Where AWS's
// controller is installed, it gets all Ingresses and Services of its classes that have no balancer from here yet.
func (w *world) claims() (claims []*claim, leaving []*owner) {
	upstream := w.hasUpstreamBalancers()
	byKey := map[string]*claim{}
	join := func(o *owner) *claim {
		if byKey[o.key] == nil {
			byKey[o.key] = &claim{key: o.key}
			claims = append(claims, byKey[o.key])
		}
		byKey[o.key].owners = append(byKey[o.key].owners, o)
		return byKey[o.key]
	}
	for _, s := range w.services {
		o := &owner{s.Meta, "v1", "Service", "services", w.cluster.keyPrefix() + s.UID, s.Status.Hostname()}
		if upstream && forAddon(s) && !o.held() {
			continue
		}
		if wantsBalancer(s) && !s.Deleting() {
			join(o).service = &s
		} else if o.held() && (wantsBalancer(s) || s.Spec.Type != "LoadBalancer") {
			leaving = append(leaving, o)
		}
	}
	for _, i := range w.ingresses {
		o := &owner{i.Meta, networking, "Ingress", "ingresses", w.cluster.keyPrefix() + i.UID, i.Status.Hostname()}
		if group := strings.TrimSpace(i.Annotations[ingressPrefix+"group.name"]); group != "" {
			o.key = w.cluster.keyPrefix() + "group/" + digest(group)
		}
		if upstream && !o.held() {
			continue
		}
		if w.classOf(i) != nil && !i.Deleting() {
			c := join(o)
			c.ingresses = append(c.ingresses, i)
		} else if o.held() {
			leaving = append(leaving, o)
		}
	}
	slices.SortFunc(claims, func(a, b *claim) int {
		return cmp.Or(a.owners[0].CreationTimestamp.Compare(b.owners[0].CreationTimestamp), strings.Compare(a.key, b.key))
	})
	return claims, leaving
}

// patch changes an object only if it is as the pass has seen it. Otherwise its change wakes another pass.
func (c *Controller) patch(ctx context.Context, o *owner, metadata, status kube.Map) error {
	path, body := kube.Path(o.apiVersion, o.Namespace, o.resource, o.Name), kube.Map{"metadata": metadata}
	if metadata["resourceVersion"] = o.ResourceVersion; status != nil {
		path, body["status"] = path+"/status", status
	}
	var patched kube.Any
	err := c.client.Patch(ctx, path, body, &patched)
	if err == nil {
		o.Meta = patched.Meta
	} else if kube.Code(err) == http.StatusConflict {
		return nil
	}
	return kube.IgnoreNotFound(err)
}

func (c *Controller) hold(ctx context.Context, o *owner) error {
	if o.held() {
		return nil
	}
	return c.patch(ctx, o, kube.Map{"finalizers": append(slices.Clone(o.Finalizers), finalizer)}, nil)
}

func (c *Controller) release(ctx context.Context, o *owner) error {
	if err := c.publish(ctx, o, ""); err != nil {
		return err
	}
	rest := slices.DeleteFunc(slices.Clone(o.Finalizers), func(f string) bool { return f == finalizer })
	return c.patch(ctx, o, kube.Map{"finalizers": rest}, nil)
}

func (c *Controller) publish(ctx context.Context, o *owner, hostname string) error {
	var entries []kube.Map
	if o.hostname == hostname {
		return nil
	} else if hostname != "" {
		entries = []kube.Map{{"hostname": hostname}}
	}
	return c.patch(ctx, o, kube.Map{}, kube.Map{"loadBalancer": kube.Map{"ingress": entries}})
}

type event struct {
	message string
	at      time.Time
}

// report tells a user, once, what has become of an object's balancer. fault is "" for a success.
func (c *Controller) report(ctx context.Context, o *owner, fault string) {
	kind, reason, message := "Normal", "EnsuredLoadBalancer", "Ensured load balancer"
	if fault != "" {
		kind, reason, message = "Warning", "SyncLoadBalancerFailed", fmt.Sprintf("%.900s", fault)
	}
	last, known := c.events[o.UID]
	if last.message == message || !known && (len(c.events) >= maxWarned || fault == "" && o.hostname != "") {
		return
	}
	now := time.Now()
	c.events[o.UID] = event{message, now}
	err := c.client.Create(ctx, kube.Path("v1", o.Namespace, "events"), kube.Map{
		"metadata":       kube.Map{"generateName": "load-balancer-"},
		"involvedObject": kube.Reference{APIVersion: o.apiVersion, Kind: o.kind, Namespace: o.Namespace, Name: o.Name, UID: o.UID},
		"type":           kind, "reason": reason, "message": message, "source": kube.Map{"component": Balancers},
		"count": 1, "firstTimestamp": now, "lastTimestamp": now,
	}, nil)
	if err != nil && kube.Code(err)/100 != 4 {
		delete(c.events, o.UID) // the next pass tries again
	}
}
