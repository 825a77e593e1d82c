package eks

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/mulgadc/spinifex/domains/eks/worker"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func testUserIDs(t *testing.T, c *cluster) {
	s := newSpace(t, c, "user-ids")
	const message = "user and group IDs cannot exceed 65535"
	s.refuses("Pod", "user", podSpec("securityContext: {runAsUser: 1000660000}", ""), message)
	s.refuses("Pod", "groups", podSpec("securityContext: {supplementalGroups: [1, 65536]}", ""), message)
	s.refuses("Pod", "container", podSpec("", "securityContext: {runAsGroup: 65536}"), message)
	s.refuses("Pod", "init",
		podSpec("initContainers: [{name: init, image: x, securityContext: {runAsUser: 65536}}]", ""), message)
	last := podSpec("restartPolicy: Never, securityContext: {runAsUser: 65535}", running("id -u"))
	s.reads(s.create("Pod", "last", last)+"/log", "^65535$")
}

// testStartupEvents checks that a new node has no warning about its disk, and that lasting faults are still recorded.
func testStartupEvents(t *testing.T, c *cluster) {
	s := newSpace(t, c, "startup-events")
	assert.NotContains(t, fmt.Sprint(s.await("/api/v1/namespaces/default/events", "items[].reason")), "InvalidDisk")
	const event = "involvedObject: {kind: Pod, namespace: $NS, name: any}, reason: InvalidDiskCapacity, count: "
	s.refuses("Event", "first", event+"1", "is recorded if it persists")
	s.create("Event", "second", event+"2")
	if !testkit.IncludeFull(t, "LastingFailedMount") {
		return
	}
	pod := podSpec("volumes: [{name: v, persistentVolumeClaim: {claimName: lost}}]",
		"volumeMounts: [{name: v, mountPath: /v}]")
	s.own(s.create("PersistentVolume", "lost", `spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce],
		local: {path: `+worker.VolumesDir+`/lost/data}, claimRef: {namespace: $NS, name: lost}, nodeAffinity: {required:
		{nodeSelectorTerms: [{matchExpressions: [{key: eks.amazonaws.com/nodegroup, operator: Exists}]}]}}}`))
	s.create("PersistentVolumeClaim", "lost", `spec: {accessModes: [ReadWriteOnce], storageClassName: '',
		volumeName: lost, resources: {requests: {storage: 1Gi}}}`)
	s.create("Pod", "waits", pod)
	assert.Greater(t, s.await(s.path("events"), "items[?reason=='FailedMount'] | [0].count"), 5.0)
}
