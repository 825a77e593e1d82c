package addons

import (
	"context"
	"net/http"
	"slices"

	"github.com/mulgadc/spinifex/domains/eks/kube"
)

const (
	systemNamespace = "kube-system"
	dnsService      = "kube-dns"
	// proxyLabel makes kube-proxy ignore a Service. It would reject the traffic of one without endpoints.
	proxyLabel = "service.kubernetes.io/service-proxy-name"
)

// placeDNSService keeps the Service kube-dns, whose address the built-in name server answers at. It leaves the name
// and the address to a user's own DNS server, and hands the Service over once a user has given it a selector.
func (c *Controller) placeDNSService(ctx context.Context, wanted bool) error {
	path := kube.Path("v1", systemNamespace, "services", dnsService)
	var existing kube.Service
	if err := kube.IgnoreNotFound(c.client.Get(ctx, path, &existing)); err != nil {
		return err
	}
	switch {
	case adoptedDNS(existing):
		labels := kube.Map{addonLabel: nil, proxyLabel: nil}
		return c.client.Patch(ctx, path, kube.Map{"metadata": kube.Map{"labels": labels}}, nil)
	case existing.UID != "" && existing.Labels[addonLabel] == "":
		return nil
	}
	labels := map[string]string{"k8s-app": dnsService, proxyLabel: kube.Manager}
	ports := []kube.Map{
		{"name": "dns", "protocol": "UDP", "port": 53},
		{"name": "dns-tcp", "protocol": "TCP", "port": 53},
	}
	err := c.place(ctx, object{
		DNS, "v1", "Service", "services", kube.Meta{Namespace: systemNamespace, Name: dnsService, Labels: labels},
		kube.Map{"spec": kube.Map{"clusterIP": c.cluster.DNS, "ports": ports}},
	}, wanted)
	if kube.Code(err) == http.StatusUnprocessableEntity { // another Service has the address
		return nil
	}
	return err
}

// adoptedDNS reports whether a Service is the built-in kube-dns with a user's selector.
func adoptedDNS(s kube.Service) bool {
	isDNS := s.Namespace == systemNamespace && s.Name == dnsService
	return isDNS && s.Labels[proxyLabel] == kube.Manager && len(s.Spec.Selector) > 0
}

// dnsHandoverDue reports whether placeDNSService should run before the next resync.
func (c *Controller) dnsHandoverDue() bool {
	services, _ := c.services.All() // without a view the next call checks again
	return slices.ContainsFunc(services, adoptedDNS)
}

// hasUpstreamBalancers reports whether AWS's own load balancer controller is installed, by the Service of its webhook.
// Only kube-system counts, so that a tenant of another namespace cannot turn the built-in controller off.
func (w *world) hasUpstreamBalancers() bool {
	for _, s := range w.services {
		if s.Namespace == systemNamespace && s.Labels["app.kubernetes.io/name"] == Balancers {
			return true
		}
	}
	return false
}
