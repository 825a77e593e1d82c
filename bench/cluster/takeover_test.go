package cluster

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/bench/report"
	"github.com/mulgadc/spinifex/domains/network"
	"github.com/mulgadc/spinifex/domains/sqs/queuelog"
	"github.com/mulgadc/spinifex/internal/machinelab"
)

const (
	probeEvery   = 200 * time.Millisecond
	probeTimeout = 3 * time.Second
)

var rounds = flag.Int("rounds", 3, "number of power losses")

// BenchmarkTakeover cuts the power of the node that runs the queues, the event router and a NAT gateway.
func BenchmarkTakeover(b *testing.B) {
	page := report.Report{
		Name: "takeover after a power loss",
		Setup: []string{
			"three hosts with default settings; the one that loses power has the NAT gateway, the queues' logs, " +
				"`eventbridge.route` and `vpcd.reconcile`",
			fmt.Sprintf("%d rounds, each %s after the start or the last node's return", *rounds, *settle),
			fmt.Sprintf("time to the first success of work that was submitted to another node after the loss; "+
				"an attempt starts every %s", probeEvery),
		},
		Columns: []string{"operation", "median", "slowest", "rounds"},
	}
	lab := startLab(b, binary)
	pause(b, *settle)
	nat := createNATGateway(b, lab)
	queues := createDeliveries(b, lab.Nodes[0])

	var probes []probe
	outages := map[string][]time.Duration{}
	for round := 1; round <= *rounds; round++ {
		// No command moves a gateway to a given node, so the leases follow the gateway.
		victim := nat.host(b, 0)
		survivor := lab.Nodes[nextHost(victim)]
		connection, unplug := nat.plugGuest(b, survivor)
		probes = append(queues.probes(survivor), connection)
		times := measurePowerLoss(b, lab, victim, probes)
		b.Logf("round %d, without %s: %v", round, lab.Nodes[victim].Name(), times)
		for i, p := range probes {
			outages[p.name] = append(outages[p.name], times[i])
		}
		unplug()
		if round < *rounds {
			lab.PowerOn(victim)
			pause(b, *settle)
		}
	}
	for _, p := range probes {
		times := outages[p.name]
		slowest := slices.Max(times)
		row := []string{p.name, report.Median(times).String(), slowest.String(), fmt.Sprint(times)}
		page.Rows = append(page.Rows, row)
		page.Time(p.name, report.Median(times))
		page.Goals = append(page.Goals, report.Goal{
			What: p.name + ", seconds in the slowest round", Value: slowest.Seconds(), Limit: 8,
		})
	}
	require.NoError(b, page.Publish(*out))
}

// measurePowerLoss moves the leases to a host, cuts its power, and returns the outage of each probe.
func measurePowerLoss(b *testing.B, lab *machinelab.Lab, victim int, probes []probe) []time.Duration {
	// A log has no lease until it is first used.
	awaitProbes(b, probes)
	gather := func() {
		moveLeases(b, lab.Nodes[victim], queuelog.LeasePrefix, "eventbridge.route", network.ReconcileLeaseKey)
	}
	gather()
	awaitProbes(b, probes)
	gather() // the cluster may have rebalanced meanwhile

	// PowerOff also cleans up the host, which must not delay the probes.
	lab.Hosts[victim].Unplug()
	wait := startProbes(b, probes)
	lab.PowerOff(victim)
	return wait()
}

// probe tries an operation once. The marker distinguishes new messages from those of earlier measurements.
type probe struct {
	name string
	try  func(ctx context.Context, marker string) error
}

func awaitProbes(b *testing.B, probes []probe) { startProbes(b, probes)() }

// startProbes repeats each probe until it succeeds. The returned function waits for the times that this took.
func startProbes(b *testing.B, probes []probe) (wait func() []time.Duration) {
	start := time.Now()
	times := make([]time.Duration, len(probes))
	var running errgroup.Group
	for i, p := range probes {
		running.Go(func() error {
			succeeded, err := p.firstSuccess(b.Context())
			times[i] = succeeded.Sub(start).Round(10 * time.Millisecond)
			return err
		})
	}
	return func() []time.Duration {
		require.NoError(b, running.Wait())
		return times
	}
}

// firstSuccess lets attempts overlap, so that one that waits for the lost node does not hide the recovery.
func (p probe) firstSuccess(ctx context.Context) (time.Time, error) {
	var attempts sync.WaitGroup
	defer attempts.Wait()
	ctx, cancel := context.WithTimeout(ctx, machinelab.Patience)
	defer cancel()
	marker := rand.Text()
	results := make(chan error)
	attempt := func() {
		limited, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		select {
		case results <- p.try(limited, marker):
		case <-ctx.Done():
		}
	}
	ticker := time.NewTicker(probeEvery)
	defer ticker.Stop()
	var err error
	for {
		select {
		case <-ticker.C:
			attempts.Go(attempt)
		case err = <-results:
			if err == nil {
				return time.Now(), nil
			}
		case <-ctx.Done():
			return time.Time{}, fmt.Errorf("%s did not succeed: %w", p.name, err)
		}
	}
}
