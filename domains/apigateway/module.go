// Package apigateway serves the HTTP APIs of Amazon API Gateway.
package apigateway

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
)

// Service is the running service.
type Service struct{}

// Module describes the service to every process.
func Module() domainapi.Module { return domainapi.Module{Name: "apigateway"} }

// New creates the Service that a gateway and a daemon share.
func New(host domainapi.Host) *Service { return &Service{} }

// Hosted returns what the gateway runs.
func (s *Service) Hosted() hosted.Service { return hosted.Service{} }

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain { return domainapi.Domain{} }
