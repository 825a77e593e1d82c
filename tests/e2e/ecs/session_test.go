package ecs

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/testkit"
)

// firstSession is a new user's, with the AWS CLI, skopeo and curl. The CLI's waiters poll every 6 or 15 seconds, so
// without -full the test polls first and lets them confirm.
func firstSession(u *user) {
	t := u.t
	uri := u.shell(`aws ecr create-repository --repository-name web --query repository.repositoryUri`)
	u.shell(`skopeo copy --dest-tls-verify=false --dest-creds "AWS:$(aws ecr get-login-password)" docker-archive:%s docker://%s:1
		aws logs create-log-group --log-group-name web
		aws ecs create-cluster`, u.archive, uri)
	register := func(tag, text string) {
		u.shell(`aws ecs register-task-definition --task-role-arn execution --cli-input-json '{%s}'`, webDefinition(uri+":"+tag, text))
	}
	register("1", "one")
	network := fmt.Sprintf(`--network-configuration 'awsvpcConfiguration={subnets=[%s],assignPublicIp=ENABLED}'`, *u.subnets[0])
	curlAll := func() []string {
		return strings.Fields(u.shell(`for ip in $(aws ec2 describe-network-interfaces --query 'NetworkInterfaces[].Association.PublicIp')
			do curl -fsS --noproxy '*' -m 2 --retry 20 --retry-delay 1 --retry-all-errors http://$ip/; done`))
	}

	task := u.shell(`aws ecs run-task --task-definition web --enable-execute-command %s --query 'tasks[0].taskArn'`, network)
	waitTask := func(status string) {
		if !testkit.Full() {
			u.await("tasks[0].lastStatus", strings.ToUpper(status), "ecs DescribeTasks", `"tasks":[%q]`, task)
		}
		u.shell(`aws ecs wait tasks-%s --tasks %s`, status, task)
	}
	waitTask("running")
	assert.Equal(t, []string{"one"}, curlAll())
	u.await("length(events)", "1", "logs FilterLogEvents", `"logGroupName":"web"`)
	assert.Contains(t, u.shell(`%s --endpoint-url "$AWS_ENDPOINT_URL" logs tail web`, cloud.Tool(t, "aws2")),
		"ecs/web/"+path.Base(task)+" serving one")
	// The plugin must trust the cloud's CA, and its input must stay open until the shell has ended.
	assert.Contains(t, u.shell(`cd %s; mkfifo keys; exec 3<>keys; echo 'echo page $(cat index.html); exit' >&3
		PATH=%s:$PATH SSL_CERT_FILE=$AWS_CA_BUNDLE %s --endpoint-url "$AWS_ENDPOINT_URL" \
			ecs execute-command --task %s --interactive --command sh <&3`,
		t.TempDir(), filepath.Dir(cloud.Tool(t, "session-manager-plugin")), cloud.Tool(t, "aws2"), task), "page one")
	u.shell(`aws ecs stop-task --task %s --reason done`, task)
	waitTask("stopped")
	assert.Equal(t, "UserInitiated\tdone\tDELETED",
		u.shell(`aws ecs describe-tasks --tasks %s --query 'tasks[0].[stopCode,stoppedReason,attachments[0].status]'`, task))

	stable := func(text string) {
		if !testkit.Full() {
			u.await("services[0].deployments[].runningCount", "[5]", "ecs DescribeServices", `"services":["web"]`)
		}
		u.shell(`aws ecs wait services-stable --services web`)
		assert.Equal(t, slices.Repeat([]string{text}, 5), curlAll())
	}
	u.shell(`aws ecs create-service --service-name web --task-definition web --desired-count 5 %s \
		--deployment-configuration 'deploymentCircuitBreaker={enable=true,rollback=true}'`, network)
	stable("one")
	register("1", "two")
	u.shell(`aws ecs update-service --service web --task-definition web`)
	stable("two")
	tasks := u.do("ecs ListTasks", ``)
	register("no-such-tag", "three")
	u.shell(`aws ecs update-service --service web --task-definition web`)
	stable("two")
	assert.Equal(t, tasks, u.do("ecs ListTasks", ``), "the broken revision cost no task")
	assert.Regexp(t, `(?s)/web:2.*rolling back to deployment.*deployment failed: tasks failed to start.*CannotPullContainerError`,
		u.shell(`aws ecs describe-services --services web --query 'services[0].[taskDefinition,events[].message]'`))

	u.shell(`aws ecs delete-service --service web --force`)
	u.await("services[0].status", "INACTIVE", "ecs DescribeServices", `"services":["web"]`)
	u.shell(`aws ecs wait services-inactive --services web; aws ecs delete-cluster --cluster default`)
	assert.Empty(t, u.shell(`aws ec2 describe-network-interfaces`))
}

// movedTag scales a service out after its tag has left the image: the deployment keeps to the digest.
func movedTag(u *user) {
	u.do("ecs CreateCluster", ``)
	u.do("ecs RegisterTaskDefinition", `"family":"web","networkMode":"none","containerDefinitions":[{"name":"a","image":%q,"memory":32}]`, u.push())
	u.do("ecs CreateService", `"serviceName":"web","taskDefinition":"web","desiredCount":1`)
	u.awaitRollout()
	const tag = `"repositoryName":"web","imageIds":[{"imageTag":"1"}]`
	u.do("ecr PutImage", `"repositoryName":"web","imageTag":"old","imageManifest":%q`, u.do("ecr BatchGetImage", tag).get("images[0].imageManifest"))
	require.Equal(u.t, "[1]", u.do("ecr BatchDeleteImage", tag).get("imageIds[].imageTag"))
	u.do("ecs UpdateService", `"service":"web","desiredCount":2`)
	u.await("services[0].runningCount", "2", "ecs DescribeServices", `"services":["web"]`)
}
