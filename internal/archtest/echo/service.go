package echo

import (
	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

const (
	signingName = "echo"
	dimension   = "echo.echoes"
)

// Service carries out the operations. It is safe for concurrent use, and of use while its loops run.
type Service struct {
	host    domainapi.Host
	records *records.Records
}

// New makes a Service.
func New(host domainapi.Host) *Service {
	return &Service{host: host,
		records: records.New(records.Options{Bucket: host.Bucket(Bucket), Kinds: kinds(), Log: host.Log})}
}

// Domain is what the service is to the cloud.
func (s *Service) Domain() domainapi.Domain {
	d := domainapi.Domain{
		Operations: []aws.Operation{
			aws.NewOperation(signingName, "CreateEcho", true, nil,
				s.CreateEcho).Taking(aws.Use{Dimension: dimension, Amount: 1}),
			aws.NewOperation(signingName, "DescribeEchoes", false, nil, s.DescribeEchoes),
			aws.NewOperation(signingName, "DeleteEcho", true, nil, s.DeleteEcho),
		},
		Leases: []string{hearLease},
		Quotas: []quotaapi.Kind{{
			Dimension: dimension, Service: signingName, Title: "Echoes", Default: 20, Bucket: Bucket, Token: kindEcho,
			Denied: func(limit int64) *aws.Error {
				return aws.Errorf("EchoLimitExceeded", "The account may have %d echoes.", limit)
			},
		}},
	}
	if s != nil {
		d.Account = accountapi.Part{Name: signingName, Remove: accountapi.Records(s.host.Bucket(Bucket))}
		d.Names = names{s}
		d.Loops = []domainapi.Loop{{Name: "echo.records", Run: s.records.Run}, {Name: hearLease, Run: s.hear}}
	}
	return d
}
