package netpolicy

import (
	"net/netip"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/eks/kube"
)

// metadata is the part of kube.Meta that policies depend on. Annotations, above all, are left out: every node keeps
// these objects for the whole cluster, and one object can have 256 KiB of them.
type metadata struct {
	Name, Namespace, UID, ResourceVersion string            `json:",omitzero"`
	CreationTimestamp, DeletionTimestamp  time.Time         `json:",omitzero"`
	Labels                                map[string]string `json:",omitzero"`
}

// Metadata implements kube.Object.
func (m metadata) Metadata() kube.Meta {
	return kube.Meta{Name: m.Name, Namespace: m.Namespace, ResourceVersion: m.ResourceVersion}
}

type namespace struct {
	metadata `json:"metadata"`
}

// policy is a networking.k8s.io/v1 NetworkPolicy. The API server has filled in PolicyTypes and the protocols.
type policy struct {
	metadata `json:"metadata"`
	Spec     struct {
		PodSelector     selector
		PolicyTypes     []string
		Ingress, Egress []rule
	}
}

// rule has From in an ingress rule and To in an egress rule. An empty list of peers or ports matches all.
type rule struct {
	From, To []peer
	Ports    []port
}

type peer struct {
	PodSelector, NamespaceSelector *selector `json:",omitzero"`
	IPBlock                        *struct {
		CIDR   string
		Except []string `json:",omitzero"`
	} `json:",omitzero"`
}

type port struct {
	Protocol string
	// Port is nil for all ports, a float64, or the name of a container's port.
	Port    any
	EndPort int
}

type selector struct {
	MatchLabels      map[string]string
	MatchExpressions []struct {
		Key, Operator string
		Values        []string
	}
}

func (s selector) matches(labels map[string]string) bool {
	for key, want := range s.MatchLabels {
		if value, exists := labels[key]; !exists || value != want {
			return false
		}
	}
	for _, e := range s.MatchExpressions {
		value, exists := labels[e.Key]
		listed := exists && slices.Contains(e.Values, value)
		switch {
		case e.Operator == "In" && listed:
		case e.Operator == "NotIn" && !listed:
		case e.Operator == "Exists" && exists:
		case e.Operator == "DoesNotExist" && !exists:
		default:
			return false
		}
	}
	return true
}

// pod has only the fields that policies depend on.
type pod struct {
	metadata `json:"metadata"`
	Spec     struct {
		NodeName                   string
		HostNetwork                bool
		InitContainers, Containers []container
	}
	Status struct{ PodIP string }
}

type container struct{ Ports []containerPort }

type containerPort struct {
	Name, Protocol string
	ContainerPort  int
}

// address is invalid until the kubelet has reported one.
func (p *pod) address() netip.Addr {
	addr, _ := netip.ParseAddr(p.Status.PodIP)
	return addr
}

// namedPort returns 0 if the pod has no such port.
func (p *pod) namedPort(name, protocol string) int {
	for _, c := range slices.Concat(p.Spec.Containers, p.Spec.InitContainers) {
		for _, candidate := range c.Ports {
			if candidate.Name == name && candidate.Protocol == protocol {
				return candidate.ContainerPort
			}
		}
	}
	return 0
}
