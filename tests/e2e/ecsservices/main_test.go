package ecsservices

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"path"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/credentials"
	"github.com/aws/aws-sdk-go/aws/session"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/ecs"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/testkit"
	"github.com/mulgadc/spinifex/providers/container/containertest"
)

var binary string

func TestMain(m *testing.M) { cloud.Main(m, &binary) }

// site is a cloud with the task definition "app", which is busy while /tmp has the file "busy".
type site struct {
	node   *cloud.Node
	ecs    *ecs.ECS
	subnet *ec2.Subnet
}

func TestServices(t *testing.T) {
	o := machinelab.Options{Binary: binary, Apart: true, Env: []string{"SPINIFEX_AUTOSCALING_PERIOD=500ms"}}
	if testkit.Full() {
		o.Nodes = 3
	}
	lab := machinelab.Start(t, o)
	if !testkit.Full() {
		lab.StartRole("dns")
	}
	s := &site{node: lab.Nodes[0], ecs: ecs.New(lab.Nodes[0].CheckedSession(t, "ecs"))}
	machinelab.Await(t, func() (bool, string) {
		out, err := ec2.New(s.node.Session()).DescribeSubnets(nil)
		if len(out.Subnets) > 0 {
			s.subnet = out.Subnets[0]
		}
		return s.subnet != nil, fmt.Sprint("no default subnet: ", err)
	})
	role := must(iam.New(s.node.Session()).CreateRole(&iam.CreateRoleInput{
		RoleName: new("app"), AssumeRolePolicyDocument: new(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow",
			"Principal":{"Service":"ecs-tasks.amazonaws.com"},"Action":"sts:AssumeRole"}]}`),
	}))(t).Role
	must(s.ecs.CreateCluster(nil))(t)
	must(s.ecs.RegisterTaskDefinition(&ecs.RegisterTaskDefinitionInput{
		Family: new("app"), NetworkMode: new("awsvpc"), Cpu: new("256"), Memory: new("512"), TaskRoleArn: role.Arn,
		ContainerDefinitions: []*ecs.ContainerDefinition{{
			Name: new("main"), Image: new(serveImage(t)), User: new("1000"),
			Command: list("sh", "-c", "cd /tmp; trap exit TERM; while :; do [ -e busy ] || sleep 1; done"),
		}},
	}))(t)
	for name, test := range map[string]func(*testing.T){
		"exec": s.testExec, "scaling": s.testScaling, "discovery": s.testDiscovery,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

func list(values ...string) []*string { return aws.StringSlice(values) }

func must[T any](out T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		require.NoError(t, err)
		return out
	}
}

func failure[T any](_ T, err error) error { return err }

// serveImage makes a registry reachable for the hosts.
func serveImage(t *testing.T) string {
	registry, name, _ := strings.Cut(containertest.Busybox(t), "/")
	listener := must(net.Listen("tcp", machinelab.Router+":0"))(t)
	server := &http.Server{Handler: httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: registry})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return listener.Addr().String() + "/" + name
}

func (s *site) service(name string, count int64) *ecs.CreateServiceInput {
	return &ecs.CreateServiceInput{
		ServiceName: &name, TaskDefinition: new("app"), DesiredCount: &count, LaunchType: new("FARGATE"),
		EnableExecuteCommand: new(true),
		NetworkConfiguration: &ecs.NetworkConfiguration{
			AwsvpcConfiguration: &ecs.AwsVpcConfiguration{Subnets: []*string{s.subnet.SubnetId}},
		},
	}
}

// running waits until a service has so many running tasks.
func (s *site) running(t *testing.T, name string, count int) (tasks []*ecs.Task) {
	t.Helper()
	machinelab.Await(t, func() (bool, string) {
		arns := must(s.ecs.ListTasks(&ecs.ListTasksInput{ServiceName: &name}))(t).TaskArns
		if len(arns) != count {
			return false, fmt.Sprint(s.ecs.DescribeServices(&ecs.DescribeServicesInput{Services: list(name)}))
		}
		tasks = must(s.ecs.DescribeTasks(&ecs.DescribeTasksInput{Tasks: arns}))(t).Tasks
		for _, task := range tasks {
			if *task.LastStatus != "RUNNING" {
				return false, task.String()
			}
		}
		return true, ""
	})
	return tasks
}

func (s *site) shell(t *testing.T, task *ecs.Task, script string) string {
	t.Helper()
	return machinelab.Shell(t, s.node, path.Base(*task.TaskArn), script)
}

// user returns the session of a new user who has a policy of one statement.
func (s *site) user(t *testing.T, name, statement string) *session.Session {
	c := iam.New(s.node.Session())
	must(c.CreateUser(&iam.CreateUserInput{UserName: &name}))(t)
	must(c.PutUserPolicy(&iam.PutUserPolicyInput{
		UserName: &name, PolicyName: &name, PolicyDocument: new(`{"Version":"2012-10-17","Statement":` + statement + `}`),
	}))(t)
	key := must(c.CreateAccessKey(&iam.CreateAccessKeyInput{UserName: &name}))(t).AccessKey
	return s.node.Session().Copy(&aws.Config{
		Credentials: credentials.NewStaticCredentials(*key.AccessKeyId, *key.SecretAccessKey, ""),
	})
}
