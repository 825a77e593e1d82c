package daemon

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/mulgadc/spinifex/domains/all"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ecs"
	"github.com/mulgadc/spinifex/domains/secretsmanager"
	"github.com/mulgadc/spinifex/domains/ssm"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
)

// hostedServices are those that run, in whole or in part, in the gateway. What they read and write needs a line in
// rights. host has no leases.
func (p *process) hostedServices(host domainapi.Host) []hosted.Service {
	return []hosted.Service{
		p.consoleInGateway(host),
		p.issuersInGateway(),
		logsInGateway(),
		p.newECR(host).Hosted(),
		p.sessionsInGateway(),
		ecs.ExecInGateway(),
		secretsmanager.InGateway(),
		ssm.InGateway(),
		p.newOchre(host, nil).Hosted(),
		{Operations: p.newS3(host).Domain().Operations},
	}
}

// inGateway merges the hosted services. Its Operations are all that are served, with handlers for the gateway's own.
func (p *process) inGateway(host domainapi.Host) (hosted.Service, error) {
	merged := hosted.Service{
		Operations: all.Operations(), BodyLimits: map[string]int64{}, Loops: map[string]func(context.Context) error{},
	}
	own := map[[2]string]aws.Operation{}
	for _, s := range p.hostedServices(host) {
		for _, op := range p.disks.guard(s.Operations) {
			own[[2]string{op.Service, op.Name}] = op
		}
		merged.Mounts = append(merged.Mounts, s.Mounts...)
		maps.Copy(merged.BodyLimits, s.BodyLimits)
		maps.Copy(merged.Loops, s.Loops)
	}
	for i, op := range merged.Operations {
		if !op.InGateway && op.Guard == nil && !own[[2]string{op.Service, op.Name}].InGateway {
			continue
		}
		var ok bool
		if merged.Operations[i], ok = own[[2]string{op.Service, op.Name}]; !ok {
			return merged, fmt.Errorf("%s of %s runs in the gateway, but no hosted service has it", op.Name, op.Service)
		}
	}
	return merged, nil
}

// inDaemon leaves out the gateway's operations.
func inDaemon(operations []aws.Operation) []aws.Operation {
	return slices.DeleteFunc(operations, func(op aws.Operation) bool { return op.InGateway })
}

func loopsOf(s hosted.Service) (loops []domainapi.Loop) {
	for _, name := range slices.Sorted(maps.Keys(s.Loops)) {
		loops = append(loops, domainapi.Loop{Name: name, Run: s.Loops[name]})
	}
	return loops
}
