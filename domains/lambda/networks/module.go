package networks

import (
	"context"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// LeaseKey elects the node that removes unused network interfaces.
const LeaseKey = "lambda.networks"

// Functions lists the stored functions.
type Functions interface {
	// Versions returns every version of every account's functions. The list is complete or an error.
	Versions(ctx context.Context) ([]*lambdaapi.Version, error)
	// Watch calls changed, which must not block, whenever a version may have changed, until ctx ends.
	Watch(ctx context.Context, changed func()) error
}

// EC2 has the interfaces.
type EC2 interface {
	ec2api.Networks
	// ServiceSubnet returns the subnet for guests outside any account's VPC.
	ServiceSubnet(ctx context.Context) (*ec2api.Subnet, error)
}

// Deps are the services that networks need.
type Deps struct {
	// Home is the bucket of the functions. It holds the sweeper's fence.
	Home      *kvstore.Bucket
	Functions Functions
	EC2       EC2
	// Nodes returns the nodes that run agents, with their zones.
	Nodes func(ctx context.Context) ([]machinesapi.Node, error)
	// Registered reports whether a node is a member of the cloud, even if it is down.
	Registered func(ctx context.Context, node string) (bool, error)
}

// Service is the running service.
type Service struct {
	host  domainapi.Host
	lease *kvsync.Lease
	deps  Deps
}

// Module describes the service to every process.
func Module() domainapi.Module { return domainapi.Module{Name: "networks"} }

// Wire creates the Service of a daemon.
func Wire(host domainapi.Host, lease *kvsync.Lease, deps Deps) *Service {
	return &Service{host: host, lease: lease, deps: deps}
}

// Networks returns the interface for launches.
func (s *Service) Networks() lambdaapi.Networks { return s }

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{
		Account: accountapi.Part{Name: LeaseKey, Remove: s.removeAccount},
		Health:  []domainapi.HealthCheck{{Name: "lambda.networks", Find: s.findBrokenConfigs}},
		Loops:   []domainapi.Loop{{Name: LeaseKey, Lease: s.lease, Run: s.runSweeper}},
	}
}
