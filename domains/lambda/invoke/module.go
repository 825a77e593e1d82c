// Package invoke routes invocations to the nodes' sandboxes.
package invoke

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/lambda"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// LeaseKey elects the node that divides concurrency among the nodes.
const LeaseKey = "lambda.concurrency"

// Service is the running service.
type Service struct{}

// Module describes the service to every process.
func Module() domainapi.Module { return domainapi.Module{Name: "invoke"} }

// New creates the Service that a gateway and a daemon share. lease is nil without a daemon.
func New(host domainapi.Host, lease *kvsync.Lease, functions *lambda.Service, events lambdaapi.EventQueue) *Service {
	return &Service{}
}

// Invoker returns the interface for callers that have authorized an invocation themselves.
func (s *Service) Invoker() lambdaapi.Invoker { return nil }

// Hosted returns what the gateway runs.
func (s *Service) Hosted() hosted.Service { return hosted.Service{} }

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain { return domainapi.Domain{} }
