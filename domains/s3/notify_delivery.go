package s3

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/sqs/sqsapi"
)

// DeliverThrough returns the daemon's loops that deliver bucket notifications.
func (s *Service) DeliverThrough(work sqsapi.WorkQueues) domainapi.Domain { return domainapi.Domain{} }
