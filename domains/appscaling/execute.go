package appscaling

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/appscaling/scalingapi"
	"github.com/mulgadc/spinifex/domains/cloudwatch/cloudwatchapi"
	"github.com/mulgadc/spinifex/domains/ecs/ecsapi"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// Execute implements cloudwatchapi.ScalingPolicies. It stores an activity, which the leader applies.
func (s *Service) Execute(ctx context.Context, breach cloudwatchapi.Breach) error {
	_, rest, _ := strings.Cut(breach.PolicyARN, ":resource/ecs/")
	resourceID, name, _ := strings.Cut(rest, ":policyName/")
	readAt := time.Now()
	services, err := s.deps.Services.ActiveServices(ctx, breach.Account)
	if err != nil {
		return err
	}
	_, err = records.Change(ctx, s.records, func(tx *records.Tx) (any, error) {
		if err := tx.Snapshot(breach.Account).Fault(); err != nil {
			return nil, err
		}
		t := records.Edit[target](tx, breach.Account, targetID(resourceID))
		if t == nil {
			return nil, cloudwatchapi.ErrNoPolicy
		}
		serviceIndex := slices.IndexFunc(services, func(service ecsapi.Service) bool {
			return service.Cluster == t.Cluster && service.Name == t.Service
		})
		policyIndex := slices.IndexFunc(t.Policies, func(p policy) bool { return p.Name == name })
		if serviceIndex < 0 || policyIndex < 0 {
			return nil, cloudwatchapi.ErrNoPolicy
		}
		p := &t.Policies[policyIndex]
		if p.Steps == nil {
			return nil, invalid("An alarm cannot execute the target tracking policy %s.", p.Name)
		}
		service := services[serviceIndex]
		last := t.latest()
		endedMeanwhile := last.Ended.After(readAt) && !scalingapi.InFuture(last.Ended, time.Now())
		if t.scaling() || endedMeanwhile && last.Failure == "" {
			service.Desired = last.To // ECS did not have it yet
		}
		if t.execute(p, breach, service, time.Now().UTC()) {
			tx.Put(t)
		}
		return nil, nil
	}, breach.Account)
	return err
}

// execute adds the activity that a breach of a step policy calls for, and reports whether there is one.
func (t *target) execute(p *policy, breach cloudwatchapi.Breach, service ecsapi.Service, now time.Time) bool {
	adjustment, ok := p.steps().Adjustment(breach.Threshold, breach.Values)
	if !ok || p.Breaches.Contains(breach) {
		return false
	}
	count, needed := t.step(*p, adjustment, service, now)
	if !needed {
		return false
	}
	if t.scaling() {
		t.Activities[0].Ended = now
		t.Activities[0].Overridden = true
	}
	a := activity{
		ID: resource.NewUUID(), From: service.Desired, To: count, Policy: p.Name, Started: now,
		Cause: fmt.Sprintf("monitor alarm %s in state %s triggered policy %s", breach.AlarmName, breach.State, p.Name),
	}
	t.Activities = prepend(a, t.Activities, maxActivities)
	p.Breaches = p.Breaches.With(breach)
	return true
}
