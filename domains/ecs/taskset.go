package ecs

import (
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const maxTaskSets = 5 // of a service

// taskSet is a deployment that the user rolls out, in a service with the controller EXTERNAL. Its id is the path of its
// ARN with dots.
type taskSet struct {
	head
	Cluster    string     `json:"cluster"`
	Service    string     `json:"service"`
	Deployment deployment `json:"deployment"`
	ExternalID string     `json:"external_id,omitzero"`
	// Percent of the service's desired count is its own.
	Percent float64 `json:"percent"`
	Status  string  `json:"status"`
	Steady  bool    `json:"steady,omitzero"`
	// Judged is when Steady last changed.
	Judged time.Time `json:"judged"`
}

// Kind implements records.Record.
func (*taskSet) Kind() string { return kindTaskSet }

func (t *taskSet) arn() string { return t.arnOf(kindTaskSet, t.Cluster, t.Service, t.Deployment.ID) }

func (s *service) taskSetID(deployment string) string {
	return s.ID + "." + strings.ReplaceAll(deployment, "/", ".")
}

// desired rounds up, as AWS does.
func (t *taskSet) desired(s *service) int32 {
	if t.Status != active {
		return 0
	}
	const slack = 1e-12 // in floating point, 64.4% of 250 is a little more than 161
	return int32(math.Ceil(float64(s.Desired) * t.Percent / 100 * (1 - slack)))
}

// taskSets are those of the service that have not ended, oldest first.
func (s *service) taskSets(now *records.Snapshot) (all []*taskSet) {
	for _, id := range s.TaskSets {
		all = append(all, records.Find[taskSet](now, s.taskSetID(id)))
	}
	return all
}

// planTaskSets steps each task set like a service that has only this deployment, and returns the records to write.
func (p *planner) planTaskSets(stored *service, tasks []*task) (put []resource.Record) {
	svc, sets := new(*stored), stored.taskSets(p.records)
	svc.TaskSets = nil
	writes := len(sets)
	for _, set := range sets {
		alone := new(*svc)
		alone.Deployments, alone.Desired, alone.Steady = []deployment{set.Deployment}, set.desired(svc), set.Steady
		if set.Status == draining {
			alone.Status = draining
		}
		r := &rollout{planner: p, svc: alone, writes: writes}
		put = append(put, r.step(slices.DeleteFunc(slices.Clone(tasks), func(t *task) bool {
			return t.StartedBy != set.Deployment.ID
		}))...)
		writes = r.writes

		next := new(*set)
		if alone.Status == inactive {
			next.Status, next.Tags = inactive, nil
			if svc.PrimaryTaskSet == set.Deployment.ID {
				svc.PrimaryTaskSet, svc.Deployments = "", []deployment{{template: svc.Own, Retired: true}}
			}
		} else {
			next.Deployment, next.Steady = alone.Deployments[0], alone.Steady
			svc.Events, svc.TaskSets = alone.Events, append(svc.TaskSets, set.Deployment.ID)
		}
		if next.Steady != set.Steady {
			next.Judged = p.now
		}
		if !reflect.DeepEqual(next, set) {
			put = append(put, next)
		}
	}
	if svc.Status == draining && len(svc.TaskSets) == 0 {
		svc.end(p.now)
	}
	if len(put) > 0 || !reflect.DeepEqual(svc, stored) {
		put = append(put, svc) // every change of a task set writes the service too, and so overtakes this
	}
	return put
}
