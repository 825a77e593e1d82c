package ec2

import (
	"github.com/mulgadc/spinifex/domains/ec2/internal/core"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ec2"
)

func planCreateTags(p *core.Planner, in *api.CreateTagsRequest) {
	p.UseAll(in.Resources)
}

func planDeleteTags(p *core.Planner, in *api.DeleteTagsRequest) {
	p.UseAll(in.Resources)
}
