package execution

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ecr/ecrapi"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/domains/logs/logsapi"
	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

// Deps are the services that sandboxes depend on.
type Deps struct {
	Catalog  lambdaapi.Catalog
	Networks lambdaapi.Networks
	Sessions stsapi.Sessions
	Images   ecrapi.Images
	Logs     logsapi.Writer
}

// Service is the daemon's side of lambdaapi.Cloud.
type Service struct {
	host domainapi.Host
	deps Deps
}

// Module grants the agents their calls.
func Module() domainapi.Module {
	return domainapi.Module{Name: "execution", Calls: []rpc.Declaration{launchCall, logsCall}}
}

// New creates the Service of a daemon.
func New(host domainapi.Host, deps Deps) *Service { return &Service{host: host, deps: deps} }

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{Loops: []domainapi.Loop{
		domainapi.Serve("lambda.launches", s.host.RPC, launchCall, s.serveLaunch),
		domainapi.Serve("lambda.logs", s.host.RPC, logsCall, s.putLogs),
	}}
}
