// Package scheduler serves Amazon EventBridge Scheduler.
package scheduler

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// LeaseKey is the lease of the loop that fires schedules.
const LeaseKey = "scheduler.fire"

// Service is the running service.
type Service struct{}

// Module describes the service to every process.
func Module() domainapi.Module { return domainapi.Module{Name: "scheduler"} }

// Wire creates the daemon's Service.
func Wire(host domainapi.Host, lease *kvsync.Lease, work sqsapi.WorkQueues, ops []aws.Operation) *Service {
	return &Service{}
}

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain { return domainapi.Domain{} }
