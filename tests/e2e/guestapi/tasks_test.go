package guestapi

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go/service/ecs"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/aws/aws-sdk-go/service/s3"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/machinelab"
)

func (c *testCloud) prepareTasks(t *testing.T) {
	listener := must(net.Listen("tcp", machinelab.Router+":0"))
	server := &http.Server{Handler: registry.New(registry.Logger(slog.NewLogLogger(slog.DiscardHandler, 0)))}
	t.Cleanup(func() { _ = server.Close() })
	go func() { _ = server.Serve(listener) }()
	push := func(repository string) string {
		archive := must(os.ReadFile(filepath.Join(filepath.Dir(binary), repository+".tar")))
		image := must(mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: runtime.GOARCH}))
		image = must(mutate.AppendLayers(image, static.NewLayer(archive, types.DockerUncompressedLayer)))
		reference := listener.Addr().String() + "/" + repository + ":1"
		require.NoError(t, remote.Write(must(name.ParseReference(reference)), image))
		return reference
	}
	c.sdkImage, c.goImage = push("sdks"), push("go")
	c.role = c.newRole("ecs-tasks")
	must(ecs.New(c.node.Session()).CreateCluster(nil))
}

// newRole creates a role that may use S3 and logs, named after the service that assumes it, and returns its ARN.
func (c *testCloud) newRole(service string) string {
	client := iam.New(c.node.Session())
	trust := `{"Statement":{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"Service":"%s.amazonaws.com"}}}`
	role := must(client.CreateRole(&iam.CreateRoleInput{
		RoleName: &service, AssumeRolePolicyDocument: new(fmt.Sprintf(trust, service)),
	})).Role
	must(client.PutRolePolicy(&iam.PutRolePolicyInput{
		RoleName: &service, PolicyName: new("app"),
		PolicyDocument: new(`{"Statement":{"Effect":"Allow","Action":["s3:*","logs:*"],"Resource":"*"}}`),
	}))
	return *role.Arn
}

// runSDKs runs a Fargate task in the private subnet, with a container for each SDK and no setting but the bucket.
// It returns the objects that they have stored, by the container's name.
func (c *testCloud) runSDKs(t *testing.T, v *vpc, bucket string) map[string]string {
	client := ecs.New(c.node.Session())
	container := func(name, image string, command ...string) *ecs.ContainerDefinition {
		return &ecs.ContainerDefinition{
			Name: &name, Image: &image, Command: aws.StringSlice(command), Essential: new(name == "go"),
			Environment: []*ecs.KeyValuePair{{Name: new("BUCKET"), Value: &bucket}},
			LogConfiguration: &ecs.LogConfiguration{LogDriver: new("awslogs"), Options: aws.StringMap(map[string]string{
				"awslogs-group": bucket, "awslogs-create-group": "true", "awslogs-stream-prefix": "sdk",
				"awslogs-region": "us-east-1",
			})},
		}
	}
	must(client.RegisterTaskDefinition(&ecs.RegisterTaskDefinitionInput{
		Family: &bucket, NetworkMode: new("awsvpc"), Cpu: new("1024"), Memory: new("2048"),
		ExecutionRoleArn: &c.role, TaskRoleArn: &c.role, RequiresCompatibilities: []*string{new("FARGATE")},
		ContainerDefinitions: []*ecs.ContainerDefinition{
			container("go", c.goImage, "/goclient"),
			container("python", c.sdkImage, "/app/python", "/app/app.py"),
			container("node", c.sdkImage, "/app/node", "/app/app.js"),
		},
	}))
	started := must(client.RunTask(&ecs.RunTaskInput{
		TaskDefinition: &bucket, LaunchType: new("FARGATE"),
		NetworkConfiguration: &ecs.NetworkConfiguration{
			AwsvpcConfiguration: &ecs.AwsVpcConfiguration{Subnets: []*string{v.private.id}},
		},
	}))
	require.Empty(t, started.Failures)
	id := path.Base(*started.Tasks[0].TaskArn)
	defer func() { must(client.StopTask(&ecs.StopTaskInput{Task: &id})) }()

	stored := map[string]string{}
	machinelab.Await(t, func() (bool, string) {
		task := must(client.DescribeTasks(&ecs.DescribeTasksInput{Tasks: []*string{&id}})).Tasks[0]
		explained := false
		for _, container := range task.Containers {
			if aws.Int64Value(container.ExitCode) != 0 || *task.LastStatus == "STOPPED" {
				logs, err := cloudwatchlogs.New(c.node.Session()).FilterLogEvents(
					&cloudwatchlogs.FilterLogEventsInput{LogGroupName: &bucket})
				t.Fatal(task, logs, err)
			}
			if text, ok := c.object(bucket, *container.Name); ok {
				stored[*container.Name] = text
			}
			if strings.Contains(aws.StringValue(container.Reason), "add the package ca-certificates") {
				require.Equal(t, "go", *container.Name, "only its image has no CA store")
				explained = true
			}
		}
		return explained && len(stored) == len(task.Containers), fmt.Sprint(stored, task)
	})
	return stored
}

func (c *testCloud) object(bucket, key string) (text string, ok bool) {
	object, err := c.s3().GetObject(&s3.GetObjectInput{Bucket: &bucket, Key: &key})
	if err != nil {
		return "", false
	}
	defer object.Body.Close()
	return string(must(io.ReadAll(object.Body))), true
}

func (c *testCloud) tasksBehindNAT(t *testing.T) {
	v := newVPC(t, c.node)
	stored := c.runSDKs(t, v, c.newBucket("aws:SourceIp", v.addNAT()))
	assert.Equal(t, "https://s3.amazonaws.com", stored["go"])
	assert.Equal(t, "https://"+apiHost, stored["node"])

	require.True(t, strings.HasPrefix(stored["python"], "https://"+apiHost+"/"), stored["python"])
	outside := &http.Client{Transport: &http.Transport{
		TLSClientConfig: c.node.TLS(), DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, c.node.Gateway)
		},
	}}
	response := must(outside.Get(stored["python"]))
	defer response.Body.Close()
	assert.Equal(t, "hello", string(must(io.ReadAll(response.Body))), "the presigned link works outside the VPC")
}

func (c *testCloud) tasksWithGatewayEndpoint(t *testing.T) {
	v := newVPC(t, c.node)
	c.runSDKs(t, v, c.newBucket("aws:SourceVpce", v.addS3Endpoint()))
}
