package eks

import (
	"cmp"
	"testing"

	"github.com/aws/aws-sdk-go/service/eks"
	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/eks/kube"
	"github.com/mulgadc/spinifex/internal/ekslab"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func nodesOfGroup(name string) string {
	return kube.Query("/api/v1/nodes", "labelSelector", "eks.amazonaws.com/nodegroup="+name)
}

func reconfigureGroup(t *testing.T, c *cluster, name string, in *eks.UpdateNodegroupConfigInput) {
	t.Helper()
	c.AwaitUpdate(t, elblab.Try(c.EKS.UpdateNodegroupConfig(in.SetClusterName(c.Name).SetNodegroupName(name))).Must(t).Update, &name)
}

func rollGroup(t *testing.T, c *cluster, name string, force bool) *eks.Update {
	in := &eks.UpdateNodegroupVersionInput{ClusterName: &c.Name, NodegroupName: &name, Force: &force}
	return elblab.Try(c.EKS.UpdateNodegroupVersion(in)).Must(t).Update
}

func testRollingUpdate(t *testing.T, c *cluster) {
	s, nodes := newSpace(t, c, "rolling"), nodesOfGroup("side")
	c.AddNodes(t, c.Nodegroup("side", 0).SetLabels(map[string]*string{"pool": new("side"), "old": new("yes")}).
		SetTaints([]*eks.Taint{{Key: new("side"), Effect: new("NO_SCHEDULE")}}))
	shrink := scaleLikeTheAutoscaler(t, s, c, "side")
	first := "/api/v1/nodes/" + s.text(nodes, "items[0].metadata.name")
	s.patch(first, "metadata: {labels: {mine: kept}}")
	reconfigureGroup(t, c, "side", &eks.UpdateNodegroupConfigInput{
		Labels: &eks.UpdateLabelsPayload{AddOrUpdateLabels: map[string]*string{"new": new("yes")}, RemoveLabels: []*string{new("old")}},
		Taints: &eks.UpdateTaintsPayload{AddOrUpdateTaints: []*eks.Taint{{Key: new("side"), Value: new("2"), Effect: new("NO_SCHEDULE")}}},
	})
	assert.Equal(t, "[[kept yes <nil>] [2]]", s.text(first, "[metadata.labels.[mine, new, old], spec.taints[?key=='side'].value]"))

	app := s.create("apps/Deployment", "app",
		"spec: {"+selecting("app", "nodeSelector: {pool: side}, tolerations: [{key: side, operator: Exists}]", "")+"}")
	budget := s.create("policy/PodDisruptionBudget", "app", "spec: {minAvailable: 1, selector: {matchLabels: {app: app}}}")
	s.await(budget, "status.currentHealthy == `1`")
	pod := s.path("pods/" + s.text(s.path("pods"), "items[0].metadata.name"))

	update := rollGroup(t, c, "side", false)
	s.await(first, "spec.unschedulable")
	s.reads("/metrics", `^apiserver_request_total\{code="429".*subresource="eviction".* ([3-9]|\d\d+)$`)
	assert.Equal(t, "[Running <nil>]", s.text(pod, "[status.phase, metadata.deletionTimestamp]"), "the budget protects it")
	c.AwaitNodegroup(t, "side", "UPDATING")
	s.patch(app, "spec: {replicas: 2}")
	c.AwaitUpdate(t, update, new("side"))
	s.gone(first)
	s.gone(pod)

	s.patch(budget, "spec: {minAvailable: 5}")
	c.AwaitUpdate(t, rollGroup(t, c, "side", true), new("side"))
	s.await(app, "status.readyReplicas == `2`")
	s.delete(budget)
	shrink()
}

func testFargate(t *testing.T, c *cluster) {
	s, name := newSpace(t, c, "serverless"), new("jobs")
	await := func(status string) {
		ekslab.AwaitStatus(t, status, func() (*string, any, error) {
			out, err := c.EKS.DescribeFargateProfile(&eks.DescribeFargateProfileInput{ClusterName: &c.Name, FargateProfileName: name})
			return cmp.Or(out.FargateProfile, &eks.FargateProfile{}).Status, out, err
		})
	}
	elblab.Try(c.EKS.CreateFargateProfile(&eks.CreateFargateProfileInput{
		ClusterName: &c.Name, FargateProfileName: name, PodExecutionRoleArn: &c.FargateRole,
		Selectors: []*eks.FargateProfileSelector{{Namespace: new("server*"), Labels: map[string]*string{"runs": new("alone")}}},
	})).Must(t)
	await("ACTIVE")
	s.refuses("Pod", "root, labels: {runs: alone}", podSpec("", "securityContext: {privileged: true}"), "not supported on Fargate")
	alone := s.create("Pod", "alone, labels: {runs: alone}", podSpec("", "resources: {requests: {cpu: '1', memory: 1792Mi}}"))
	huge := s.create("Pod", "huge, labels: {runs: alone}", podSpec("", "resources: {requests: {cpu: '17'}}"))
	s.await(huge, "status.conditions[?contains(message, 'more than 16 vCPUs')]")
	s.holds(alone, "Ready")
	node := s.text(alone, "spec.nodeName")
	assert.Regexp(t, "^fargate-ip-10-0-", node)
	assert.Equal(t, "1vCPU 2GB", s.text(alone, "metadata.annotations.CapacityProvisioned"))
	s.reads(alone+":8080/proxy/", "^alone")
	if testkit.IncludeFull(t, "SmallestPod") {
		s.holds(s.create("Pod", "smallest, labels: {runs: alone}", podSpec("", "")), "Ready")
	}
	assert.Regexp(t, "^ip-10-0-", s.text(s.create("Pod", "other", podSpec("", "")), "spec.nodeName"))

	elblab.Try(c.EKS.DeleteFargateProfile(&eks.DeleteFargateProfileInput{ClusterName: &c.Name, FargateProfileName: name})).Must(t)
	await(ekslab.Gone)
	s.gone(alone)
	s.gone("/api/v1/nodes/" + node)
}
