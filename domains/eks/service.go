package eks

import (
	"context"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/eks/addons"
	"github.com/mulgadc/spinifex/domains/eks/controlplane"
	"github.com/mulgadc/spinifex/domains/eks/storage"
	"github.com/mulgadc/spinifex/domains/elbv2/elbv2api"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/sts/stsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	iamtypes "github.com/mulgadc/spinifex/foundation/aws/api/iam"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	// LeasePrefix is that of the leases of reconcilers and teardowns, and ClustersLoop the loop that campaigns for them.
	LeasePrefix  = "eks.cluster."
	ClustersLoop = "eks.clusters"

	// owner marks the service's machines and interfaces.
	owner = controlplane.Owner
)

// Principals finds users and roles.
type Principals interface {
	GetRole(context.Context, *aws.Call, *iamtypes.GetRoleRequest) (*iamtypes.GetRoleResponse, error)
	GetUser(context.Context, *aws.Call, *iamtypes.GetUserRequest) (*iamtypes.GetUserResponse, error)
}

// Networks is EC2. Its Domain has the operations that make VPCs and security groups.
type Networks interface {
	ec2api.Networks
	addons.Networks
	Domain() domainapi.Domain
	// AllResources returns the records of every account. They are complete or an error.
	AllResources(ctx context.Context) ([]*records.Snapshot, error)
}

// Deps are what the service needs; all are required.
type Deps struct {
	domainapi.Host
	// Leases is the process's group of LeasePrefix.
	Leases     *kvsync.LeaseGroup
	Machines   machinesapi.Machines
	Storage    storage.Volumes
	Networks   Networks
	Stacks     elbv2api.Stacks
	Sessions   stsapi.Sessions
	Principals Principals
	Stores     controlplane.Stores
	// Admit carries out an operation within the account's quotas.
	Admit func(ctx context.Context, call *aws.Call, op aws.Operation, in any) (any, error)
	// Releases are those of Kubernetes, such as "1.34.3", one of each minor version and the newest first.
	Releases []string
	// SupportEnds are ends of standard support by release, which go before the built-in calendar. It may be nil.
	SupportEnds map[string]time.Time
	// IssuerBase and a cluster's ID make the URL of its issuer.
	IssuerBase string
	// CloudCA is the PEM certificate that the clients of the gateway trust.
	CloudCA []byte
	// Zones are the names of the availability zones.
	Zones []string
	// ControlPlanes is how many a new cluster gets.
	ControlPlanes int
	// PoliciesEnabled reports whether all daemons know enableNetworkPolicy. An earlier one would turn enforcement off.
	PoliciesEnabled func() bool
}

// Service carries out the operations. It is safe for concurrent use, and of use while its loops run.
type Service struct {
	Deps
	records *records.Records
	// changed wakes the dispatcher, renamed the watch of the endpoints' names.
	changed, renamed <-chan struct{}
	// teardowns has a value for each pass of a teardown that is under way.
	teardowns chan none
}

// New makes a Service.
func New(deps Deps) *Service {
	dispatch, changed := reconciler.NewWake()
	rename, renamed := reconciler.NewWake()
	return &Service{
		Deps: deps, changed: changed, renamed: renamed, teardowns: make(chan none, parallelTeardowns),
		records: records.New(records.Options{
			Bucket: deps.Bucket(Bucket), Kinds: kinds(), Log: deps.Log, Changed: func(string) { dispatch(); rename() },
		}),
	}
}

// callEC2 carries out an operation of EC2 in an account, whatever its policies and quotas say.
func (s *Service) callEC2(ctx context.Context, account, operation string, in any) (any, error) {
	all := s.Networks.Domain().Operations
	o := all[slices.IndexFunc(all, func(o aws.Operation) bool { return o.Name == operation })]
	return o.Handler(ctx, &aws.Call{Account: account, Region: s.Region}, in)
}
