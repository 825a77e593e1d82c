package echo

import (
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/iam/accountapi"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

const (
	// LeaseKey elects the node that runs the workers.
	LeaseKey = "echo.hear"

	signingName = "echo"
)

// Module describes the service to every process, including those that do not run it.
func Module() domainapi.Module {
	var s Service
	return domainapi.Module{
		Name:          "echo",
		Operations:    s.operations(),
		Commands:      []domainapi.Command{{Name: supervisorCommand, InitOnly: true, Run: supervise}},
		RetireMarkers: []string{Bucket},
	}.WithResources(s.echoes().Descriptor())
}

// Domain returns what the daemon runs.
func (s *Service) Domain() domainapi.Domain {
	return domainapi.Domain{
		Operations: s.operations(),
		Account:    accountapi.Part{Name: signingName, Remove: s.removeAccount},
		Names:      names{s},
		Garbage:    []machinesapi.Collector{s.strayCollector()},
		Health:     []domainapi.HealthCheck{domainapi.CheckEventRelay("echo.events", s.records)},
		Loops: []domainapi.Loop{
			{Name: "echo.records", Run: s.records.Run},
			{Name: LeaseKey, Lease: s.lease, Run: s.runWorkers},
		},
	}.WithResources(s.echoes().Descriptor())
}
