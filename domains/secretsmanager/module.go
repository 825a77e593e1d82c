package secretsmanager

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/hosted"
)

// Module describes Secrets Manager. It has no quota, because that would let gateways read the bucket of secrets.
func Module() domainapi.Module {
	var s Service
	return domainapi.Module{
		Name:       "secretsmanager",
		Operations: s.operations(),
		Taggable:   s.taggable(),
		Gateway: func(domainapi.Host) hosted.Service {
			return hosted.Service{Operations: []aws.Operation{batchOperation()}}
		},
		RetireMarkers: []string{Bucket},
	}
}

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{
		Operations: s.operations(),
		Taggable:   s.taggable(),
		Account:    accountapi.Part{Name: signingName, Remove: accountapi.Records(s.host.Bucket(Bucket))},
		Loops: []domainapi.Loop{
			{Name: "secrets.records", Run: s.records.Run},
			{Name: "secrets.purge", Run: s.runPurge},
		},
	}
}

func (s *Service) taggable() []taggingapi.Kind {
	return []taggingapi.Kind{{
		Type: "secretsmanager:secret", Tag: "secretsmanager:TagResource", Untag: "secretsmanager:UntagResource",
		List: s.listTagged, Change: s.changeTags,
	}}
}
