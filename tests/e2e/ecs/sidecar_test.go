package ecs

import (
	"path"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/providers/container/containertest"
)

// imageWithVolume serves an image that declares /opt as a VOLUME.
func (u *user) imageWithVolume() string {
	ref, err := name.ParseReference(containertest.BusyboxAt(u.t, machinelab.Router), name.Insecure)
	require.NoError(u.t, err)
	image, err := remote.Image(ref)
	require.NoError(u.t, err)
	image, err = mutate.Config(image, v1.Config{Volumes: map[string]struct{}{"/opt": {}}})
	require.NoError(u.t, err)
	require.NoError(u.t, remote.Write(ref, image))
	return ref.String()
}

// monitoringSidecar runs a task as monitoring agents expect it: with their files, its statistics and its tags.
func monitoringSidecar(u *user) {
	t := u.t
	u.do("ecs CreateCluster", ``)
	u.do("ecs RegisterTaskDefinition", `"family":"app","networkMode":"awsvpc","cpu":"256","memory":"512",
		"containerDefinitions":[
		{"name":"app","image":%[1]q,"command":["sleep","600"],"stopTimeout":1,"user":"1000",
			"volumesFrom":[{"sourceContainer":"agent"}],"dependsOn":[{"containerName":"agent","condition":"SUCCESS"}],
			"healthCheck":{"command":["CMD","curl","localhost"],"interval":5,"retries":1}},
		{"name":"agent","image":%[1]q,"essential":false,"command":["sh","-c","echo installed >/opt/agent"]}]`,
		u.imageWithVolume())
	arn := u.do("ecs RunTask", `"taskDefinition":"app","launchType":"FARGATE","tags":[{"key":"team","value":"web"}],
		"networkConfiguration":{"awsvpcConfiguration":{"subnets":[%q]}}`, *u.subnets[0]).get("tasks[0].taskArn")
	u.await("tasks[0].lastStatus", "RUNNING", "ecs DescribeTasks", `"tasks":[%q]`, arn)
	u.do("ecs TagResource", `"resourceArn":%q,"tags":[{"key":"added","value":"later"}]`, arn)

	inside := func(script string) string { return machinelab.Shell(t, u.operator, path.Base(arn), script) }
	assert.Contains(t, inside("cat /opt/agent"), "installed")
	assert.Regexp(t, `^\s*0\s+1\d{9}\s+65536\s*$`, inside("cat /proc/self/uid_map"))
	assert.Contains(t, inside("cat $NODE_EXTRA_CA_CERTS"), "BEGIN CERTIFICATE", "any user can read the cloud's CA")
	const get = "wget -qO- $ECS_CONTAINER_METADATA_URI_V4"
	assert.Contains(t, inside(get+"/taskWithTags"), `"TaskTags":{"added":"later","team":"web"}`)
	assert.Regexp(t, `"networks":{"eth0":{[^}]*}},.*"precpu_stats".*"rx_bytes_per_sec"`, inside(get+"/stats"))

	sick := u.await("tasks[0].healthStatus", "UNHEALTHY", "ecs DescribeTasks", `"tasks":[%q]`, arn)
	assert.Contains(t, sick.get("tasks[0].containers[0].reason"), `the image has no program "curl"`)
	u.do("ecs StopTask", `"task":%q`, arn)
	u.await("tasks[0].lastStatus", "STOPPED", "ecs DescribeTasks", `"tasks":[%q]`, arn)
}
