// Package lambda stores functions, their versions and their settings.
package lambda

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// LeaseKey elects the node that completes changes to functions.
const LeaseKey = "lambda.functions"

// Service is the running service.
type Service struct{}

// Module describes the service to every process.
func Module() domainapi.Module { return domainapi.Module{Name: "lambda"} }

// New creates the Service that a gateway and a daemon share. lease is nil without a daemon.
func New(host domainapi.Host, lease *kvsync.Lease) *Service { return &Service{} }

// Catalog returns the reader of functions.
func (s *Service) Catalog() lambdaapi.Catalog { return nil }

// Hosted returns what the gateway runs.
func (s *Service) Hosted() hosted.Service { return hosted.Service{} }

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain { return domainapi.Domain{} }
