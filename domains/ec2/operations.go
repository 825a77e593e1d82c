package ec2

import (
	"slices"

	"github.com/mulgadc/spinifex/domains/ec2/instance"
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	"github.com/mulgadc/spinifex/domains/ec2/volume"
	"github.com/mulgadc/spinifex/domains/ec2/vpc"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
)

// Operations returns the operation table. With a nil Service it returns only the metadata.
func Operations(s *Service) []aws.Operation {
	if s == nil {
		s = &Service{}
	}
	table := slices.Concat(
		vpc.Operations(s.vpcService),
		instance.Operations(s.instanceService),
		tagOperations(s),
		volume.Operations(s.volumeService),
	)
	for i := range table {
		table[i].ARN = core.ARNOfID
	}
	return table
}

func tagOperations(s *Service) []aws.Operation {
	return []aws.Operation{
		core.Operation(api.OpCreateTags, core.Writes, "Resources Tags", s.CreateTags, planCreateTags),
		core.Operation(api.OpDeleteTags, core.Writes, "Resources Tags", s.DeleteTags, planDeleteTags),
		core.Operation(api.OpDescribeTags, core.Reads, "", s.DescribeTags, core.AnyResource),
	}
}
