package clients

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/ecr"
	"github.com/aws/aws-sdk-go/service/ecs"
	"github.com/aws/aws-sdk-go/service/elbv2"
	"github.com/aws/aws-sdk-go/service/rds"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/aws/aws-sdk-go/service/secretsmanager"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/domains/rds/catalog"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/noteslab"
	"github.com/mulgadc/spinifex/internal/rdslab"
	"github.com/mulgadc/spinifex/internal/testkit"
)

func TestCDK_Fargate(t *testing.T) {
	testkit.RequireFull(t)
	w := startWorkstation(t, "examples/cdk", machinelab.Options{
		Appliances: [][]string{elbv2api.Packages(), rdslab.Release(catalog.Postgres).Packages()},
		Env:        []string{"SPINIFEX_MACHINES_MEMORY_OVERCOMMIT=10"}, // the machines use little of their sizes
	})
	const app = "fargate"
	w.pushNotesImage("v1", "v2")
	w.cdk(app, "bootstrap")
	before := w.inventory()
	w.cdk(app, "deploy --require-approval never")

	stack := w.Stack("Notes")
	addresses := w.cloud.Node.Dig(stack.Output("Host"))
	require.NotEmpty(t, addresses)
	request := "curl -sS --fail-with-body --max-time 60 http://" + addresses[0] + "/"
	var note struct{ Key string }
	require.NoError(t, json.Unmarshal([]byte(w.run(request+" -d 'buy milk'")), &note))
	require.NotEmpty(t, note.Key)
	assert.Contains(t, w.run(request), note.Key, "the list comes from the database")
	stack.NoDrift()

	const changes = " --context tag=v2 --context storage=30 --context maxTasks=2"
	diff := w.cdk(app, "diff"+changes)
	assert.Regexp(t, `\[~\] AWS::ECS::TaskDefinition .* replace`, diff)
	assert.Contains(t, diff, "[+] AWS::ApplicationAutoScaling::ScalingPolicy")
	assert.Contains(t, diff, "[~] AWS::RDS::DBInstance")
	assert.NotRegexp(t, `AWS::RDS::DBInstance .*replace`, diff)
	w.cdk(app, "deploy --require-approval never"+changes)
	assert.Contains(t, w.run(request), note.Key, "the database has kept its rows")
	databases := elblab.Try(rds.New(w.Session).DescribeDBInstances(nil)).Must(t)
	assert.EqualValues(t, 30, *databases.DBInstances[0].AllocatedStorage)
	stack.NoDrift()

	w.cdk(app, "destroy --force")
	stack.Await("DELETE_COMPLETE")
	assert.Empty(t, stack.Failures())
	assert.Equal(t, before, w.inventory())
	machinelab.NoGarbage(t, w.cloud.Node)
}

func (w *workstation) pushNotesImage(tags ...string) {
	registry := ecr.New(w.Session)
	created := elblab.Try(registry.CreateRepository(&ecr.CreateRepositoryInput{RepositoryName: new("notes")})).Must(w.T)
	token := elblab.Try(registry.GetAuthorizationToken(nil)).Must(w.T).AuthorizationData[0].AuthorizationToken
	archive := noteslab.BuildImage(w.T.(*testing.T), w.root)
	const push = `skopeo copy --dest-tls-verify=false --dest-creds "$(base64 -d <<<%s)" ` +
		`docker-archive:%s docker://%s:%s`
	for _, tag := range tags {
		out, err := w.try(fmt.Sprintf(push, *token, archive, *created.Repository.RepositoryUri, tag))
		require.NoError(w.T, err, out)
	}
}

// inventory counts the resources of each kind that the app creates. A VPC outlives everything in it.
func (w *workstation) inventory() map[string]int {
	t, s := w.T, w.Session
	return map[string]int{
		"VPCs":          len(elblab.Try(ec2.New(s).DescribeVpcs(nil)).Must(t).Vpcs),
		"addresses":     len(elblab.Try(ec2.New(s).DescribeAddresses(nil)).Must(t).Addresses),
		"gateways":      len(elblab.Try(ec2.New(s).DescribeInternetGateways(nil)).Must(t).InternetGateways),
		"clusters":      len(elblab.Try(ecs.New(s).ListClusters(nil)).Must(t).ClusterArns),
		"definitions":   len(elblab.Try(ecs.New(s).ListTaskDefinitions(nil)).Must(t).TaskDefinitionArns),
		"balancers":     len(elblab.Try(elbv2.New(s).DescribeLoadBalancers(nil)).Must(t).LoadBalancers),
		"target groups": len(elblab.Try(elbv2.New(s).DescribeTargetGroups(nil)).Must(t).TargetGroups),
		"databases":     len(elblab.Try(rds.New(s).DescribeDBInstances(nil)).Must(t).DBInstances),
		"snapshots":     len(elblab.Try(rds.New(s).DescribeDBSnapshots(nil)).Must(t).DBSnapshots),
		"subnet groups": len(elblab.Try(rds.New(s).DescribeDBSubnetGroups(nil)).Must(t).DBSubnetGroups),
		"secrets":       len(elblab.Try(secretsmanager.New(s).ListSecrets(nil)).Must(t).SecretList),
		"buckets":       len(elblab.Try(s3.New(s).ListBuckets(nil)).Must(t).Buckets),
		"roles":         len(elblab.Try(w.cloud.IAM.ListRoles(nil)).Must(t).Roles),
		"functions":     len(elblab.Try(w.cloud.Lambda.ListFunctions(nil)).Must(t).Functions),
	}
}
