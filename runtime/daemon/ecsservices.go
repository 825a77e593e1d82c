package daemon

import (
	"github.com/mulgadc/spinifex/domains/appscaling"
	"github.com/mulgadc/spinifex/domains/cloudmap"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ecs/ecsapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/domains/route53/route53api"
)

// lateRegistries lets ECS be wired before Cloud Map, which needs ECS and Route 53.
type lateRegistries struct{ ecsapi.Registries }

// aroundECS wires the services that follow those of ECS: auto scaling and Cloud Map.
func (p *process) aroundECS(host domainapi.Host, services ecsapi.Services, meter machinesapi.TaskMeter,
	zones route53api.Zones, late *lateRegistries) domainapi.Domains {
	discovery := cloudmap.New(cloudmap.Deps{Host: host, Services: services, Zones: zones})
	late.Registries = discovery
	scaling := appscaling.New(appscaling.Deps{Host: host, Services: services, Meter: meter, Period: p.cfg.AutoScaling.Period})
	return domainapi.Domains{discovery.Domain(), scaling.Domain()}
}
