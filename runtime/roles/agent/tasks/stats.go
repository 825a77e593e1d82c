package tasks

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/providers/container/runc"
)

const (
	// statsPeriod is the least time between two readings, as with Docker.
	statsPeriod = time.Second
	// firstStatsPeriod is how long a request waits if there is no earlier reading to compare with.
	firstStatsPeriod = 250 * time.Millisecond
)

// containerStats is a container's statistics in Docker's format, with the network rates that ECS adds.
type containerStats struct {
	*runc.Usage
	ID      string        `json:"id"`
	Name    string        `json:"name"`
	PreRead time.Time     `json:"preread"`
	PreCPU  runc.CPUUsage `json:"precpu_stats"`
	Rates   *networkRates `json:"network_rate_stats,omitempty"`
	// Docker has these two on Linux too, but fills them only on Windows.
	NumProcs int      `json:"num_procs"`
	Storage  struct{} `json:"storage_stats"`

	// started tells the runs of a container apart: a restart resets its counters.
	started time.Time
}

type networkRates struct {
	Received float64 `json:"rx_bytes_per_sec"`
	Sent     float64 `json:"tx_bytes_per_sec"`
}

// statsCache has the last reading of each container. Readings are taken on request, because most tasks never ask.
type statsCache struct {
	mu   sync.Mutex
	last [machinesapi.MaxContainers]*containerStats
}

// currentStats returns the statistics of the containers, nil for those that do not run.
func (s *supervisor) currentStats(ctx context.Context) []*containerStats {
	s.stats.mu.Lock()
	defer s.stats.mu.Unlock()
	last := s.stats.last[:len(s.spec.Containers)]
	for i := range last {
		last[i] = s.readStats(i, last[i])
	}
	first := func(c *containerStats) bool { return c != nil && c.PreRead.IsZero() }
	if slices.ContainsFunc(last, first) && retry.Sleep(ctx, firstStatsPeriod) == nil {
		for i := range last {
			last[i] = s.readStats(i, last[i])
		}
	}
	return slices.Clone(last)
}

// readStats returns a new reading that refers to the last one, or the last one if it is complete and recent.
func (s *supervisor) readStats(i int, last *containerStats) *containerStats {
	status := s.snapshot().Containers[i]
	if status.State != machinesapi.Running {
		return nil
	}
	if last != nil && !last.started.Equal(status.Started) {
		last = nil
	}
	if last != nil && !last.PreRead.IsZero() && time.Since(last.Read).Abs() < statsPeriod {
		return last
	}
	usage, err := s.runtime.Usage(s.id(i))
	if err != nil {
		return nil
	}
	maps.DeleteFunc(usage.Networks, func(device string, _ runc.NetworkUsage) bool { return !s.reportsDevice(device) })
	stats := &containerStats{Usage: usage, ID: s.id(i), Name: status.Name, started: status.Started}
	if last != nil {
		stats.PreRead = last.Read
		stats.PreCPU = last.CPU
		stats.Rates = ratesBetween(last.Usage, usage)
	}
	return stats
}

// reportsDevice selects the task's own interfaces. The link to the agent counts only where it carries published ports.
func (t *task) reportsDevice(device string) bool {
	const link = "ecs-eth0"
	if t.spec.Network == machinesapi.NetworkBridge && device == link {
		return true
	}
	return slices.ContainsFunc(t.Record.Spec.Ports, func(p machinesapi.Port) bool { return p.Device == device })
}

func ratesBetween(before, after *runc.Usage) *networkRates {
	seconds := after.Read.Sub(before.Read).Seconds()
	if len(after.Networks) == 0 || seconds <= 0 {
		return nil
	}
	rates := &networkRates{}
	for device, current := range after.Networks {
		earlier := before.Networks[device]
		rates.Received += max(float64(current.RxBytes)-float64(earlier.RxBytes), 0) / seconds
		rates.Sent += max(float64(current.TxBytes)-float64(earlier.TxBytes), 0) / seconds
	}
	return rates
}

func (s *supervisor) taskStats(ctx context.Context) any {
	all := map[string]*containerStats{}
	for i, stats := range s.currentStats(ctx) {
		all[s.id(i)] = stats
	}
	return all
}
