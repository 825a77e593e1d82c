package status

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
	"github.com/mulgadc/spinifex/runtime/health"
	"github.com/mulgadc/spinifex/runtime/status/finding"
	"github.com/mulgadc/spinifex/runtime/status/survey"
)

const (
	// healthSubject is where a daemon runs the health checks of the services on request.
	healthSubject = "spinifex.health.check"
	// healthWait allows for a periodic run that is in progress when the request arrives.
	healthWait = 2*health.CheckTimeout + time.Second
	// localWait is how much longer than the first daemon the others may take.
	localWait = 3 * time.Second
)

var errSlowDaemon = errors.New("it did not respond in time")

type healthRequest struct {
	Process string `json:"process"`
}

type healthResponse struct {
	Results []health.Result `json:"results"`
}

// ServeHealthChecks runs the health checks whenever a doctor asks this process, until ctx ends.
func ServeHealthChecks(ctx context.Context, conn *messaging.Conn, process string, monitor *health.Monitor) error {
	isOwner := func(request healthRequest) bool { return request.Process == process }
	check := func(ctx context.Context, _ healthRequest) (healthResponse, error) {
		results, err := monitor.Check(ctx)
		return healthResponse{Results: results}, err
	}
	return rpc.ServeOwner(ctx, conn, healthSubject, isOwner, check)
}

// resourceFindings reports the problems of the services' resources, or why they could not be checked.
func (s *ClusterStatus) resourceFindings(ctx context.Context, conn *messaging.Conn) []finding.Finding {
	// The daemon that has run longest knows best how long each problem has lasted.
	daemons := slices.SortedFunc(slices.Values(s.healthCheckers), func(a, b survey.ProcessInfo) int {
		return a.Started.Compare(b.Started)
	})
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	responses := make([]func() (healthResponse, error), len(daemons))
	for i, daemon := range daemons {
		request := healthRequest{Process: daemon.Process}
		responses[i] = sync.OnceValues(func() (healthResponse, error) {
			return rpc.CallOwner[healthResponse](ctx, conn, healthSubject, daemon.Process, request, healthWait)
		})
		go responses[i]()
	}
	var first healthResponse
	err := errors.New(noHealthChecks)
	for _, await := range responses {
		if first, err = await(); err == nil {
			break
		}
	}
	if err != nil {
		return []finding.Finding{finding.Faultf(finding.RemedyStatus,
			"databases, services, instances and other resources could not be checked: %v", err)}
	}
	found := healthFindings(first.Results)
	defer time.AfterFunc(localWait, func() { cancel(errSlowDaemon) }).Stop()
	for i, await := range responses {
		response, err := await()
		if err != nil {
			found = append(found, finding.Warningf(finding.RemedyStatus,
				"the table and queue logs on %s could not be checked: %v", daemons[i].Node, err))
		}
		found = addLocalFindings(found, daemons[i].Node, response.Results)
	}
	return found
}

// addLocalFindings adds the problems that only one node's daemon can see.
func addLocalFindings(found []finding.Finding, node string, results []health.Result) []finding.Finding {
	shared := func(r health.Result) bool { return !r.Local }
	for _, f := range healthFindings(slices.DeleteFunc(results, shared)) {
		known := slices.IndexFunc(found, func(other finding.Finding) bool {
			return other.Check == f.Check && other.Account == f.Account && other.Resource == f.Resource
		})
		switch {
		case known < 0 && f.Resource == "":
			// A daemon that has just started may be unable to check yet.
			f.Fault, f.What = false, "on "+node+", "+f.What
			found = append(found, f)
		case known < 0:
			found = append(found, f)
		case f.Fault && f.Resource != "" && !found[known].Fault:
			found[known] = f
		}
	}
	return found
}

const remedyListed = "fix the listed findings, then run spinifex doctor again"

// healthFindings converts the results of health checks to findings. A check lists a limited number of problems, so
// one more finding counts the rest.
func healthFindings(results []health.Result) []finding.Finding {
	var found []finding.Finding
	for _, result := range results {
		unlisted := 0
		for _, count := range result.Counts {
			unlisted += count
		}
		unlistedFaults := unlisted - result.Counts[domainapi.Notice]
		for _, p := range result.Problems {
			f := finding.Finding{
				Fault:    p.Severity != domainapi.Notice,
				What:     p.Resource + " " + p.Detail,
				Remedy:   p.Remedy,
				Check:    result.Check,
				Account:  p.Account,
				Resource: p.Resource,
			}
			if p.Account != "" {
				f.What = "account " + p.Account + ": " + f.What
			}
			found = append(found, f)
			unlisted--
			if f.Fault {
				unlistedFaults--
			}
		}
		if unlisted > 0 {
			found = append(found, finding.Finding{
				Fault: unlistedFaults > 0,
				What: fmt.Sprintf("%s has %d more findings, of which %d are faults",
					result.Check, unlisted, unlistedFaults),
				Remedy: remedyListed,
				Check:  result.Check,
			})
		}
		if result.Error != "" {
			f := finding.Faultf(finding.RemedyAudit, "%s could not be checked: %s", result.Check, result.Error)
			f.Check = result.Check
			found = append(found, f)
		}
	}
	return found
}
