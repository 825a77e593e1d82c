package daemon

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ecr"
)

// newECR returns the process's one registry, which its daemon and its gateway share.
func (p *process) newECR(host domainapi.Host) *ecr.Service {
	if p.domains.ecr == nil {
		p.domains.ecr = ecr.New(host)
	}
	return p.domains.ecr
}

// servesRegistry lets the gateway carry out ECR's operations.
func (t *table) servesRegistry() {
	t.reads(ecr.Bucket)
	t.writes(ecr.Bucket, ">")
}
