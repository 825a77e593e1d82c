package cloudtrail

import (
	"context"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudtrail"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// Deps are what a Service needs.
type Deps struct {
	// Look reads the log from its end, such as (*auditlog.Log).Look.
	Look func(context.Context, auditlog.Back) ([]auditlog.Event, uint64, error)
	// Sealer makes the tokens of further pages; every process of the cloud has the same key.
	Sealer resource.Sealer
}

// Service carries out the operations. It is safe for concurrent use.
type Service struct {
	deps Deps

	// The rest serves trails, and is set only by Wire.
	host    domainapi.Host
	lease   *kvsync.Lease
	home    *kvstore.Bucket
	log     *auditlog.Log
	records *records.Records
}

// New returns a Service that has the event history, but no trails.
func New(deps Deps) *Service { return &Service{deps: deps} }

// Operations returns the operations on the event history. With a nil Service they are metadata.
func Operations(s *Service) []aws.Operation {
	return []aws.Operation{onAccount(operation(api.OpLookupEvents, reads, s.LookupEvents))}
}
