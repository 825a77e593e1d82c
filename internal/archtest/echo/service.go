package echo

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// Service runs the operations. It is safe for concurrent use, and works while its loops run.
type Service struct {
	host    domainapi.Host
	lease   *kvsync.Lease
	records *records.Records
}

// New creates a Service. lease has the key LeaseKey.
func New(host domainapi.Host, lease *kvsync.Lease) *Service {
	return &Service{
		host:    host,
		lease:   lease,
		records: records.New(records.Options{Bucket: host.Bucket(Bucket), Kinds: kinds(), Log: host.Log}),
	}
}

func (s *Service) operations() []aws.Operation {
	oneEcho := aws.Use{Dimension: dimension, Amount: 1}
	create := aws.NewOperation(signingName, "CreateEcho", true, nil, s.CreateEcho).Taking(oneEcho)
	create.CallsAsCaller = true
	return []aws.Operation{
		create,
		aws.NewOperation(signingName, "DescribeEchoes", false, nil, s.DescribeEchoes),
		aws.NewOperation(signingName, "DeleteEcho", true, nil, s.DeleteEcho),
	}
}
