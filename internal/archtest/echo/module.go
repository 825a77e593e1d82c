package echo

import (
	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/foundation/aws"
)

const (
	// LeaseKey elects the node that hears echoes.
	LeaseKey = "echo.hear"

	signingName = "echo"
	dimension   = "echo.echoes"
)

// Module describes the service to every process, including those that do not run it.
func Module() domainapi.Module {
	var s Service
	return domainapi.Module{
		Name:       "echo",
		Operations: s.operations(),
		Quotas: []quotaapi.Kind{{
			Dimension: dimension, Service: signingName, Title: "Echoes", Default: 20, Bucket: Bucket, Token: kindEcho,
			Denied: func(limit int64) *aws.Error {
				return aws.Errorf("EchoLimitExceeded", "The account may have %d echoes.", limit)
			},
		}},
		RetireMarkers: []string{Bucket},
	}
}

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{
		Operations: s.operations(),
		Account:    accountapi.Part{Name: signingName, Remove: accountapi.Records(s.host.Bucket(Bucket))},
		Names:      names{s},
		Loops: []domainapi.Loop{
			{Name: "echo.records", Run: s.records.Run},
			{Name: LeaseKey, Run: s.hear},
		},
	}
}
