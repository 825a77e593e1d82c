package selftest

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

// taskExitCode is one that no runtime produces, so it proves that the guest's program ran to its end.
const taskExitCode = 42

// tasksOutput is the output of StartTask and DescribeTasks.
type tasksOutput struct {
	Failures []struct{ Reason, Detail string }
	Tasks    []struct {
		TaskARN, LastStatus, StoppedReason string
		Containers                         []struct {
			ExitCode int
			Reason   string
		}
	}
}

// outcome returns nil if the task has run, and an error of pending if it still may.
func (o *tasksOutput) outcome() error {
	if len(o.Tasks) == 0 {
		return fmt.Errorf("ECS did not start the task: %v", o.Failures)
	}
	task := o.Tasks[0]
	if task.LastStatus != "STOPPED" || len(task.Containers) == 0 {
		return pending("the task is %s", task.LastStatus)
	}
	container := task.Containers[0]
	switch container.ExitCode {
	case taskExitCode:
		return nil
	case 0:
		return fmt.Errorf("the task stopped: %s", cmp.Or(container.Reason, task.StoppedReason))
	}
	return fmt.Errorf("the task stopped with exit code %d: %s %s",
		container.ExitCode, task.StoppedReason, container.Reason)
}

// checkTask runs a task in the VPC on the node.
func (s *session) checkTask(ctx context.Context, t *target) error {
	if err := t.runsContainers(machinesapi.WorkTasks); err != nil {
		return err
	}
	instances, err := s.ecsInstances()
	if err != nil {
		return err
	}
	if instances[t.Node] == "" {
		return fmt.Errorf("ECS has no container instance for the node: %s", t.agent.Fault)
	}
	subnet, err := s.subnet()
	if err != nil {
		return err
	}
	var started tasksOutput
	err = s.api.call(ctx, "ecs", "StartTask", object{
		"taskDefinition":       resourceName,
		"containerInstances":   []string{instances[t.Node]},
		"networkConfiguration": object{"awsvpcConfiguration": object{"subnets": []string{subnet.ID}}},
	}, &started)
	if err != nil {
		return err
	}
	if len(started.Tasks) == 0 {
		return started.outcome()
	}
	return await(ctx, func() error {
		var out tasksOutput
		in := object{"tasks": []string{started.Tasks[0].TaskARN}}
		if err := s.api.call(ctx, "ecs", "DescribeTasks", in, &out); err != nil {
			return err
		}
		return out.outcome()
	})
}

// createCluster creates the default cluster and the task definition, and returns each node's container instance.
func (s *session) createCluster(ctx context.Context) (map[string]string, error) {
	image, err := s.containerImage()
	if err != nil {
		return nil, err
	}
	if err := s.api.call(ctx, "ecs", "CreateCluster", object{}, nil); err != nil {
		return nil, err
	}
	err = s.api.call(ctx, "ecs", "RegisterTaskDefinition", object{
		"family":      resourceName,
		"networkMode": "awsvpc",
		"containerDefinitions": []object{{
			"name": resourceName, "image": image, "memory": 64, "command": []string{"task", strconv.Itoa(taskExitCode)},
		}},
	}, nil)
	if err != nil {
		return nil, err
	}
	return s.listContainerInstances(ctx)
}

func (s *session) listContainerInstances(ctx context.Context) (map[string]string, error) {
	byNode := map[string]string{}
	request := object{}
	for {
		var page struct {
			ContainerInstanceARNs []string
			NextToken             string
		}
		err := s.api.call(ctx, "ecs", "ListContainerInstances", request, &page)
		if err != nil || len(page.ContainerInstanceARNs) == 0 {
			return byNode, err
		}
		var out struct {
			ContainerInstances []struct{ ContainerInstanceARN, EC2InstanceID string }
		}
		in := object{"containerInstances": page.ContainerInstanceARNs}
		if err := s.api.call(ctx, "ecs", "DescribeContainerInstances", in, &out); err != nil {
			return nil, err
		}
		for _, i := range out.ContainerInstances {
			byNode[i.EC2InstanceID] = i.ContainerInstanceARN
		}
		if page.NextToken == "" {
			return byNode, nil
		}
		request["nextToken"] = page.NextToken
	}
}
