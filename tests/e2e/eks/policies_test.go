package eks

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/service/eks"
	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/domains/eks/worker"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// awaitPolicyWarning waits until kubectl does or does not warn that a new NetworkPolicy has no effect.
func (s space) awaitPolicyWarning(want bool) {
	s.Helper()
	machinelab.Await(s, func() (bool, string) {
		out := s.kubectl(`create --dry-run=server --validate=false -f - 2>&1 <<END
{"apiVersion":"networking.k8s.io/v1","kind":"NetworkPolicy","metadata":{"name":"any"},"spec":{"podSelector":{}}}
END`)
		return strings.Contains(out, "does not enforce NetworkPolicies") == want, out
	})
}

func testNetworkPolicy(t *testing.T, c *cluster) {
	const kind = "networking.k8s.io/NetworkPolicy"
	const check = `echo $(timeout 2 probe get http://server || echo no-server) ` +
		`$(timeout 2 probe get http://` + worker.CloudAddress + ` >/dev/null && echo cloud || echo no-cloud)`
	s := newSpace(t, c, "network-policy")
	a, b := mainNodes(s)
	client := func(name string, n kube.Node) string {
		spec := podSpec(onNode(n), running("exec 2>/dev/null; while sleep .5; do "+check+"; done"))
		return s.create("Pod", name+", labels: {app: "+name+"}", spec) + "/log?tailLines=1"
	}
	s.create("Service", "server", "spec: {selector: {app: server}, ports: [{port: 80, targetPort: 8080}]}")
	server := s.create("Pod", "server, labels: {app: server}", podSpec(onNode(a),
		"ports: [{name: http, containerPort: 8080}], readinessProbe: {httpGet: {port: 8080}, periodSeconds: 1}"))
	friend, stranger := client("friend", b), client("stranger", a)
	var blocks strings.Builder // more than one transaction of nft can take in a user namespace
	for i := range 6000 {
		fmt.Fprintf(&blocks, "{ipBlock: {cidr: 9.0.%d.%d/32}}, ", i/100, i%100*2)
	}
	s.create(kind, "server", `spec: {podSelector: {matchLabels: {app: server}}, ingress: [{ports: [{port: http}],
		from: [`+blocks.String()+`{podSelector: {matchLabels: {app: friend}}}]}]}`)
	s.awaitPolicyWarning(true)
	s.reads(stranger, "^server cloud$")

	elblab.Try(c.EKS.CreateAddon(&eks.CreateAddonInput{
		ClusterName: &c.Name, AddonName: new("vpc-cni"), AddonVersion: new("v1.19.2-eksbuild.1"),
		ConfigurationValues: new(`{"enableNetworkPolicy":"true"}`),
	})).Must(t)
	c.AwaitAddon(t, "vpc-cni", "ACTIVE")
	s.reads(stranger, "^no-server cloud$")
	s.awaitPolicyWarning(false)

	s.create(kind, "no-egress", "spec: {podSelector: {}, policyTypes: [Egress]}")
	s.create(kind, "friend", `spec: {podSelector: {matchLabels: {app: friend}}, policyTypes: [Egress], egress: [
		{to: [{podSelector: {matchLabels: {app: server}}}]},
		{to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}},
			podSelector: {matchLabels: {k8s-app: kube-dns}}}], ports: [{protocol: UDP, port: 53}]}]}`)
	s.reads(friend, "^server no-cloud$")
	first := running("timeout 1 probe get http://" + worker.CloudAddress + "; echo status $?")
	s.reads(s.create("Pod", "new", podSpec(onNode(b)+"restartPolicy: Never", first))+"/log", "^status [1-9]")
	// The kubelet reports this pod's address only after the hook has reached the server, which is on the same node.
	hook := `lifecycle: {postStart: {exec: {command: [sh, -c,
		"until timeout 2 probe get http://server; do sleep 1; done"]}}}`
	s.holds(s.create("Pod", "hooked, labels: {app: friend}", podSpec(onNode(a), hook)), "Ready")
	s.holds(server, "Ready") // the kubelet's probes pass

	if testkit.IncludeFull(t, "NetworkPolicyAfterReboot") {
		c.Node.Spinifex("machines", "exec", path.Base(b.Spec.ProviderID), "--", "/bin/sh", "-c", "kill 1")
		s.await(s.path("pods/friend"), "status.containerStatuses[?ready && restartCount > `0`]")
		s.reads(friend, "^server no-cloud$")
		assert.NotContains(t, s.kubectl("logs friend"), " cloud", "no pod starts before the rules are loaded")
	}

	elblab.Try(c.EKS.UpdateAddon(&eks.UpdateAddonInput{
		ClusterName: &c.Name, AddonName: new("vpc-cni"), ConfigurationValues: new("{}"),
	})).Must(t)
	s.reads(stranger, "^server cloud$")
	s.awaitPolicyWarning(true)
}
