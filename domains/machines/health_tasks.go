package machines

import (
	"context"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines/lifecycle"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

// findTaskFaults reports the nodes that run system containers, but run tasks without user namespaces or refuse them.
// These are notices: the operator may have chosen such a host, and no resource has failed.
func (s *Service) findTaskFaults(ctx context.Context) ([]domainapi.Problem, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	var problems []domainapi.Problem
	for node := range v.agents {
		beat, _ := v.heartbeat(node)
		if beat == nil || v.outage(node) != nil || slices.Index(beat.Offer.Drivers, "container") != 0 {
			continue
		}
		p := domainapi.Problem{Resource: "node " + node, Severity: domainapi.Notice, Remedy: "spinifex machines nodes"}
		if _, cause, found := strings.Cut(beat.Offer.Fault, lifecycle.UnisolatedTasks); found {
			p.Detail = "runs ECS tasks without user namespaces, so their root is the host's root: " + cause
			p.Remedy = "upgrade the kernel or move the data directory, then restart spinifex"
		} else if _, cause, found := strings.Cut("; "+beat.Offer.Fault, "; "+machinesapi.TaskDriver+": "); found {
			p.Detail = "refuses ECS tasks: " + cause
		} else {
			continue
		}
		problems = append(problems, p)
	}
	return problems, nil
}
