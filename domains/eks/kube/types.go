package kube

import (
	"slices"
	"time"
)

// Map is an object or a patch without a type of its own.
type Map = map[string]any

// Object is a struct that embeds Meta as its "metadata".
type Object interface{ Metadata() Meta }

// Meta is an object's metadata.
type Meta struct {
	Name              string            `json:"name,omitzero"`
	Namespace         string            `json:"namespace,omitzero"`
	UID               string            `json:"uid,omitzero"`
	ResourceVersion   string            `json:"resourceVersion,omitzero"`
	Generation        int64             `json:"generation,omitzero"`
	CreationTimestamp time.Time         `json:"creationTimestamp,omitzero"`
	DeletionTimestamp time.Time         `json:"deletionTimestamp,omitzero"`
	Labels            map[string]string `json:"labels,omitzero"`
	Annotations       map[string]string `json:"annotations,omitzero"`
	Finalizers        []string          `json:"finalizers,omitzero"`
	OwnerReferences   []Reference       `json:"ownerReferences,omitzero"`
}

// Metadata implements Object.
func (m Meta) Metadata() Meta { return m }

// Key is "namespace/name".
func (m Meta) Key() string { return m.Namespace + "/" + m.Name }

// Deleting reports whether the object only waits for its finalizers or its grace period.
func (m Meta) Deleting() bool { return !m.DeletionTimestamp.IsZero() }

// OwnedBy reports whether an owner is of a kind, such as "DaemonSet".
func (m Meta) OwnedBy(kind string) bool {
	return slices.ContainsFunc(m.OwnerReferences, func(r Reference) bool { return r.Kind == kind })
}

// Reference names another object.
type Reference struct {
	APIVersion string `json:"apiVersion,omitzero"`
	Kind       string `json:"kind,omitzero"`
	Namespace  string `json:"namespace,omitzero"`
	Name       string `json:"name,omitzero"`
	UID        string `json:"uid,omitzero"`
}

// Any is an object of any kind, of which only the metadata matter.
type Any struct {
	Meta `json:"metadata"`
}

// Condition is one aspect of an object's status.
type Condition struct {
	Type, Status, Reason, Message string
	LastTransitionTime            time.Time
}

// Conditions are those of one object.
type Conditions []Condition

// Find returns the zero Condition for a type that is absent.
func (all Conditions) Find(kind string) Condition {
	if i := slices.IndexFunc(all, func(c Condition) bool { return c.Type == kind }); i >= 0 {
		return all[i]
	}
	return Condition{}
}

// True reports whether a condition holds.
func (all Conditions) True(kind string) bool { return all.Find(kind).Status == "True" }

// Taint keeps pods off a node.
type Taint struct {
	Key       string    `json:"key"`
	Value     string    `json:"value,omitzero"`
	Effect    string    `json:"effect"`
	TimeAdded time.Time `json:"timeAdded,omitzero"`
}

// Node is a v1 Node, for reading.
type Node struct {
	Meta `json:"metadata"`
	Spec struct {
		ProviderID    string
		Unschedulable bool
		Taints        []Taint
	}
	Status struct {
		Conditions  Conditions
		Addresses   []struct{ Type, Address string }
		Allocatable map[string]string
		NodeInfo    struct{ KubeletVersion string }
	}
}

// Ready reports whether the node's kubelet is healthy.
func (n Node) Ready() bool { return n.Status.Conditions.True("Ready") }

// InternalIP is "" until the kubelet has reported one.
func (n Node) InternalIP() string {
	for _, a := range n.Status.Addresses {
		if a.Type == "InternalIP" {
			return a.Address
		}
	}
	return ""
}

// Pod is a v1 Pod, for reading.
type Pod struct {
	Meta `json:"metadata"`
	Spec struct {
		NodeName, SchedulerName, ServiceAccountName string
		HostNetwork, HostPID, HostIPC               bool
		InitContainers, Containers                  []Container
		Volumes                                     []Volume
	}
	Status struct {
		Phase, Reason, Message, PodIP string
		Conditions                    Conditions
	}
}

// Volume is part of a Pod.
type Volume struct {
	Name     string
	HostPath struct{ Path string }
}

// Container is part of a Pod.
type Container struct {
	Name, Image, RestartPolicy string
	Env                        []struct{ Name, Value string }
	VolumeMounts               []struct{ Name, MountPath string }
	Resources                  struct{ Requests, Limits map[string]string }
	Ports                      []struct{ HostPort int }
	SecurityContext            struct {
		Privileged   bool
		Capabilities struct{ Add []string }
	}
}

// Ready reports whether the pod passes its readiness checks.
func (p Pod) Ready() bool { return p.Status.Conditions.True("Ready") }

// Ended reports whether all of the pod's containers have stopped for good.
func (p Pod) Ended() bool { return p.Status.Phase == "Succeeded" || p.Status.Phase == "Failed" }

// Service is a v1 Service, for reading.
type Service struct {
	Meta `json:"metadata"`
	Spec struct {
		Type, ClusterIP, ExternalName, SessionAffinity           string
		LoadBalancerClass, LoadBalancerIP, ExternalTrafficPolicy string
		LoadBalancerSourceRanges                                 []string
		HealthCheckNodePort                                      int32
		Ports                                                    []Port
		Selector                                                 map[string]string
	}
	Status BalancerStatus
}

// Port is one of a Service or an EndpointSlice.
type Port struct {
	Name, Protocol string
	Port, NodePort int32
}

// BalancerStatus is the status of a Service or an Ingress.
type BalancerStatus struct {
	LoadBalancer struct{ Ingress []struct{ Hostname string } }
}

// Hostname is the load balancer's DNS name, "" for none.
func (s BalancerStatus) Hostname() string {
	if len(s.LoadBalancer.Ingress) == 0 {
		return ""
	}
	return s.LoadBalancer.Ingress[0].Hostname
}

// EndpointSlice is a discovery.k8s.io/v1 EndpointSlice, for reading.
type EndpointSlice struct {
	Meta        `json:"metadata"`
	AddressType string
	Ports       []Port
	Endpoints   []Endpoint
}

// Service is the Key of the slice's Service.
func (s EndpointSlice) Service() string {
	return s.Namespace + "/" + s.Labels["kubernetes.io/service-name"]
}

// Endpoint is one backend of a Service.
type Endpoint struct {
	Addresses          []string
	Hostname, NodeName string
	Conditions         struct{ Ready *bool }
}

// Ready reports whether the endpoint takes new connections.
func (e Endpoint) Ready() bool { return e.Conditions.Ready == nil || *e.Conditions.Ready }
