// Package networks manages the network interfaces of functions.
package networks

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/lambda"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// LeaseKey elects the node that removes unused network interfaces.
const LeaseKey = "lambda.networks"

// Service is the running service.
type Service struct{}

// Module describes the service to every process.
func Module() domainapi.Module { return domainapi.Module{Name: "networks"} }

// Deps are the services that networks need.
type Deps struct{ Functions *lambda.Service }

// Wire creates the Service of a daemon.
func Wire(host domainapi.Host, lease *kvsync.Lease, deps Deps) *Service { return &Service{} }

// Networks returns the interface for launches.
func (s *Service) Networks() lambdaapi.Networks { return nil }

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain { return domainapi.Domain{} }
