// Package mappings invokes functions with the messages of SQS queues.
package mappings

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// LeaseKey elects the node that polls the queues.
const LeaseKey = "lambda.mappings"

// Service is the running service.
type Service struct{}

// Module describes the service to every process.
func Module() domainapi.Module { return domainapi.Module{Name: "mappings"} }

// Wire creates the Service of a daemon.
func Wire(host domainapi.Host, lease *kvsync.Lease, catalog lambdaapi.Catalog, invoker lambdaapi.Invoker) *Service {
	return &Service{}
}

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain { return domainapi.Domain{} }
