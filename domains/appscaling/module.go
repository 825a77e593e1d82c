package appscaling

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ecs/ecsapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/tagging/taggingapi"
	api "github.com/mulgadc/spinifex/foundation/aws/api/applicationautoscaling"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// Module describes Application Auto Scaling.
func Module() domainapi.Module {
	var s Service
	return domainapi.Module{
		Name:          "appscaling",
		Operations:    s.operations(),
		Taggable:      s.taggable(),
		RetireMarkers: []string{Bucket},
	}
}

// Wire creates the daemon's Service.
func Wire(host domainapi.Host, lease *kvsync.Lease, services ecsapi.Services, meter machinesapi.TaskMeter) *Service {
	return New(Deps{Host: host, Lease: lease, Services: services, Meter: meter, Period: host.Config.AutoScaling.Period})
}

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{
		Operations: s.operations(),
		Taggable:   s.taggable(),
		Account:    accountapi.Part{Name: "appscaling", Remove: accountapi.Records(s.deps.Host.Bucket(Bucket))},
		Loops: []domainapi.Loop{
			{Name: "appscaling.records", Run: s.records.Run},
			{Name: LeaseKey, Run: s.track},
		},
	}
}

func (s *Service) taggable() []taggingapi.Kind {
	return []taggingapi.Kind{{
		Type:   api.Service + ":scalable-target",
		Tag:    api.Service + ":TagResource",
		Untag:  api.Service + ":UntagResource",
		List:   s.listTagged,
		Change: s.changeTags,
	}}
}
