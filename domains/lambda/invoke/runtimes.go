package invoke

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
)

const (
	// firstReportWait is how long descriptions of functions wait for nodes that may not exist.
	firstReportWait = time.Second
	// buildGrace lets a node retry a failed build before the health check reports it.
	buildGrace = time.Minute
)

// surveyRequest is the body of a request for reports. Older daemons send none, and older nodes ignore it.
type surveyRequest struct {
	Runtimes lambdaapi.RuntimeDemand `json:"runtimes,omitzero"`
}

// nodeRuntimes is nil for an older node, which builds a runtime only for an invocation.
type nodeRuntimes map[string]lambdaapi.RuntimeState

func (r nodeRuntimes) lacks(name string) bool { return r != nil && name != "" && !r[name].Ready }

func (n *Node) prepareRuntimes(ctx context.Context, survey []byte) {
	var request surveyRequest
	if n.accepting() && json.Unmarshal(survey, &request) == nil {
		n.runtimes.Prepare(ctx, request.Runtimes)
	}
}

func (d *directory) runtimeDemand() lambdaapi.RuntimeDemand {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.demand
}

// awaitBriefly is await with one deadline for all callers, so that a cloud without nodes is delayed only once.
func (d *directory) awaitBriefly(ctx context.Context) {
	d.mu.Lock()
	if d.briefDeadline.IsZero() {
		d.briefDeadline = time.Now().Add(firstReportWait)
	}
	ctx, cancel := context.WithDeadline(ctx, d.briefDeadline)
	d.mu.Unlock()
	defer cancel()
	_ = d.await(ctx) // the caller continues with the nodes that are known
}

// runtimesByNode returns the runtimes of the nodes that take invocations.
func (r *router) runtimesByNode() map[string]nodeRuntimes {
	nodes := map[string]nodeRuntimes{}
	for _, m := range r.nodes.members() {
		if !m.draining {
			nodes[m.name] = m.runtimes
		}
	}
	if r.hasLocal() {
		nodes[r.self] = r.local.runtimes.States()
	}
	return nodes
}

// runtimeStatus implements lambda.RuntimeStatus.
func (r *router) runtimeStatus(ctx context.Context, name string, modified time.Time) lambdaapi.RuntimeState {
	if !r.hasLocal() {
		r.nodes.awaitBriefly(ctx)
	}
	return combineRuntime(r.runtimesByNode(), name, modified)
}

// combineRuntime is ready if any node has a runtime, and failed if all have failed to build it since modified. Without
// nodes there is no build to wait for, so deployments succeed and only invocations fail.
func combineRuntime(nodes map[string]nodeRuntimes, name string, modified time.Time) lambdaapi.RuntimeState {
	var failures []string
	for _, runtimes := range nodes {
		if !runtimes.lacks(name) {
			return lambdaapi.RuntimeState{Ready: true}
		}
		if state := runtimes[name]; state.Failure != "" && !state.Demand.Before(modified) {
			failures = append(failures, state.Failure)
		}
	}
	if len(nodes) == 0 {
		return lambdaapi.RuntimeState{Ready: true}
	}
	if len(failures) < len(nodes) {
		return lambdaapi.RuntimeState{}
	}
	return lambdaapi.RuntimeState{Failure: explainBuild(slices.Min(failures))}
}

func explainBuild(failure string) string {
	return "The function's runtime is unavailable: " + failure +
		". The build is retried automatically. An operator can also provide the runtime with spinifex images prepare."
}

// preferBuilt moves the responsive nodes that have a runtime to the front, so that calls avoid a running build.
func preferBuilt(list []candidate, runtime string) {
	order := func(c candidate) int {
		if c.rank >= rankSuspect || c.member != nil && c.member.runtimes.lacks(runtime) {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(list, func(a, b candidate) int { return order(a) - order(b) })
}

// findFailedBuilds is the health check for the runtimes that functions use.
func (r *router) findFailedBuilds(context.Context) ([]domainapi.Problem, error) {
	var problems []domainapi.Problem
	nodes := r.runtimesByNode()
	for _, name := range slices.Sorted(maps.Keys(r.nodes.runtimeDemand())) {
		for _, node := range slices.Sorted(maps.Keys(nodes)) {
			if failure := nodes[node][name].Failure; failure != "" {
				problems = append(problems, domainapi.Problem{
					Resource: fmt.Sprintf("Lambda's runtime %s on node %s", name, node),
					Severity: domainapi.Warning,
					Detail:   "is unavailable: " + failure,
					Remedy:   "spinifex images prepare lambda-" + name,
					Grace:    buildGrace,
				})
			}
		}
	}
	return problems, nil
}
