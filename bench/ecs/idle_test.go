//go:build linux

package ecs

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/ecs"
	"github.com/aws/aws-sdk-go/service/elbv2"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/aws/aws-sdk-go/service/rds"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/domains/rds/catalog"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/elblab"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/process"
	"github.com/mulgadc/spinifex/internal/rdslab"
	"github.com/mulgadc/spinifex/providers/container/containertest"
)

var (
	idleApps   = flag.Int("idle-apps", 10, "databases, load balancers and services of BenchmarkIdle")
	idleSettle = flag.Duration("idle-settle", time.Minute, "how long BenchmarkIdle waits before it measures")
	idleTime   = flag.Duration("idle-time", time.Minute, "how long BenchmarkIdle measures")
)

const (
	tasksPerApp = 10
	// webScript logs one line and then serves the health checks of its load balancer.
	webScript = "echo started; cd tmp; echo ok >index.html; exec busybox httpd -f"
)

// BenchmarkIdle measures the daemon of a one-node cloud whose applications get no requests.
func BenchmarkIdle(b *testing.B) {
	c := startIdleCloud(b)
	<-time.After(*idleSettle)
	usage := measureIdle(c.node, *idleTime)
	ready, state := c.ready()
	require.True(b, ready, state)

	percent := 100 * report.Ratio(usage.CPU, *idleTime)
	result := report.Report{
		Name: "idle",
		Setup: []string{fmt.Sprintf(
			"One node with %d ECS services of %d tasks that use awsvpc and awslogs, each behind an Application Load "+
				"Balancer in two zones, and %[1]d PostgreSQL instances with backups. The daemon's process alone, "+
				"measured for %[3]s, beginning %[4]s after everything is healthy.",
			*idleApps, tasksPerApp, *idleTime, *idleSettle)},
		Columns: []string{"CPU, % of a core", "mean resident memory, MiB"},
		Rows:    [][]string{{fmt.Sprintf("%.2f", percent), fmt.Sprint(usage.Memory >> 20)}},
	}
	result.Cost("CPU, % of a core", percent)
	result.Cost("mean resident memory, MiB", float64(usage.Memory>>20))
	require.NoError(b, result.Publish(*out))
}

// measureIdle returns a daemon's CPU time during a period, and its mean memory.
func measureIdle(node *cloud.Node, period time.Duration) (usage process.Usage) {
	const samples = 60
	before := node.Usage().CPU
	tick := time.Tick(period / samples)
	for range samples {
		<-tick
		usage.Memory += node.Usage().Memory / samples
	}
	usage.CPU = node.Usage().CPU - before
	return usage
}

// idleCloud is a one-node cloud with its applications.
type idleCloud struct {
	b    *testing.B
	node *cloud.Node
	ecs  *ecs.ECS
	elb  *elbv2.ELBV2
	rds  *rds.RDS

	vpc          *string
	subnets      []*string
	targetGroups []*string
}

// startIdleCloud returns once all applications are healthy.
func startIdleCloud(b *testing.B) *idleCloud {
	lab := machinelab.Start(b, machinelab.Options{
		Binary: binary, Env: []string{"SPINIFEX_MACHINES_MEMORY_OVERCOMMIT=10"},
	})
	postgres := rdslab.Release(catalog.Postgres)
	lab.ProvideImages(elbv2api.Packages(), postgres.EnginePackages(), postgres.Packages())
	image := containertest.BusyboxAt(b, machinelab.Router)
	node := lab.Nodes[0]
	session := node.Session().Copy(aws.NewConfig().WithMaxRetries(5))
	c := &idleCloud{b: b, node: node, ecs: ecs.New(session), elb: elbv2.New(session), rds: rds.New(session)}
	c.findNetwork(ec2.New(session))
	c.defineTask(iam.New(session), image)
	for app := range *idleApps {
		c.deploy(fmt.Sprint("app", app))
	}
	machinelab.Await(b, c.ready)
	return c
}

// findNetwork waits for two subnets of the default VPC.
func (c *idleCloud) findNetwork(client *ec2.EC2) {
	machinelab.Await(c.b, func() (bool, string) {
		found := elblab.Try(client.DescribeSubnets(nil)).Must(c.b).Subnets
		if len(found) < 2 {
			return false, fmt.Sprint(found)
		}
		c.vpc = found[0].VpcId
		c.subnets = []*string{found[0].SubnetId, found[1].SubnetId}
		return true, ""
	})
}

func (c *idleCloud) defineTask(client *iam.IAM, image string) {
	const trust = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"sts:AssumeRole",` +
		`"Principal":{"Service":"ecs-tasks.amazonaws.com"}}}`
	const rights = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"logs:*","Resource":"*"}}`
	role := elblab.Try(client.CreateRole(&iam.CreateRoleInput{
		RoleName: new("execution"), AssumeRolePolicyDocument: new(trust),
	})).Must(c.b).Role
	elblab.Try(client.PutRolePolicy(&iam.PutRolePolicyInput{
		RoleName: role.RoleName, PolicyName: new("logs"), PolicyDocument: new(rights),
	})).Must(c.b)
	elblab.Try(c.ecs.CreateCluster(nil)).Must(c.b)
	logs := &ecs.LogConfiguration{LogDriver: new("awslogs"), Options: aws.StringMap(map[string]string{
		"awslogs-group": "web", "awslogs-create-group": "true", "awslogs-stream-prefix": "ecs",
	})}
	elblab.Try(c.ecs.RegisterTaskDefinition(&ecs.RegisterTaskDefinitionInput{
		Family: new("web"), NetworkMode: new("awsvpc"), ExecutionRoleArn: role.Arn,
		ContainerDefinitions: []*ecs.ContainerDefinition{{
			Name: new("web"), Image: &image, Memory: new(int64(32)), LogConfiguration: logs,
			Command:      aws.StringSlice([]string{"sh", "-c", webScript}),
			PortMappings: []*ecs.PortMapping{{ContainerPort: new(int64(80))}},
		}},
	})).Must(c.b)
}

// deploy creates a database, and a service behind a load balancer.
func (c *idleCloud) deploy(name string) {
	elblab.Try(c.rds.CreateDBInstance(&rds.CreateDBInstanceInput{
		DBInstanceIdentifier: &name, Engine: new("postgres"), DBInstanceClass: new("db.t3.micro"),
		EngineVersion: new(rdslab.Release(catalog.Postgres).Major()), AllocatedStorage: new(int64(20)),
		MasterUsername: new(rdslab.Master), MasterUserPassword: new(rdslab.Password),
	})).Must(c.b)
	balancer := elblab.Try(c.elb.CreateLoadBalancer(&elbv2.CreateLoadBalancerInput{
		Name: &name, Subnets: c.subnets,
	})).Must(c.b).LoadBalancers[0]
	group := elblab.Try(c.elb.CreateTargetGroup(&elbv2.CreateTargetGroupInput{
		Name: &name, VpcId: c.vpc, Protocol: new("HTTP"), Port: new(int64(80)), TargetType: new("ip"),
	})).Must(c.b).TargetGroups[0].TargetGroupArn
	c.targetGroups = append(c.targetGroups, group)
	elblab.Try(c.elb.CreateListener(&elbv2.CreateListenerInput{
		LoadBalancerArn: balancer.LoadBalancerArn, Protocol: new("HTTP"), Port: new(int64(80)),
		DefaultActions: elblab.Forward(group),
	})).Must(c.b)
	elblab.Try(c.ecs.CreateService(&ecs.CreateServiceInput{
		ServiceName: &name, TaskDefinition: new("web"), DesiredCount: new(int64(tasksPerApp)),
		NetworkConfiguration: &ecs.NetworkConfiguration{
			AwsvpcConfiguration: &ecs.AwsVpcConfiguration{Subnets: c.subnets},
		},
		LoadBalancers: []*ecs.LoadBalancer{
			{TargetGroupArn: group, ContainerName: new("web"), ContainerPort: new(int64(80))},
		},
	})).Must(c.b)
}

// ready reports whether every database is available and every task is a healthy target.
func (c *idleCloud) ready() (bool, string) {
	for _, db := range elblab.Try(c.rds.DescribeDBInstances(nil)).Must(c.b).DBInstances {
		if *db.DBInstanceStatus != "available" {
			return false, fmt.Sprintf("database %s is %s", *db.DBInstanceIdentifier, *db.DBInstanceStatus)
		}
	}
	for _, group := range c.targetGroups {
		in := &elbv2.DescribeTargetHealthInput{TargetGroupArn: group}
		targets := elblab.Try(c.elb.DescribeTargetHealth(in)).Must(c.b).TargetHealthDescriptions
		healthy := 0
		for _, target := range targets {
			if *target.TargetHealth.State == "healthy" {
				healthy++
			}
		}
		if healthy != tasksPerApp {
			return false, fmt.Sprint(targets)
		}
	}
	return true, ""
}
