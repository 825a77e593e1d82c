package cloudtrail

import (
	"context"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/cloudtrail"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
)

// Deps are what a Service needs.
type Deps struct {
	// Look reads the log from its end, such as (*auditlog.Log).Look.
	Look func(context.Context, auditlog.Back) ([]auditlog.Event, uint64, error)
	// Sealer makes the tokens of further pages; every process of the cloud has the same key.
	Sealer resource.Sealer
}

// Service carries out the operations. It is safe for concurrent use.
type Service struct{ deps Deps }

// New makes a Service.
func New(deps Deps) *Service { return &Service{deps} }

// Operations is the table of the operations. With a nil Service it is the metadata alone.
func Operations(s *Service) []aws.Operation {
	return []aws.Operation{aws.NewOperation("cloudtrail", api.OpLookupEvents, false, nil, s.LookupEvents)}
}
