package ecs

import (
	"crypto/rand"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/ecs"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/providers/container/containertest"
)

// rig is a cloud to break, with an oracle, a default cluster and at most one service, "web".
type rig struct {
	*machinelab.Lab
	oracle  *oracle
	image   string
	role    *string
	network *ecs.NetworkConfiguration

	node *cloud.Node // that the clients use
	ecs  *ecs.ECS
	ec2  *ec2.EC2
	logs *cloudwatchlogs.CloudWatchLogs
}

func startRig(t *testing.T, o machinelab.Options) *rig {
	o.Binary = binary
	r := &rig{Lab: machinelab.Start(t, o), oracle: startOracle(t), image: containertest.BusyboxAt(t, machinelab.Router)}
	r.use(r.Nodes[0])
	machinelab.Await(t, func() (bool, string) {
		out, err := r.ec2.DescribeSubnets(nil)
		var subnets []*string
		for _, s := range out.Subnets {
			subnets = append(subnets, s.SubnetId)
		}
		if len(subnets) > 0 {
			r.network = &ecs.NetworkConfiguration{AwsvpcConfiguration: &ecs.AwsVpcConfiguration{
				Subnets: subnets, AssignPublicIp: new("ENABLED"),
			}}
		}
		return r.network != nil, fmt.Sprint("no default subnet: ", err)
	})
	_, err := r.ecs.CreateCluster(nil)
	require.NoError(t, err)
	r.role = r.executionRole(t)
	return r
}

func (r *rig) executionRole(t *testing.T) *string {
	client := iam.New(r.node.Session())
	out, err := client.CreateRole(&iam.CreateRoleInput{RoleName: new("run"), AssumeRolePolicyDocument: new(
		`{"Statement":{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"Service":"ecs-tasks.amazonaws.com"}}}`)})
	require.NoError(t, err)
	_, err = client.PutRolePolicy(&iam.PutRolePolicyInput{
		RoleName: new("run"), PolicyName: new("logs"),
		PolicyDocument: new(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"logs:*","Resource":"*"}}`),
	})
	require.NoError(t, err)
	return out.Role.Arn
}

func (r *rig) use(n *cloud.Node) {
	session := n.Session().Copy(aws.NewConfig().WithMaxRetries(10))
	r.node, r.ecs, r.ec2, r.logs = n, ecs.New(session), ec2.New(session), cloudwatchlogs.New(session)
}

func (r *rig) define(t *testing.T, image, script string, stopTimeout int64) *string {
	t.Helper()
	out, err := r.ecs.RegisterTaskDefinition(&ecs.RegisterTaskDefinitionInput{
		Family: new("faults"), NetworkMode: new("awsvpc"), Cpu: new("256"), Memory: new("512"),
		ExecutionRoleArn: r.role, TaskRoleArn: r.role, RequiresCompatibilities: []*string{new("FARGATE")},
		ContainerDefinitions: []*ecs.ContainerDefinition{{
			Name: new("c"), Image: &image, Command: aws.StringSlice([]string{"sh", "-c", script}), StopTimeout: &stopTimeout,
			LogConfiguration: &ecs.LogConfiguration{LogDriver: new("awslogs"), Options: aws.StringMap(map[string]string{
				"awslogs-group": "faults", "awslogs-create-group": "true", "awslogs-stream-prefix": "p",
				"awslogs-region": *r.ecs.Config.Region,
			})},
		}},
	})
	require.NoError(t, err)
	return out.TaskDefinition.TaskDefinitionArn
}

// caller is a new revision of the task that calls the oracle.
func (r *rig) caller(t *testing.T) *string { return r.define(t, r.image, r.oracle.script(), 60) }

func (r *rig) run(t *testing.T, definition *string) string {
	t.Helper()
	out, err := r.ecs.RunTask(&ecs.RunTaskInput{
		TaskDefinition: definition, LaunchType: new("FARGATE"), NetworkConfiguration: r.network,
	})
	require.NoError(t, err)
	require.Empty(t, out.Failures)
	return path.Base(*out.Tasks[0].TaskArn)
}

func (r *rig) task(t *testing.T, id, status string) (task *ecs.Task) {
	t.Helper()
	machinelab.Await(t, func() (bool, string) {
		out, err := r.ecs.DescribeTasks(&ecs.DescribeTasksInput{Tasks: []*string{&id}})
		if len(out.Tasks) == 0 {
			return false, fmt.Sprint(out, err)
		}
		task = out.Tasks[0]
		require.False(t, *task.LastStatus == "STOPPED" && status != "STOPPED", "%v", task)
		return *task.LastStatus == status, task.String()
	})
	return task
}

func (r *rig) stop(t *testing.T, id string) *ecs.Task {
	t.Helper()
	_, err := r.ecs.StopTask(&ecs.StopTaskInput{Task: &id})
	require.NoError(t, err)
	return r.task(t, id, "STOPPED")
}

func (r *rig) serve(t *testing.T, count int64) []string {
	t.Helper()
	_, err := r.ecs.CreateService(&ecs.CreateServiceInput{
		ServiceName: new("web"), TaskDefinition: r.caller(t), DesiredCount: &count, LaunchType: new("FARGATE"),
		NetworkConfiguration: r.network, ClientToken: new(rand.Text()),
	})
	require.NoError(t, err)
	_, ids := r.stable(t)
	return ids
}

// stable waits until the service runs its desired count, by its own account and by the oracle's, without some tasks.
func (r *rig) stable(t *testing.T, without ...string) (s *ecs.Service, ids []string) {
	t.Helper()
	machinelab.Await(t, func() (bool, string) {
		list, listErr := r.ecs.ListTasks(&ecs.ListTasksInput{ServiceName: new("web")})
		out, err := r.ecs.DescribeServices(&ecs.DescribeServicesInput{Services: []*string{new("web")}})
		if err != nil || listErr != nil {
			return false, fmt.Sprint(listErr, err)
		}
		s, ids = out.Services[0], nil
		for _, arn := range list.TaskArns {
			if id := path.Base(*arn); !slices.Contains(without, id) {
				ids = append(ids, id)
			}
		}
		done := len(s.Deployments) == 1 && *s.Deployments[0].RolloutState == "COMPLETED" && *s.PendingCount == 0
		return done && *s.RunningCount == *s.DesiredCount && len(ids) == int(*s.DesiredCount), s.String()
	})
	r.oracle.hears(t, ids...)
	slices.Sort(ids)
	return s, ids
}

func (r *rig) output(t *testing.T, id string) (lines []string) {
	t.Helper()
	in := &cloudwatchlogs.GetLogEventsInput{LogGroupName: new("faults"), LogStreamName: new("p/c/" + id)}
	require.NoError(t, r.logs.GetLogEventsPages(in.SetStartFromHead(true), func(page *cloudwatchlogs.GetLogEventsOutput, _ bool) bool {
		for _, e := range page.Events {
			lines = append(lines, *e.Message)
		}
		return true
	}))
	return lines
}

// finish deletes the service, and checks that nothing is left and that its tasks' logs have every line once.
func (r *rig) finish(t *testing.T, ids []string) {
	t.Helper()
	_, err := r.ecs.DeleteService(&ecs.DeleteServiceInput{Service: new("web"), Force: new(true)})
	require.NoError(t, err)
	r.noLeaks(t)
	for _, id := range ids {
		lines := r.output(t, id)
		require.Greater(t, len(lines), r.oracle.of(id).calls, id)
		require.Equal(t, "end", lines[len(lines)-1], id)
		for i, line := range lines[:len(lines)-1] {
			require.Equal(t, fmt.Sprint(i+1), line, id)
		}
	}
}

// noLeaks waits until no interface, with its addresses, and no reservation, container or garbage is left.
func (r *rig) noLeaks(t *testing.T) {
	t.Helper()
	machinelab.Await(t, func() (bool, string) {
		out, err := r.ec2.DescribeNetworkInterfaces(nil)
		return err == nil && len(out.NetworkInterfaces) == 0, fmt.Sprint(out, err)
	})
	machinelab.Await(t, func() (bool, string) {
		var left []string
		for name, m := range machinelab.Machines(t, r.node) {
			if m.State != machinesapi.Terminated {
				left = append(left, name)
			}
		}
		for _, n := range r.Nodes {
			for _, dir := range []string{"tasks", "containers", "runc"} {
				files, _ := filepath.Glob(filepath.Join(n.Dir, "machines", "task", dir, "*"))
				left = append(left, files...)
			}
		}
		return len(left) == 0, fmt.Sprint(left)
	})
	machinelab.NoGarbage(t, r.node)
}
