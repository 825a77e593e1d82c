package netpolicy

import (
	"maps"
	"math"
	"net/netip"
	"slices"
)

// direction is spelled as in a policy's policyTypes.
type direction string

const (
	ingress direction = "Ingress"
	egress  direction = "Egress"
)

// Node describes the node whose pods are filtered.
type Node struct {
	Name string
	// Pods are the addresses that the node gives to its pods.
	Pods []netip.Addr
	// PodDevices begins the names of the node's links to its pods.
	PodDevices string
	// Leases returns the addresses that the node has assigned, by the pod's UID. It may be nil.
	Leases func() map[string]netip.Addr
	// DNS is the address of the built-in name server. Egress rules can select it like the pods of CoreDNS.
	DNS netip.Addr
	// Services are subject to egress rules, unlike the rest of the node.
	Services []Service
}

// Service is served by the node, but is somewhere else on AWS. A pod may use it if its egress rules allow one of
// Addresses with one of Ports.
type Service struct {
	// Protocol is TCP or UDP.
	Protocol  string
	Addresses []netip.Addr
	Ports     []int
	// Listener is where the node has redirected the packets to.
	Listener netip.AddrPort
}

// permit allows new connections with peers. With the protocol "" it allows all protocols and ports.
type permit struct {
	peers       addresses
	protocol    string
	first, last int
}

func (p permit) allows(s Service) bool {
	inRange := func(port int) bool { return p.first <= port && port <= p.last }
	if p.protocol != "" && (p.protocol != s.Protocol || !slices.ContainsFunc(s.Ports, inRange)) {
		return false
	}
	return slices.ContainsFunc(s.Addresses, p.peers.contains)
}

// isolation limits one address of the node to its permits, in one direction.
type isolation struct {
	address netip.Addr
	permits []permit
}

// planner evaluates the policies of a cluster for one node. It does no I/O.
type planner struct {
	node       Node
	policies   []policy
	namespaces map[string]map[string]string // labels by name
	// byAddress has the pods with a network of their own. starting are this node's that have no address yet.
	byAddress map[netip.Addr]*pod
	starting  []*pod
	peers     map[*rule]addresses
}

func newPlanner(node Node, policies []policy, pods []pod, namespaces []namespace) *planner {
	p := &planner{
		node: node, policies: policies, namespaces: map[string]map[string]string{},
		byAddress: map[netip.Addr]*pod{}, peers: map[*rule]addresses{},
	}
	for _, n := range namespaces {
		p.namespaces[n.Name] = n.Labels
	}
	for i := range pods {
		one := &pods[i]
		address := one.address()
		switch other := p.byAddress[address]; {
		case one.Spec.HostNetwork:
		case !address.Is4():
			if one.Spec.NodeName == node.Name && one.DeletionTimestamp.IsZero() {
				p.starting = append(p.starting, one)
			}
		case other == nil || other.CreationTimestamp.Before(one.CreationTimestamp): // the older one has lost it
			p.byAddress[address] = one
		}
	}
	if node.DNS.IsValid() {
		p.byAddress[node.DNS] = nameServerPod()
	}
	return p
}

// nameServerPod has the namespace, label and port names of CoreDNS on EKS.
func nameServerPod() *pod {
	server := &pod{metadata: metadata{Namespace: "kube-system", Labels: map[string]string{"k8s-app": "kube-dns"}}}
	server.Spec.Containers = []container{{Ports: []containerPort{{"dns", "UDP", 53}, {"dns-tcp", "TCP", 53}}}}
	return server
}

// isolations returns the addresses that are restricted in a direction.
//
// The kubelet reports a pod's address only after its containers have started. So while a pod that must be isolated
// has none, all unassigned addresses are closed.
func (p *planner) isolations(d direction) (all []isolation) {
	closeUnassigned := slices.ContainsFunc(p.starting, func(one *pod) bool { return len(p.selecting(one, d)) > 0 })
	for _, address := range p.node.Pods {
		local := p.byAddress[address]
		if local == nil || local.Spec.NodeName != p.node.Name {
			if closeUnassigned {
				all = append(all, isolation{address: address})
			}
			continue
		}
		policies := p.selecting(local, d)
		if len(policies) == 0 {
			continue
		}
		permits := []permit{{peers: addresses{single(address)}}} // a pod can reach itself through a Service
		for _, one := range policies {
			rules := one.Spec.Ingress
			if d == egress {
				rules = one.Spec.Egress
			}
			for i := range rules {
				permits = append(permits, p.permits(local, &rules[i], d)...)
			}
		}
		all = append(all, isolation{address, permits})
	}
	return all
}

// selecting returns the policies that isolate a pod in a direction.
func (p *planner) selecting(target *pod, d direction) (found []policy) {
	for _, one := range p.policies {
		applies := one.Namespace == target.Namespace && slices.Contains(one.Spec.PolicyTypes, string(d))
		if applies && one.Spec.PodSelector.matches(target.Labels) {
			found = append(found, one)
		}
	}
	return found
}

// permits returns what one rule allows a local pod.
func (p *planner) permits(local *pod, r *rule, d direction) (all []permit) {
	peers := p.peersOf(local.Namespace, r, d)
	if len(peers) == 0 {
		return nil
	}
	if len(r.Ports) == 0 {
		return []permit{{peers: peers}}
	}
	for _, one := range r.Ports {
		switch value := one.Port.(type) {
		case nil:
			all = append(all, permit{peers, one.Protocol, 0, math.MaxUint16})
		case float64:
			all = append(all, permit{peers, one.Protocol, int(value), max(int(value), one.EndPort)})
		case string:
			if d == egress {
				all = append(all, p.namedPortsOfPeers(peers, value, one.Protocol)...)
			} else if n := local.namedPort(value, one.Protocol); n != 0 {
				all = append(all, permit{peers, one.Protocol, n, n})
			}
		}
	}
	return all
}

// namedPortsOfPeers resolves a port name, which can stand for a different number in each destination pod.
func (p *planner) namedPortsOfPeers(peers addresses, name, protocol string) (all []permit) {
	byNumber := map[int]addresses{}
	for address, remote := range p.byAddress {
		if n := remote.namedPort(name, protocol); n != 0 && peers.contains(address) {
			byNumber[n] = append(byNumber[n], single(address))
		}
	}
	for _, n := range slices.Sorted(maps.Keys(byNumber)) {
		all = append(all, permit{byNumber[n].normalize(), protocol, n, n})
	}
	return all
}

// peersOf returns the addresses that a rule of a policy in a namespace matches.
func (p *planner) peersOf(namespace string, r *rule, d direction) addresses {
	if known, ok := p.peers[r]; ok {
		return known
	}
	peers := slices.Concat(r.From, r.To)
	if len(peers) == 0 {
		return everywhere()
	}
	var found addresses
	for _, one := range peers {
		if one.IPBlock != nil {
			found = append(found, blockAddresses(one.IPBlock.CIDR, one.IPBlock.Except)...)
			continue
		}
		for address, candidate := range p.byAddress {
			if (d == egress || address != p.node.DNS) && p.matches(one, namespace, candidate) {
				found = append(found, single(address))
			}
		}
	}
	p.peers[r] = found.normalize()
	return p.peers[r]
}

func (p *planner) matches(one peer, namespace string, candidate *pod) bool {
	if one.NamespaceSelector == nil {
		// A peer without any selector is of a kind that a later Kubernetes has added, and matches nothing.
		return one.PodSelector != nil && candidate.Namespace == namespace && one.PodSelector.matches(candidate.Labels)
	}
	labels, known := p.namespaces[candidate.Namespace]
	if !known || !one.NamespaceSelector.matches(labels) {
		return false
	}
	return one.PodSelector == nil || one.PodSelector.matches(candidate.Labels)
}
