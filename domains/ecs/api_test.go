package ecs

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestRefusalsSayWhyAndWriteNothing(t *testing.T) {
	onRig(t, 1, func(t *testing.T, r *rig) {
		r.serve(0)
		size := r.daemons[0].records.Snapshot(tenant).Size()
		const container = `RegisterTaskDefinition "family":"f","containerDefinitions":[{"name":"a","image":"i"`
		const run, create = `RunTask "taskDefinition":"good"`, `CreateService "taskDefinition":"good","desiredCount":1,NETWORK`
		for _, c := range [][2]string{
			{`CreateCluster "clusterName":"a.b"`, "Cluster name must match"},
			{`CreateCluster "clusterName":"a","capacityProviders":["mine"]`, "'mine' was not found"},
			{`DeleteCluster "cluster":"default"`, "ClusterContainsServicesException"},
			{`ListTasks "cluster":"arn:aws:ecs:us-east-1:000000000002:cluster/default"`, "ClusterNotFoundException"},
			{`ListTasks "maxResults":101`, "between 1 and 100"},
			{`ListContainerInstances "filter":"attribute:a ="`, "expected an operator"},
			{`DescribeTasks "tasks":[]`, "Tasks cannot be empty."},
			{`DescribeTaskDefinition "taskDefinition":"good.1"`, "Unable to describe task definition."},
			{`DeregisterTaskDefinition "taskDefinition":"good"`, "Revision is missing"},
			{container + `}]`, "At least one of 'memory' or 'memoryReservation'"},
			{container + `,"essential":false}]`, "any essential container"},
			{container + `},{"name":"a","image":"i"}]`, "must be unique"},
			{container + `}],"memory":"NaN"`, "Invalid 'memory' setting"},
			{container + `}],"taskRoleArn":"arn:aws:iam::000000000002:role/r"`, "Role is not valid"},
			{container + `}],"cpu":"256","memory":"3 GB","networkMode":"awsvpc","requiresCompatibilities":["FARGATE"]`, "256 CPU, 3072 memory"},
			{container + `,"memory":8,"portMappings":[{}]}],"networkMode":"host"`, "between 1 and 65535"},
			{container + `,"memory":8,"mountPoints":[{}]}]`, "Unknown volume"},
			{container + `,"memory":8,"dependsOn":[{"containerName":"a","condition":"START"}]}]`, "cycle"},
			{container + `,"secrets":[{"name":"A","valueFrom":"p"}]}]`, "executionRoleArn"},
			{container + `,"logConfiguration":{"logDriver":"splunk"}}]`, "awslogs and json-file"},
			{container + `},{"name":"b","image":"i","volumesFrom":[{"sourceContainer":"a"}]}],"memory":"64"`, "set mountPoints on container 'a'"},
			{run, "Network Configuration must be provided"},
			{run + `,"count":11`, "between 1 and 10"},
			{run + `,"networkConfiguration":{"awsvpcConfiguration":{"subnets":["s"]}}`, "InvalidSubnetID.NotFound"},
			{run + `,"overrides":{"containerOverrides":[{}]}`, "is not a container in the TaskDefinition"},
			{run + `,"placementStrategy":[{}]`, "A placement strategy must be"},
			{run + `,"enableExecuteCommand":true`, "taskRoleArn"},
			{create + `,"serviceName":"web"`, "not idempotent"},
			{create + `,"serviceName":"s","deploymentController":{"type":"CODE_DEPLOY"}`, "CODE_DEPLOY (use ECS or EXTERNAL)"},
			{create + `,"serviceName":"s","loadBalancers":[{"containerName":"app","containerPort":81}]`, "container port 81"},
			{create + `,"serviceName":"s","loadBalancers":[{"containerName":"app","containerPort":80}]`, "does not exist"},
			{`UpdateService "service":"web","desiredCount":5001`, "between 0 and 5000"},
			{`UpdateService "service":"web","deploymentConfiguration":{"maximumPercent":100}`, "will block deployments"},
			{`UpdateService "service":"other"`, "ServiceNotFoundException"},
			{`TagResource "resourceArn":"cluster/default"`, "could not be found"},
		} {
			name, members, _ := strings.Cut(c[0], " ")
			_, err := r.try(name, members)
			assert.ErrorContains(t, err, c[1], c[0])
		}
		r.pass(time.Second)
		assert.Equal(t, size, r.daemons[0].records.Snapshot(tenant).Size())
	})
}

func TestClientTokensAndCapacityProviders(t *testing.T) {
	onRig(t, 1, func(t *testing.T, r *rig) {
		r.do("PutClusterCapacityProviders", `"capacityProviders":["FARGATE","FARGATE_SPOT"],"defaultCapacityProviderStrategy":[
			{"capacityProvider":"FARGATE","base":1,"weight":1},{"capacityProvider":"FARGATE_SPOT","weight":2}]`)
		const run = `"taskDefinition":"good","clientToken":"t","enableECSManagedTags":true,NETWORK`
		first := r.do("RunTask", run+`,"count":4`)
		assert.Equal(t, "[FARGATE FARGATE FARGATE_SPOT FARGATE_SPOT]", first.get("sort(tasks[].capacityProviderName)"))
		assert.Equal(t, "[us-east-1a us-east-1a us-east-1b us-east-1b]", first.get("sort(tasks[].availabilityZone)"))
		assert.Equal(t, "[aws:ecs:clusterName]", first.get("tasks[0].tags[].key"))
		assert.Equal(t, first.get("tasks[].taskArn"), r.do("RunTask", run+`,"count":4`).get("tasks[].taskArn"))
		_, err := r.try("RunTask", run)
		assert.ErrorContains(t, err, "ConflictException")

		r.serve(1, `"clientToken":"t"`)
		r.serve(1, `"clientToken":"t"`)
		r.update(`"taskDefinition":"good","loadBalancers":[],NETWORK`)
		assert.Equal(t, "1", r.service("length(deployments)"), "an update that changes nothing deploys nothing")
		assert.Equal(t, "[5] 5", r.held(""))
	})
}

func TestRevisionsAreListedInNumericOrder(t *testing.T) {
	onRig(t, 0, func(t *testing.T, r *rig) {
		for range 11 {
			r.do("RegisterTaskDefinition", `"family":"f","memory":"0.5GB","containerDefinitions":[{"name":"a","image":"i"}]`)
		}
		r.do("DeregisterTaskDefinition", `"taskDefinition":"f:11"`)
		assert.Equal(t, "[10 512]", r.do("DescribeTaskDefinition", `"taskDefinition":"f"`).get("taskDefinition.[revision, memory]"))
		const list = `"familyPrefix":"f","sort":"DESC","maxResults":1,"nextToken":%q`
		first := r.do("ListTaskDefinitions", list, "")
		assert.Contains(t, first.get("taskDefinitionArns"), "/f:10]")
		assert.Contains(t, r.do("ListTaskDefinitions", list, first.get("nextToken")).get("taskDefinitionArns"), "/f:9]")
	})
}
