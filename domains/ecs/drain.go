package ecs

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ecs/placement"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// reportDrain implements domainapi.DrainReporter.
func (s *Service) reportDrain(ctx context.Context, nodeName string) ([]domainapi.Remaining, error) {
	// Nodes are read first. A replacement that has taken the last room is then in the records.
	nodes, err := s.nodes(ctx)
	if err != nil {
		return nil, err
	}
	accounts, err := s.records.ReadAll(ctx)
	if err != nil {
		return nil, err
	}
	var all []domainapi.Remaining
	for _, account := range accounts {
		if err := account.Fault(); err != nil {
			return nil, err
		}
		all = append(all, remainingTasks(account, nodes, nodeName, time.Now())...)
	}
	return all, nil
}

// remainingTasks lists an account's tasks on a drained node.
func remainingTasks(account *records.Snapshot, nodes []node, drained string, now time.Time) []domainapi.Remaining {
	var all []domainapi.Remaining
	for id, tasks := range tasksByService(account) {
		report := drainReport{account: account, nodes: nodes, drained: drained, tasks: tasks, now: now}
		for _, t := range tasks {
			if t.Node != drained || t.Phase > stopping {
				continue
			}
			item := domainapi.Remaining{Kind: "task", ID: t.Cluster + "/" + t.ID, Account: t.Account, Machine: t.ID}
			item.State, item.Detail = report.judge(records.Find[service](account, id), t)
			if t.Service != "" {
				item.Detail = "service " + t.Service + ": " + item.Detail
			}
			all = append(all, item)
		}
	}
	return all
}

// drainReport judges the tasks of one service, or the standalone tasks. It does no I/O.
type drainReport struct {
	account *records.Snapshot
	nodes   []node
	drained string
	tasks   []*task
	now     time.Time
}

// judge takes a nil service for a standalone task.
func (r drainReport) judge(svc *service, t *task) (domainapi.DrainState, string) {
	switch {
	case t.Phase == deactivating:
		return domainapi.DrainMoving, "waiting for the deregistration delay of its target group"
	case !t.wanted():
		return domainapi.DrainMoving, "stopping"
	case svc == nil:
		return domainapi.DrainStays, "it belongs to no service, so nothing replaces it"
	case svc.Status != active:
		return domainapi.DrainMoving, "stopping"
	case t.Protected.After(r.now):
		return domainapi.DrainStays, "it is protected until " + t.Protected.Format(time.RFC3339)
	case svc.Daemon:
		return domainapi.DrainMoving, "stopping"
	}
	if obstacle := r.obstacle(svc, t); obstacle != "" {
		return domainapi.DrainStays, obstacle
	}
	return domainapi.DrainMoving, "waiting until its replacement is healthy"
}

// obstacle returns why the scheduler will not replace a task, or "".
func (r drainReport) obstacle(stored *service, t *task) string {
	svc, d := *stored, stored.primary()
	if set := records.Find[taskSet](r.account, svc.taskSetID(t.StartedBy)); set != nil {
		d = &set.Deployment
		svc.Desired = set.desired(stored)
	}
	if back := svc.fallback(); back != nil && d.failing() {
		d = back
	}
	if d.failing() {
		return "its new tasks fail to start; see the service's events"
	}
	replacements := 0
	for _, other := range r.tasks {
		elsewhere := other.wanted() && other.Node != r.drained
		if elsewhere && !other.Proven || !other.wanted() && other.Phase < stopped && other.Refusal == "" {
			return "" // the next step follows when this task is healthy, or has stopped
		}
		if elsewhere && other.StartedBy == d.ID {
			replacements++
		}
	}
	if replacements >= int(svc.Desired) {
		return ""
	}
	if fewest, most := svc.bounds(); fewest >= most {
		return "minimumHealthyPercent and maximumPercent allow neither to start a task nor to stop one"
	}
	return r.lackOfRoom(&svc, d)
}

// failing reports whether a deployment's last tasks did not start. The pause also grows when nodes refuse them.
func (d *deployment) failing() bool {
	const pauseAfterThreeFailures = 4 * time.Second
	return d.State == failed || d.Failed >= repeatedFailures || d.Backoff >= pauseAfterThreeFailures
}

func (r drainReport) lackOfRoom(svc *service, d *deployment) string {
	request, err := newRequest(&records.Find[definition](r.account, d.Definition).TaskDefinition, svc.options)
	if err != nil {
		return err.Error()
	}
	request.Group = "service:" + svc.Name
	instances := records.Find[cluster](r.account, svc.Cluster).instances(r.nodes, records.Each[task](r.account))
	instances = slices.DeleteFunc(instances, func(i *placement.Instance) bool { return i.Name == r.drained })
	switch {
	case len(instances) == 0:
		return "no other node runs tasks"
	case len(placement.Rank(instances, request)) == 0:
		return fmt.Sprintf("no other node can take it (%s: %s)", instances[0].Name, instances[0].Refusal(request))
	}
	return ""
}
