package supervisor

import (
	"context"
	"encoding/json"
	"maps"
	"path"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
)

// initialInterval is the time between the checks of a new target, which is often still starting.
const initialInterval = time.Second

// checks watches the health of targets. HAProxy's own checks know neither gRPC nor UDP targets, and start again with
// each reload.
type checks struct {
	changed chan struct{}
	running sync.WaitGroup
	watches map[string]watch // by target
	run     func(probe, context.Context) elbv2api.Health
	// functionSocket is where the checks of functions go.
	functionSocket string
	// record gets the result of every check.
	record func(dataplane.HealthCheckResult)

	mu     sync.Mutex // guards states
	states dataplane.Health
}

type watch struct {
	probe probe
	stop  context.CancelFunc
}

func newChecks() *checks {
	c := &checks{changed: make(chan struct{}, 1), watches: map[string]watch{}, states: dataplane.Health{}}
	c.run = func(p probe, ctx context.Context) elbv2api.Health {
		p.functionSocket = c.functionSocket
		health, result := p.run(ctx)
		if ctx.Err() == nil {
			c.record(result)
		}
		return health
	}
	return c
}

// restore takes the states of an earlier process. Without them the targets begin as new ones.
func (c *checks) restore(encoded []byte) {
	var states dataplane.Health
	if json.Unmarshal(encoded, &states) == nil {
		maps.Copy(c.states, states)
	}
}

func (c *checks) health() dataplane.Health {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.states)
}

func probesOf(config *dataplane.Config) map[string]probe {
	probes := map[string]probe{}
	for _, g := range config.Groups {
		var function dataplane.Function
		if g.Function != nil {
			function = *g.Function
		}
		for _, t := range g.CheckedTargets() {
			if !t.Draining {
				probes[t.ID] = probe{
					Check: g.Check, target: t.Address, version: g.Version, proxyProtocol: g.ProxyProtocol,
					group: path.Base(path.Dir(g.ARN)), groupID: g.ID, function: function.ARN,
				}
			}
		}
	}
	return probes
}

// add starts the checks that are new or have changed, and waits briefly for the first results of new targets.
func (c *checks) add(ctx context.Context, config *dataplane.Config) {
	known := c.health()
	var firsts []chan struct{}
	for id, p := range probesOf(config) {
		old, watched := c.watches[id]
		if old.probe == p {
			continue
		} else if watched {
			old.stop()
		}
		ctx, stop := context.WithCancel(ctx)
		c.watches[id] = watch{p, stop}
		first := make(chan struct{})
		state, ok := known[id]
		if !ok {
			state = elbv2api.Health{State: elbv2api.Initial, Reason: "Elb.InitialHealthChecking",
				Description: "Initial health checks in progress"}
			firsts = append(firsts, first)
		}
		c.running.Go(func() { c.watch(ctx, id, p, state, sync.OnceFunc(func() { close(first) })) })
	}
	deadline := time.After(firstCheckWait)
	for _, first := range firsts {
		select {
		case <-first:
		case <-deadline:
			return
		}
	}
}

// keepOnly forgets the targets that a configuration does not have.
func (c *checks) keepOnly(config *dataplane.Config) {
	wanted := probesOf(config)
	for id, w := range c.watches {
		if _, ok := wanted[id]; !ok {
			w.stop()
			delete(c.watches, id)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.states, func(id string, _ elbv2api.Health) bool { return c.watches[id].stop == nil })
}

// watch applies the thresholds. A new target is healthy after one success, and unhealthy when it has failed for as long
// as the threshold takes at the configured interval.
func (c *checks) watch(ctx context.Context, id string, p probe, state elbv2api.Health, checked func()) {
	interval := time.Duration(p.Interval) * time.Second
	giveUp := time.Now().Add(time.Duration(p.Unhealthy-1) * interval)
	thresholds := map[string]int32{elbv2api.Healthy: p.Healthy, elbv2api.Unhealthy: p.Unhealthy}
	var against int32 // results in a row that differ from the state
	for ctx.Err() == nil {
		began, pause := time.Now(), interval
		result := c.run(p, ctx)
		against++
		switch initial := state.State == elbv2api.Initial; {
		case initial && result.State == elbv2api.Unhealthy && began.Before(giveUp):
			pause = initialInterval
		case initial || result.State == state.State || against >= thresholds[result.State]:
			state, against = result, 0
		}
		c.set(ctx, id, state)
		checked()
		select {
		case <-ctx.Done():
		case <-time.After(time.Until(began.Add(pause))):
		}
	}
}

func (c *checks) set(ctx context.Context, id string, state elbv2api.Health) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ctx.Err() != nil || c.states[id] == state {
		return
	}
	c.states[id] = state
	select {
	case c.changed <- struct{}{}:
	default:
	}
}
