package daemon

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/runtime/roles/agent"
)

const (
	// haltingSubject gets a response from every process that has yet to halt its host's machines for a shutdown.
	haltingSubject = "spinifex.halting"
	// haltMargin is the time, beyond machines.stop_timeout, for flushing and closing the machines' disks.
	haltMargin = time.Minute
	// haltQuietPeriod is how long Ceph keeps running after the last sign of a halt on any node. Hosts that are switched
	// off together, as by a UPS, begin some seconds apart.
	haltQuietPeriod = 10 * time.Second
	// remainingStopTime is for the stop steps that follow the halt.
	remainingStopTime = 2 * time.Minute
)

// prepareHostShutdown registers the halt as a stop step that runs after the loops have stopped and the leases have
// moved, but while NATS, Ceph and the guests' networks still work.
func (p *process) prepareHostShutdown(context.Context) error {
	p.onStop("halt the machines if the host shuts down", noTimeout, p.haltWithHost)
	return nil
}

// announceHostShutdown finds out whether the host is shutting down, and then tells the other nodes until the machines
// have halted. It runs before all stop steps: draining calls can take longer than the others would keep Ceph running.
func (p *process) announceHostShutdown(ctx context.Context) {
	if p.conn == nil || !p.hasMachines() && !p.hasCeph() || !hostIsShuttingDown(ctx) {
		return
	}
	ctx, p.endHaltAnnouncement = context.WithCancel(ctx)
	if p.hasMachines() {
		go func() {
			_ = p.conn.Answer(ctx, haltingSubject, func([]byte) ([]byte, error) { return []byte(p.name), nil })
		}()
	}
}

func (p *process) hasMachines() bool { return p.domains != nil && p.domains.agent != nil }

func (p *process) hasCeph() bool { return p.ceph != nil && p.ceph.Configured() }

// haltWithHost shuts the machines down if the host is shutting down. They are in no systemd unit, so that they outlive
// a restart of the service, and systemd would only kill them after the network and Ceph have stopped.
func (p *process) haltWithHost(ctx context.Context) error {
	if p.endHaltAnnouncement == nil {
		return nil
	}
	limit := p.cfg.Machines.StopTimeout + haltMargin
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	p.notifier.Send(fmt.Sprintf("STATUS=shutting the machines down\nEXTEND_TIMEOUT_USEC=%d",
		(limit + remainingStopTime).Microseconds()))
	if p.hasMachines() {
		p.haltMachines(ctx)
	}
	p.endHaltAnnouncement()
	if p.hasCeph() {
		p.awaitOtherHalts(ctx)
	}
	return nil
}

func hostIsShuttingDown(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	// The command fails in every state but "running", and on a host without systemd.
	state, _ := exec.CommandContext(ctx, "systemctl", "is-system-running").Output()
	return strings.TrimSpace(string(state)) == "stopping"
}

// haltMachines only logs a failure, because an error would cut the stop of Ceph and NATS short.
func (p *process) haltMachines(ctx context.Context) {
	p.log.Info("the host is shutting down; halting its machines")
	host := agent.OpenHost(p.cfg, p.log)

	var background sync.WaitGroup
	defer background.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	background.Go(func() { p.domains.agent.DelayRecovery(ctx, host) })

	names, err := host.Halt(ctx, p.cfg.Machines.StopTimeout, false)
	if err != nil {
		p.log.Error("cannot halt all machines", "error", err)
		return
	}
	p.log.Info("machines halted", "count", len(names))
}

// awaitOtherHalts keeps this node's part of Ceph running while guests on other nodes write their last data.
func (p *process) awaitOtherHalts(ctx context.Context) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for lastSeen := time.Now(); time.Since(lastSeen) < haltQuietPeriod; {
		if halting, _ := p.conn.Survey(ctx, haltingSubject, nil, time.Second); len(halting) > 0 {
			lastSeen = time.Now()
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}
