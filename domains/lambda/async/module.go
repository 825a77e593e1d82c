// Package async stores asynchronous invocations and runs them with retries.
package async

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
)

// Service is the running service.
type Service struct{}

// Module describes the service to every process.
func Module() domainapi.Module { return domainapi.Module{Name: "async"} }

// New creates the Service that a gateway and a daemon share.
func New(host domainapi.Host, catalog lambdaapi.Catalog) *Service { return &Service{} }

// Queue returns the interface that accepts events.
func (s *Service) Queue() lambdaapi.EventQueue { return nil }

// Domain returns what the daemon runs.
func (s *Service) Domain(work sqsapi.WorkQueues, invoker lambdaapi.Invoker) domainapi.Domain {
	return domainapi.Domain{}
}
