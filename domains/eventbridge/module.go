// Package eventbridge serves Amazon EventBridge.
package eventbridge

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// LeaseKey is the lease of the loop that routes the services' events and fires scheduled rules.
const LeaseKey = "eventbridge.route"

// Service is the running service.
type Service struct{}

// Module describes the service to every process.
func Module() domainapi.Module { return domainapi.Module{Name: "eventbridge"} }

// Wire creates the daemon's Service.
func Wire(host domainapi.Host, lease *kvsync.Lease, work sqsapi.WorkQueues, logs any) *Service {
	return &Service{}
}

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain { return domainapi.Domain{} }
