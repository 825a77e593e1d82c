package daemon

import (
	"context"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/operator"
)

// newMachines makes the control plane of machines, which also schedules the sweep.
func (p *process) newMachines(host domainapi.Host) (*machines.Service, error) {
	var service *machines.Service
	service = machines.New(machines.Deps{
		Host: host, Strategy: machinesapi.Strategy(p.cfg.Machines.Placement), Ask: p.conn.AskOwner, Locks: p.sync,
		SweepEvery: p.cfg.GC.Interval, Streams: p.daemonStreams,
		Registered: func(ctx context.Context, node string) (bool, error) {
			return cluster.Registered(ctx, p.bucket(messaging.NodesBucket), node)
		},
		Sweep: func(ctx context.Context) error {
			return operator.PeriodicSweep(ctx, p.conn, service, p.bucket, p.log)
		},
	})
	return service, service.Measure(p.tel.Meter("domains/machines"))
}

// answerSweeps runs this process's collectors when a sweep asks for them.
func (p *process) answerSweeps(collectors []machinesapi.Collector) domainapi.Loop {
	sweeper := operator.Sweeper{Process: p.name, Collectors: collectors, Log: p.log}
	return domainapi.Loop{Name: "gc.collect", Run: func(ctx context.Context) error { return sweeper.Run(ctx, p.conn) }}
}
