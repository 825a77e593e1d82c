package machines

import (
	"context"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/ceph/cephapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

// suspectGrace is how long a busy host may keep failing a check before that is a fault.
const suspectGrace = 5 * time.Minute

// findBrokenHosts reports the kinds of work that nodes are set up for and cannot do.
func (s *Service) findBrokenHosts(ctx context.Context) ([]domainapi.Problem, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	ceph, err := cephapi.ReadState(ctx, s.host.Bucket(cephapi.Bucket)) // the other findings do not depend on it
	var problems []domainapi.Problem
	for _, node := range v.candidates(nil) {
		if !node.Unreachable {
			problems = append(problems, hostProblems(node.Node, ceph.Enabled)...)
		}
	}
	return problems, err
}

func hostProblems(node machinesapi.Node, cephEnabled bool) []domainapi.Problem {
	checks := node.Checks
	// An earlier release reports no checks, but it does report the packages that it lacks.
	untried := node.Check(machinesapi.WorkReplicated).State == machinesapi.CheckUnknown
	if untried && cephEnabled && node.RBDFault != "" {
		checks = append(slices.Clone(checks), machinesapi.Check{
			Work:   machinesapi.WorkReplicated,
			State:  machinesapi.CheckBroken,
			Cause:  node.RBDFault,
			Remedy: "install the missing packages on the node",
		})
	}
	var problems []domainapi.Problem
	for _, check := range checks {
		p := domainapi.Problem{Resource: "node " + node.Name + " (" + string(check.Work) + ")", Remedy: check.Remedy}
		switch check.State {
		case machinesapi.CheckBroken:
			p.Severity = domainapi.Critical
			p.Detail = check.Failure()
		case machinesapi.CheckSuspect:
			p.Severity = domainapi.Warning
			p.Detail = "failed its last attempt to " + check.Work.Action() + ": " + check.Cause
			p.Grace = suspectGrace
		default:
			continue
		}
		problems = append(problems, p)
	}
	return problems
}
