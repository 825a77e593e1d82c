package addons

import (
	"fmt"
	"strings"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/eks/worker"
)

// These are listed in Wanted.Addons beside the real add-ons.
const (
	// PolicyAccess lets nodes read what they need to enforce NetworkPolicies.
	PolicyAccess = "vpc-cni-network-policy"
	// PolicyWarning makes the API server warn whoever writes a NetworkPolicy.
	PolicyWarning = "vpc-cni-network-policy-warning"
)

const (
	admission = "admissionregistration.k8s.io/v1"
	rbac      = "rbac.authorization.k8s.io"
	// maxID is the last user and group id in a node's user namespace.
	maxID = 65535
	// quietMounts is how many attempts a kubelet makes in the first 15 seconds.
	quietMounts = 5
)

// admissionRule is a ValidatingAdmissionPolicy. The API server evaluates it, so it needs no webhook.
type admissionRule struct {
	addon, name     string
	group, resource string
	operations      []string
	// allowed is a CEL expression. If it is false, the action (Deny or Warn) is taken with the message.
	allowed, action, message string
}

func admissionRules() []admissionRule {
	return []admissionRule{{
		addon: PolicyWarning, name: "eks-network-policy", group: "networking.k8s.io", resource: "networkpolicies",
		operations: []string{"CREATE", "UPDATE"}, allowed: "false", action: "Warn",
		message: `this cluster does not enforce NetworkPolicies. Create or update the add-on vpc-cni with the ` +
			`configuration values {"enableNetworkPolicy":"true"}, and wait until it is ACTIVE`,
	}, {
		name: "eks-user-ids", resource: "pods", operations: []string{"CREATE"}, allowed: idsInRange(), action: "Deny",
		message: fmt.Sprintf("user and group IDs cannot exceed %d on this cluster's nodes: "+
			"lower runAsUser, runAsGroup, fsGroup and supplementalGroups", maxID),
	}, {
		// A kubelet counts the repetitions of an event, also of a refused one, so a lasting fault is still recorded.
		name: "eks-startup-events", resource: "events", operations: []string{"CREATE"}, action: "Deny",
		allowed: "!(" + startupEvent() + ")",
		message: "this warning is normal while a node starts or a volume is attached, and is recorded if it persists",
	}}
}

func idsInRange() string {
	inRange := func(owner string, fields ...string) string {
		var terms []string
		for _, field := range fields {
			terms = append(terms, fmt.Sprintf("%s.?securityContext.?%s.orValue(0) <= %d", owner, field, maxID))
		}
		return strings.Join(terms, " && ")
	}
	container := inRange("c", "runAsUser", "runAsGroup")
	return strings.Join([]string{
		inRange("object.spec", "runAsUser", "runAsGroup", "fsGroup"),
		fmt.Sprintf("object.spec.?securityContext.?supplementalGroups.orValue([]).all(id, id <= %d)", maxID),
		"object.spec.containers.all(c, " + container + ")",
		"object.spec.?initContainers.orValue([]).all(c, " + container + ")",
	}, " && ")
}

// startupEvent matches two warnings of a healthy kubelet: it checks the image file system before it has measured it,
// and it looks for a volume while the cloud is still attaching it.
func startupEvent() string {
	const reason, count = "object.?reason.orValue('')", "object.?count.orValue(0)"
	disk := fmt.Sprintf("%s == 'InvalidDiskCapacity' && %s == 1", reason, count)
	mount := fmt.Sprintf("%s == 'FailedMount' && %s <= %d && object.?message.orValue('').matches('%s')",
		reason, count, quietMounts, worker.VolumesDir+"/.* does not exist")
	return disk + " || " + mount
}

// policyObjects returns the admission rules, and the rights of the nodes' NetworkPolicy enforcers.
func policyObjects() []object {
	reader := kube.Meta{Name: "eks:network-policy-reader"}
	read := []string{"list", "watch"}
	all := []object{{
		PolicyAccess, rbac + "/v1", "ClusterRole", "clusterroles", reader,
		kube.Map{"rules": []map[string][]string{
			{"apiGroups": {""}, "resources": {"pods", "namespaces"}, "verbs": read},
			{"apiGroups": {"networking.k8s.io"}, "resources": {"networkpolicies"}, "verbs": read},
		}},
	}, {
		PolicyAccess, rbac + "/v1", "ClusterRoleBinding", "clusterrolebindings", reader,
		kube.Map{
			"roleRef":  kube.Map{"apiGroup": rbac, "kind": "ClusterRole", "name": reader.Name},
			"subjects": []kube.Map{{"apiGroup": rbac, "kind": "User", "name": "system:kube-proxy"}},
		},
	}}
	for _, r := range admissionRules() {
		all = append(all, r.objects()...)
	}
	return all
}

func (r admissionRule) objects() []object {
	meta := kube.Meta{Name: r.name}
	resources := []map[string][]string{
		{"apiGroups": {r.group}, "apiVersions": {"v1"}, "operations": r.operations, "resources": {r.resource}},
	}
	return []object{{
		r.addon, admission, "ValidatingAdmissionPolicy", "validatingadmissionpolicies", meta,
		kube.Map{"spec": kube.Map{
			"failurePolicy":    "Ignore", // these rules only improve messages
			"matchConstraints": kube.Map{"resourceRules": resources},
			"validations":      []kube.Map{{"expression": r.allowed, "message": r.message}},
		}},
	}, {
		r.addon, admission, "ValidatingAdmissionPolicyBinding", "validatingadmissionpolicybindings", meta,
		kube.Map{"spec": kube.Map{"policyName": r.name, "validationActions": []string{r.action}}},
	}}
}
