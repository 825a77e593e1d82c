// Package sns serves Amazon SNS.
package sns

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
)

// Service is the running service.
type Service struct{}

// Module describes the service to every process.
func Module() domainapi.Module { return domainapi.Module{Name: "sns"} }

// Wire creates the daemon's Service.
func Wire(host domainapi.Host, work sqsapi.WorkQueues) *Service { return &Service{} }

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain { return domainapi.Domain{} }
