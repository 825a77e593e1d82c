// Package urls serves function URLs.
package urls

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/lambda"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
)

// Service is the running service.
type Service struct{}

// Module describes the service to every process.
func Module() domainapi.Module { return domainapi.Module{Name: "urls"} }

// New creates the Service that a gateway and a daemon share.
func New(host domainapi.Host, functions *lambda.Service, invoker lambdaapi.Invoker) *Service {
	return &Service{}
}

// Hosted returns what the gateway runs.
func (s *Service) Hosted() hosted.Service { return hosted.Service{} }

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain { return domainapi.Domain{} }
