package addons

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// world is what one pass knows. Plans are pure functions of it.
type world struct {
	Wanted
	cluster   Cluster
	vpcs      *records.Snapshot
	services  map[string]kube.Service
	endpoints map[string][]kube.EndpointSlice // by the key of their service
	nodes     []kube.Node
	ingresses []ingress
	classes   []ingressClass
	// addresses are those of the nodes and their pods, by EC2's records. Tenants can write any into their objects.
	addresses map[string]bool
}

func (c *Controller) observe(ctx context.Context) (w *world, err error) {
	services, errServices := c.services.All()
	endpoints, errEndpoints := c.endpoints.All()
	nodes, errNodes := c.nodes.All()
	ingresses, errIngresses := c.ingresses.All()
	classes, errClasses := c.classes.All()
	if err := cmp.Or(errServices, errEndpoints, errNodes, errIngresses, errClasses); err != nil {
		return nil, err
	}
	w = &world{Wanted: *c.wanted.Load(), cluster: c.cluster, nodes: nodes, ingresses: ingresses, classes: classes,
		services: map[string]kube.Service{}, endpoints: map[string][]kube.EndpointSlice{}, addresses: map[string]bool{}}
	if w.vpcs, err = c.deps.Networks.Resources(ctx, c.cluster.Account); err != nil {
		return nil, err
	}
	for _, s := range services {
		w.services[s.Key()] = s
	}
	for _, s := range endpoints {
		w.endpoints[s.Service()] = append(w.endpoints[s.Service()], s)
	}
	for _, id := range w.Interfaces {
		for _, a := range resource.Value(records.Find[ec2api.Interface](w.vpcs, id)).Addresses {
			w.addresses[a.Private.String()] = true
		}
	}
	return w, w.vpcs.Fault()
}

// The target types. Both register addresses, because nodes are not EC2 instances.
const (
	toNodes = "instance"
	toPods  = "ip"
)

// maxTargets leaves half of a target group to targets that drain.
const maxTargets = 500

var notInNames = regexp.MustCompile(`[^a-z0-9]`)

// label begins the names of what is made for an object.
func label(of kube.Meta) string {
	return fmt.Sprintf("k8s-%.8s-%.8s", notInNames.ReplaceAllString(of.Namespace, ""), notInNames.ReplaceAllString(of.Name, ""))
}

// groupName is that of a target group in its stack. It says all that targets needs to know.
func groupName(service kube.Meta, port kube.Port, targetType, user string) string {
	return fmt.Sprintf("%s/%s/%d/%s/%s/%s", label(service), service.Key(), port.Port, port.Protocol, targetType, user)
}

// targets returns those that a group should have, in order.
func (w *world) targets(group string) (all []elbv2api.Target) {
	parts := strings.Split(group, "/")
	if len(parts) < 6 {
		return nil
	}
	service := w.services[parts[1]+"/"+parts[2]]
	for _, port := range service.Spec.Ports {
		switch {
		case fmt.Sprint(port.Port) != parts[3] || port.Protocol != parts[4]:
		case parts[5] == toPods:
			all = w.podTargets(service, port)
		default:
			all = w.nodeTargets(port)
		}
	}
	all = slices.DeleteFunc(all, func(t elbv2api.Target) bool { return !w.addresses[t.ID] || t.Port == 0 })
	slices.SortFunc(all, func(a, b elbv2api.Target) int { return cmp.Or(strings.Compare(a.ID, b.ID), int(a.Port-b.Port)) })
	all = slices.Compact(all)
	return all[:min(len(all), maxTargets)]
}

func (w *world) podTargets(service kube.Service, port kube.Port) (all []elbv2api.Target) {
	for _, slice := range w.endpoints[service.Key()] {
		i := slices.IndexFunc(slice.Ports, func(p kube.Port) bool { return p.Name == port.Name })
		for _, e := range slice.Endpoints {
			if i >= 0 && e.Ready() && len(e.Addresses) > 0 {
				all = append(all, elbv2api.Target{ID: e.Addresses[0], Port: slice.Ports[i].Port})
			}
		}
	}
	return all
}

// nodeTargets leaves readiness to the health checks: a node that has only lost its API server still serves.
func (w *world) nodeTargets(port kube.Port) (all []elbv2api.Target) {
	for _, n := range w.nodes {
		_, excluded := n.Labels["node.kubernetes.io/exclude-from-external-load-balancers"]
		if !excluded && n.Labels["eks.amazonaws.com/compute-type"] != "fargate" {
			all = append(all, elbv2api.Target{ID: n.InternalIP(), Port: port.NodePort})
		}
	}
	return all
}
