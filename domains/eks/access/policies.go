package access

import (
	"maps"
	"slices"
	"strings"
)

// PolicyPrefix and a name make the ARN of an access policy.
const PolicyPrefix = "arn:aws:eks::aws:cluster-access-policy/"

// ClusterAdmin is the policy that allows everything.
const ClusterAdmin = "AmazonEKSClusterAdminPolicy"

const adminView = "AmazonEKSAdminViewPolicy"

// Grant is an access policy in its scope.
type Grant struct {
	// Policy is one of Policies.
	Policy string `json:"policy"`
	// Namespaces may end in "*". Without any, the scope is the cluster.
	Namespaces []string `json:"namespaces,omitzero"`
}

// Request is what a user wants to do, as in a SubjectAccessReview. Resource is empty for a URL such as /metrics.
type Request struct {
	Namespace, Verb, Group, Resource, Subresource string
}

// rule has lists of words, of which "*" matches all. The core API group is "core".
type rule struct{ verbs, groups, resources string }

const (
	read  = "get list watch"
	write = "create delete deletecollection patch update"

	connections = "pods/attach pods/exec pods/portforward pods/proxy services/proxy"
	workloads   = "daemonsets deployments deployments/scale replicasets replicasets/scale statefulsets statefulsets/scale"
)

var view = []rule{
	{read, "core", `bindings configmaps endpoints events limitranges namespaces namespaces/status persistentvolumeclaims
		persistentvolumeclaims/status pods pods/log pods/status replicationcontrollers replicationcontrollers/scale
		replicationcontrollers/status resourcequotas resourcequotas/status serviceaccounts services services/status`},
	{read, "apps", workloads + " controllerrevisions daemonsets/status deployments/status replicasets/status statefulsets/status"},
	{read, "autoscaling", "horizontalpodautoscalers horizontalpodautoscalers/status"},
	{read, "batch", "cronjobs cronjobs/status jobs jobs/status"},
	{read, "discovery.k8s.io", "endpointslices"},
	{read, "networking.k8s.io", "ingresses ingresses/status networkpolicies"},
	{read, "policy", "poddisruptionbudgets poddisruptionbudgets/status"},
}

var edit = slices.Concat(view, []rule{
	{read, "core", connections + " secrets"},
	{write, "core", connections + ` configmaps events persistentvolumeclaims pods replicationcontrollers
		replicationcontrollers/scale secrets serviceaccounts services`},
	{"impersonate", "core", "serviceaccounts"},
	{write, "apps", workloads + " deployments/rollback"},
	{write, "autoscaling", "horizontalpodautoscalers"},
	{write, "batch", "cronjobs jobs"},
	{write, "networking.k8s.io", "ingresses networkpolicies"},
	{write, "policy", "poddisruptionbudgets"},
})

var policies = map[string][]rule{
	ClusterAdmin: {{"*", "*", "*"}},
	"AmazonEKSAdminPolicy": slices.Concat(edit, []rule{
		{"create", "authorization.k8s.io", "localsubjectaccessreviews"},
		{read + " " + write, "rbac.authorization.k8s.io", "rolebindings roles"},
	}),
	adminView:                     {{read, "*", "*"}},
	"AmazonEKSEditPolicy":         edit,
	"AmazonEKSSecretReaderPolicy": {{read, "core", "secrets"}},
	"AmazonEKSViewPolicy":         view,
}

// Policies are the names of the access policies, in order.
func Policies() []string { return slices.Sorted(maps.Keys(policies)) }

// Allows reports whether the grant covers a request.
func (g Grant) Allows(r Request) bool {
	inScope := len(g.Namespaces) == 0 || r.Namespace != "" && slices.ContainsFunc(g.Namespaces, func(pattern string) bool {
		prefix, open := strings.CutSuffix(pattern, "*")
		return pattern == r.Namespace || open && strings.HasPrefix(r.Namespace, prefix)
	})
	if r.Resource == "" {
		return inScope && g.Policy == ClusterAdmin
	}
	if r.Group == "" {
		r.Group = "core"
	}
	if r.Subresource != "" {
		r.Resource += "/" + r.Subresource
	}
	// A WebSocket begins with a get, so the wildcard would give a reader a shell.
	if g.Policy == adminView && has(connections+" nodes/proxy", r.Resource) {
		return false
	}
	return inScope && slices.ContainsFunc(policies[g.Policy], func(allowed rule) bool {
		return has(allowed.verbs, r.Verb) && has(allowed.groups, r.Group) && has(allowed.resources, r.Resource)
	})
}

func has(words, word string) bool {
	return words == "*" || slices.Contains(strings.Fields(words), word)
}
