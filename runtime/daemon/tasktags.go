package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ecs"
)

const (
	// taskTagsPrefix and a node's name are the subject on which its agent requests the tags of its tasks.
	taskTagsPrefix  = "spinifex.ecs.tags."
	taskTagsTimeout = 4 * time.Second
	taskTagsWorkers = 16
)

type taskTagsRequest struct {
	Account string `json:"account"`
	Task    string `json:"task"`
}

type taskTagsResponse struct {
	Tags  map[string]string `json:"tags,omitzero"`
	Error string            `json:"error,omitzero"`
}

// requestTaskTags asks a daemon for the tags of one of this node's tasks.
func (p *process) requestTaskTags(ctx context.Context, account, task string) (map[string]string, error) {
	body, err := json.Marshal(taskTagsRequest{Account: account, Task: task})
	if err != nil {
		return nil, err
	}
	msg, err := p.conn.Raw().RequestWithContext(ctx, taskTagsPrefix+p.cfg.Node.Name, body)
	if err != nil {
		return nil, fmt.Errorf("request a task's tags: %w", err)
	}
	var response taskTagsResponse
	if err := json.Unmarshal(msg.Data, &response); err != nil {
		return nil, fmt.Errorf("read a task's tags: %w", err)
	}
	if response.Error != "" {
		return nil, errors.New(response.Error)
	}
	return response.Tags, nil
}

// ecsDomain is ECS with the loop that responds to requestTaskTags.
func (p *process) ecsDomain(containers *ecs.Service) domainapi.Domain {
	run := func(ctx context.Context) error {
		sub, err := p.conn.Raw().QueueSubscribeSync(taskTagsPrefix+"*", "daemons")
		if err != nil {
			return fmt.Errorf("subscribe to requests for the tags of tasks: %w", err)
		}
		defer func() { _ = sub.Unsubscribe() }() // fails only when the connection is gone
		var workers errgroup.Group
		workers.SetLimit(taskTagsWorkers)
		for {
			msg, err := sub.NextMsgWithContext(ctx)
			if err != nil {
				return errors.Join(context.Cause(ctx), err, workers.Wait())
			}
			workers.Go(func() error {
				node := strings.TrimPrefix(msg.Subject, taskTagsPrefix)
				_ = msg.Respond(readTaskTags(ctx, containers, node, msg.Data)) // the agent reports a missing response
				return nil
			})
		}
	}
	d := containers.Domain()
	d.Loops = append(d.Loops, domainapi.Loop{Name: "ecs.tags", Run: run})
	return d
}

func readTaskTags(ctx context.Context, containers *ecs.Service, node string, body []byte) []byte {
	ctx, cancel := context.WithTimeout(ctx, taskTagsTimeout)
	defer cancel()
	var request taskTagsRequest
	var response taskTagsResponse
	err := json.Unmarshal(body, &request)
	if err == nil {
		response.Tags, err = containers.TaskTags(ctx, node, request.Account, request.Task)
	}
	if err != nil {
		response.Error = err.Error()
	}
	encoded, _ := json.Marshal(response) // it has only strings
	return encoded
}
