// Package sqs serves Amazon SQS.
package sqs

import (
	"github.com/nats-io/nats.go/jetstream"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

const (
	// LeasePrefix starts the key of each log's lease.
	LeasePrefix = "sqs.log."
	// LogsLoop names the loop that campaigns for those leases. It does not run on a drained node.
	LogsLoop = "sqs.logs"
)

// Deps are what the service needs besides the Host.
type Deps struct {
	JetStream jetstream.JetStream
	Size      clustersize.Size
}

// Service is the running service.
type Service struct{}

// Module describes the service to every process.
func Module() domainapi.Module { return domainapi.Module{Name: "sqs"} }

// Wire creates the daemon's Service.
func Wire(host domainapi.Host, leases *kvsync.LeaseGroup, deps Deps) (*Service, error) {
	return &Service{}, nil
}

// Work returns the queues of other services' background work.
func (s *Service) Work() sqsapi.WorkQueues { return nil }

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain { return domainapi.Domain{} }
