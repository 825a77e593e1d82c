package sweep

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

// SweepSubject is where processes are asked for their collectors, and to run them.
const SweepSubject = "spinifex.gc"

const (
	// maxListed bounds the findings and the errors in one response. All garbage is still counted and removed.
	maxListed = 1000
	// A survey that misses a node is repeated with twice the wait, up to maxSurveyWait.
	firstSurveyWait = 500 * time.Millisecond
	maxSurveyWait   = 4 * time.Second
	parallelSweeps  = 8
)

// SweepResult is the outcome of a sweep.
type SweepResult struct {
	Garbage []SweepItem `json:"garbage"`
	// Found, Removed and Bytes include the garbage that is not listed.
	Found   int   `json:"found"`
	Removed int   `json:"removed"`
	Bytes   int64 `json:"bytes"`
	// Errors are collectors that failed and garbage that could not be removed.
	Errors []string `json:"errors,omitzero"`
	// Skipped are nodes that did not respond, so their disks were not checked.
	Skipped []string `json:"skipped,omitzero"`
}

// SweepItem is one piece of garbage. Node is set for garbage on a node's local disk.
type SweepItem struct {
	machinesapi.Garbage
	Node    string `json:"node,omitzero"`
	Removed bool   `json:"removed"`
}

// Err summarizes the first ten errors. It returns nil if nothing failed.
func (s *SweepResult) Err() error {
	if len(s.Errors) == 0 {
		return nil
	}
	return fmt.Errorf("the sweep is incomplete: %s", strings.Join(s.Errors[:min(len(s.Errors), 10)], "; "))
}

// sweepRequest asks one process to run collectors. Without a process it asks all for a sweepOffer.
type sweepRequest struct {
	Process    string   `json:"process,omitzero"`
	Collectors []string `json:"collectors,omitzero"`
	Remove     bool     `json:"remove,omitzero"`
	// Periodic keeps garbage that only an operator may remove, and garbage written before Since.
	Periodic bool      `json:"periodic,omitzero"`
	Since    time.Time `json:"since,omitzero"`
}

func (r sweepRequest) shouldRemove(g machinesapi.Garbage) bool {
	predatesStore := !g.Written.IsZero() && g.Written.Before(r.Since)
	if r.Periodic && (g.Manual || predatesStore) {
		return false
	}
	return r.Remove
}

// sweepOffer lists the collectors of a process.
type sweepOffer struct {
	Process string `json:"process"`
	// Local maps the name of each collector to whether it is local to the node.
	Local map[string]bool `json:"local"`
}

// Sweep finds garbage for an operator, and removes it if remove is set. Removing all garbage without an error resumes
// a paused PeriodicSweep.
func Sweep(ctx context.Context, conn *messaging.Conn, fleet machinesapi.Machines, remove bool) (*SweepResult, error) {
	swept, err := runCollectors(ctx, conn, fleet, sweepRequest{Remove: remove})
	if err == nil && remove && swept.Err() == nil {
		if err := resumePeriodicSweep(ctx, conn); err != nil {
			swept.Errors = append(swept.Errors, err.Error())
		}
	}
	return swept, err
}

// runCollectors runs every collector of the cloud: local ones in each process that has them, the others once.
func runCollectors(ctx context.Context, conn *messaging.Conn, fleet machinesapi.Machines,
	mode sweepRequest) (*SweepResult, error) {
	nodes, err := fleet.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	offers, skipped, err := surveyCollectors(ctx, conn, nodes)
	if err != nil {
		return nil, err
	}
	results := make([]SweepResult, len(offers))
	assigned := map[string]bool{} // by collector name
	var wg sync.WaitGroup
	for i, process := range slices.Sorted(maps.Keys(offers)) {
		request := mode
		request.Process = process
		for name, local := range offers[process] {
			if local || !assigned[name] {
				request.Collectors = append(request.Collectors, name)
				assigned[name] = true
			}
		}
		wg.Go(func() {
			result, err := rpc.CallOwner[SweepResult](ctx, conn, SweepSubject, process, request, machines.SweepTimeout)
			if err != nil {
				result.Errors = []string{err.Error()}
			}
			results[i] = result
		})
	}
	wg.Wait()
	total := &SweepResult{Garbage: []SweepItem{}, Skipped: skipped}
	for _, result := range results {
		total.Garbage = append(total.Garbage, result.Garbage...)
		total.Errors = append(total.Errors, result.Errors...)
		total.Found += result.Found
		total.Removed += result.Removed
		total.Bytes += result.Bytes
	}
	return total, nil
}

// surveyCollectors returns the collectors by process, and the nodes from which no process responded.
func surveyCollectors(ctx context.Context, conn *messaging.Conn,
	nodes []machinesapi.Node) (map[string]map[string]bool, []string, error) {
	offers := map[string]map[string]bool{}
	responded := map[string]bool{} // by node
	daemonResponded := false
	isAwaited := func(n machinesapi.Node) bool { return !n.Unreachable && !responded[n.Name] }
	for wait := firstSurveyWait; wait <= maxSurveyWait; wait *= 2 {
		replies, err := conn.Survey(ctx, SweepSubject, []byte("{}"), wait)
		if err != nil {
			return nil, nil, err
		}
		for _, reply := range replies {
			var offer sweepOffer
			if json.Unmarshal(reply.Data, &offer) != nil {
				continue
			}
			process := cmp.Or(reply.From, offer.Process)
			nodeName, role, _ := strings.Cut(process, "/")
			offers[process] = offer.Local
			responded[nodeName] = true
			daemonResponded = daemonResponded || role == "daemon"
		}
		if daemonResponded && !slices.ContainsFunc(nodes, isAwaited) {
			break
		}
	}
	if !daemonResponded {
		return nil, nil, errors.New("no daemon responded")
	}
	var skipped []string
	for _, n := range nodes {
		if !responded[n.Name] {
			skipped = append(skipped, n.Name)
		}
	}
	return offers, skipped, nil
}

// Sweeper runs the collectors of one process on request.
type Sweeper struct {
	// Process is "<node>/<role>".
	Process    string
	Collectors []machinesapi.Collector
	Log        *slog.Logger
}

// Run serves sweep requests until ctx ends.
func (s Sweeper) Run(ctx context.Context, conn *messaging.Conn) error {
	offer := sweepOffer{Process: s.Process, Local: map[string]bool{}}
	for _, c := range s.Collectors {
		offer.Local[c.Name] = c.Local
	}
	handle := func(ctx context.Context, body []byte) ([]byte, error) {
		var request sweepRequest
		if err := json.Unmarshal(body, &request); err != nil {
			return nil, err
		}
		switch {
		case request.Process == "":
			return json.Marshal(offer)
		case request.Process != s.Process:
			return nil, nil
		}
		ctx, cancel := context.WithTimeout(ctx, machines.SweepTimeout)
		defer cancel()
		var out SweepResult
		for _, c := range s.Collectors {
			if slices.Contains(request.Collectors, c.Name) {
				s.collect(ctx, c, request, &out)
			}
		}
		return json.Marshal(out)
	}
	return conn.AnswerParallel(ctx, SweepSubject, parallelSweeps, handle)
}

// collect runs one collector and adds its results to out.
func (s Sweeper) collect(ctx context.Context, c machinesapi.Collector, request sweepRequest, out *SweepResult) {
	fail := func(err error) {
		if len(out.Errors) < maxListed {
			out.Errors = append(out.Errors, fmt.Sprintf("%s on %s: %.300s", c.Name, s.Process, err))
		}
	}
	found, err := c.Find(ctx)
	if err != nil {
		fail(err)
		return
	}
	for _, g := range found {
		item := SweepItem{Garbage: g}
		if c.Local {
			item.Node = survey.NodeOf(s.Process)
		}
		out.Found++
		out.Bytes += g.Bytes
		if request.shouldRemove(g) {
			if err := g.Remove(ctx); err != nil {
				fail(fmt.Errorf("remove %s %s: %w", g.Kind, g.ID, err))
			} else {
				item.Removed = true
				out.Removed++
				s.Log.Info("garbage removed", "kind", g.Kind, "id", g.ID, "reason", g.Reason)
			}
		}
		if len(out.Garbage) < maxListed {
			out.Garbage = append(out.Garbage, item)
		}
	}
}
