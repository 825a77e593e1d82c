// Package lambda stores functions, their versions and their settings.
package lambda

import (
	"context"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

// LeaseKey elects the node that completes changes to functions.
const LeaseKey = "lambda.functions"

const recordsLoop = "lambda.records"

// Module describes the service to every process.
func Module() domainapi.Module {
	return domainapi.Module{
		Name:   "lambda",
		Rights: map[rpc.Role]func(*rpc.Rights){rpc.Gateway: func(r *rpc.Rights) { r.AllowRead(Bucket) }},
	}
}

// Hosted returns what the gateway runs.
func (s *Service) Hosted() hosted.Service {
	var service hosted.Service
	if !s.inDaemon {
		service.Loops = map[string]func(context.Context) error{recordsLoop: s.records.Run}
	}
	return service
}

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{Loops: []domainapi.Loop{{Name: recordsLoop, Run: s.records.Run}}}
}
