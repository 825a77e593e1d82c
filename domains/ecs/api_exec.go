package ecs

import (
	"context"
	"errors"
	"slices"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/ssm/sessionapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// ExecuteCommand authorizes a session. The command starts when the client opens it.
func (s *Service) ExecuteCommand(ctx context.Context, call *aws.Call,
	in *api.ExecuteCommandRequest) (*api.ExecuteCommandResponse, error) {
	if !*in.Interactive {
		return nil, invalid("Interactive is the only mode supported currently.")
	}
	args, err := sessionapi.Split(*in.Command)
	if err != nil {
		return nil, invalid("The command is not valid: %v.", err)
	}
	now, err := s.read(ctx, call)
	if err != nil {
		return nil, err
	}
	t, err := findTask(now, call, in.Cluster, in.Task)
	if err == nil {
		err = s.checkExec(ctx, t, value(in.Container))
	}
	if err != nil {
		return nil, err
	}
	id := s.deps.Tickets.NewID("ecs-execute-command")
	session := execSession{id: id, caller: call.Principal, container: *in.Container, command: *in.Command}
	d := records.Find[definition](now, t.Definition).with(t.Overrides)
	token, err := s.deps.Tickets.Issue(sessionapi.Ticket{
		Session: id, Account: call.Account, Machine: t.ID, Container: *in.Container, Args: args,
		UserID:     call.UserID,
		Transcript: s.transcriptOf(records.Find[cluster](now, t.Cluster), t, d, session),
	})
	return &api.ExecuteCommandResponse{
		ClusterArn: new(arnOf(call, kindCluster, t.Cluster)), TaskArn: new(t.arn()), Interactive: in.Interactive,
		ContainerName: in.Container, ContainerArn: new(t.containerARN(*in.Container)),
		Session: &api.Session{SessionId: &id, StreamUrl: new(sessionapi.Path(id)), TokenValue: &token},
	}, err
}

func (s *Service) checkExec(ctx context.Context, t *task, container string) error {
	containers := t.Report.Containers
	at := slices.IndexFunc(containers, func(c machinesapi.ContainerStatus) bool { return c.Name == container })
	switch {
	case !t.Exec || t.Phase > stopping || len(containers) == 0 || at >= 0 && containers[at].State != machinesapi.Running:
		return invalid("The execute command failed because execute command was not enabled when the task was run or " +
			"the execute command agent isn't running. Wait and try again or run a new task with execute command enabled " +
			"and try again.")
	case container == "":
		return invalid("For tasks containing multiple containers, you must specify a container name.")
	case at < 0:
		return invalid("The container does not exist in the task.")
	}
	m, err := s.deps.Machines.Get(ctx, t.Account, t.ID)
	if errors.Is(err, machinesapi.ErrNotFound) || err == nil && m.Unreachable {
		return aws.Errorf(api.CodeTargetNotConnectedException, "The task's node is unreachable. Try again later.")
	}
	return err
}
