package domainapi

import (
	"context"
	"log/slog"
	"time"

	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/iam/iamapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/seal"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

// Host is what every domain gets of its process.
type Host struct {
	// Bucket returns the process's one handle of a bucket for records.
	Bucket func(name string) *kvstore.Bucket
	// Lease returns the process's lease of that key, one of Domain.Leases.
	Lease func(key string) *kvsync.Lease
	// Blobs is the cloud's object store, the same on every node.
	Blobs objectstore.Store
	// Principals binds the policies of resources to the users and roles that they name.
	Principals iamapi.Principals
	// Calls runs this service's calls to other services. See Client.
	Calls aws.Invoker
	// Sealer has the key that all nodes of the cloud share.
	Sealer *seal.Sealer
	// Region is the cloud's, such as "us-east-1", BaseDomain its own domain, such as "spinifex.internal".
	Region, BaseDomain string
	Log                *slog.Logger
	// Observe is told of each pass of a loop, for metrics. It does not block.
	Observe func(loop string, err error, took time.Duration)
}

// Client returns a client for calling other services as an identity.
func (h Host) Client(as aws.Identity) aws.Client { return aws.NewClient(h.Calls, as) }

// Domain is what a service is to the cloud. That of a nil service has Operations, Leases, Quotas and Taggable, whose
// functions must not be called.
type Domain struct {
	// Operations are what the service answers.
	Operations []aws.Operation
	// Leases are the keys of those that elect the service's leaders.
	Leases []string
	// Quotas are what an account may have so much of, Taggable the kinds of resources that have tags.
	Quotas   []quotaapi.Kind
	Taggable []taggingapi.Kind
	// Account is what the service does when accounts come and go; one without a name does nothing.
	Account accountapi.Part
	// Names are those that the service has in the platform's DNS zone; nil has none.
	Names dnsapi.Source
	// BlobOwners tell the sweep which blobs the service still needs.
	BlobOwners []objectstore.Owner
	// Garbage finds what the service has left behind, for the sweep.
	Garbage []machinesapi.Collector
	// Health finds the resources that do not work, for the doctor and the metrics.
	Health []HealthCheck
	// Loops run as long as the process.
	Loops []Loop
}

// Loop is a named function that runs until its context ends. One that elects a leader has the name of its lease.
type Loop struct {
	Name string
	Run  func(ctx context.Context) error
}
