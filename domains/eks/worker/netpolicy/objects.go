package netpolicy

import (
	"net/netip"
	"slices"

	"github.com/mulgadc/spinifex/domains/eks/kube"
)

// policy is a networking.k8s.io/v1 NetworkPolicy. The API server has filled in PolicyTypes and the protocols.
type policy struct {
	kube.Meta `json:"metadata"`
	Spec      struct {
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
	PodSelector, NamespaceSelector *selector
	IPBlock                        *struct {
		CIDR   string
		Except []string
	}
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

// pod has only the fields that policies depend on, since every node keeps all pods in memory.
type pod struct {
	kube.Meta `json:"metadata"`
	Spec      struct {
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
