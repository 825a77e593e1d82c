//go:build linux

package ecs

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/service/ec2"
	"github.com/aws/aws-sdk-go/service/ecs"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/internal/cloud"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/providers/container/containertest"
)

var (
	startCount  = flag.Int("tasks", 50, "tasks that are started at once")
	startRounds = flag.Int("start-rounds", 3, "times that their start is measured")
)

const (
	// startLimit is the most that the start of tasks may take, in starts of as many containers by plain runc.
	startLimit = 1.2
	// perCall is RunTask's limit.
	perCall    = 10
	statusPoll = 50 * time.Millisecond
	idleScript = "trap 'exit 0' TERM; sleep 600 & wait"
)

// starter starts n containers, removes them, and returns how long the start took.
type starter struct {
	name  string
	start func(n int) time.Duration
	// once is for one so slow that a single round must do.
	once bool
}

// BenchmarkStart measures the time from the first RunTask until DescribeTasks says RUNNING of all tasks.
func BenchmarkStart(b *testing.B) {
	page := &report.Report{Name: "ecs-start", Columns: report.TimesColumns(), Setup: []string{
		"busybox, cached; the engines in turn. runc is a loop of overlay mount, config.json and `runc run --detach`, " +
			"without a network. Tasks are timed from the first RunTask until DescribeTasks says RUNNING of all",
	}}
	node := machinelab.Start(b, machinelab.Options{Binary: binary}).Nodes[0]
	image := containertest.BusyboxAt(b, machinelab.Router)
	all := append([]starter{runcLoop(b), runTasks(b, node, image, "none"), runTasks(b, node, image, "awsvpc")}, dockerLoop(b)...)
	times := map[string][]time.Duration{}
	for round := range *startRounds {
		for _, s := range all {
			if round == 0 {
				s.start(1) // pulls the image
			}
			if round == 0 || !s.once {
				times[s.name] = append(times[s.name], s.start(*startCount))
			}
		}
	}
	for i, s := range all {
		what := fmt.Sprintf("start of %d, %s", *startCount, s.name)
		page.Rows = append(page.Rows, report.TimesRow(what, times[s.name], "runc", times["runc"]))
		if strings.HasPrefix(s.name, "tasks") {
			page.Time(what, report.Median(times[s.name]))
		}
		if i == 1 { // the one that, like runc, has no network
			ratio := report.Ratio(report.Median(times[s.name]), report.Median(times["runc"]))
			page.Goals = append(page.Goals, report.Goal{What: what + ", over plain runc", Value: ratio, Limit: startLimit})
		}
	}
	require.NoError(b, page.Publish(*out))
}

func runTasks(b *testing.B, node *cloud.Node, image, mode string) starter {
	client, in := ecs.New(node.Session()), ecs.RunTaskInput{TaskDefinition: &mode}
	_, err := client.CreateCluster(nil)
	require.NoError(b, err)
	_, err = client.RegisterTaskDefinition(&ecs.RegisterTaskDefinitionInput{
		Family: &mode, NetworkMode: &mode, ContainerDefinitions: []*ecs.ContainerDefinition{{
			Name: new("c"), Image: &image, Memory: new(int64(32)), StopTimeout: new(int64(2)),
			Command: aws.StringSlice([]string{"sh", "-c", idleScript}),
		}},
	})
	require.NoError(b, err)
	if mode == "awsvpc" {
		subnets, err := ec2.New(node.Session()).DescribeSubnets(nil)
		require.NoError(b, err)
		in.NetworkConfiguration = &ecs.NetworkConfiguration{
			AwsvpcConfiguration: &ecs.AwsVpcConfiguration{Subnets: []*string{subnets.Subnets[0].SubnetId}},
		}
	}
	return starter{name: "tasks with network mode " + mode, start: func(n int) time.Duration {
		var arns []*string
		began := time.Now()
		for len(arns) < n {
			call := in
			out, err := client.RunTask(call.SetCount(int64(min(perCall, n-len(arns)))))
			require.NoError(b, err)
			require.Empty(b, out.Failures)
			for _, task := range out.Tasks {
				arns = append(arns, task.TaskArn)
			}
		}
		awaitStatus(b, client, arns, "RUNNING")
		took := time.Since(began)
		for _, arn := range arns {
			_, err := client.StopTask(&ecs.StopTaskInput{Task: arn})
			require.NoError(b, err)
		}
		awaitStatus(b, client, arns, "STOPPED")
		machinelab.Await(b, func() (bool, string) { // or else the next engine pays for the clean-up
			left, _ := os.ReadDir(filepath.Join(node.Dir, "machines", "task", "tasks"))
			return len(left) == 0, fmt.Sprint(left)
		})
		return took
	}}
}

// awaitStatus asks for few tasks at a time, because the client takes its processor time from the node.
func awaitStatus(b *testing.B, client *ecs.ECS, arns []*string, status string) {
	poll, deadline := time.Tick(statusPoll), time.Now().Add(machinelab.Patience)
	for some := range slices.Chunk(arns, perCall) {
		for ; ; <-poll {
			out, err := client.DescribeTasks(&ecs.DescribeTasksInput{Tasks: some})
			require.NoError(b, err)
			require.Empty(b, out.Failures)
			some = nil
			for _, task := range out.Tasks {
				if *task.LastStatus != status {
					require.True(b, *task.LastStatus != "STOPPED" && time.Now().Before(deadline), "%v", task)
					some = append(some, task.TaskArn)
				}
			}
			if some == nil {
				break
			}
		}
	}
}
