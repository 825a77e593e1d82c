package daemon

import (
	"context"
	"time"

	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/lifecycle/cadence"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
)

// yieldPause is the time between two attempts to give up the leadership of streams.
const yieldPause = 10 * time.Second

// yieldStreams keeps a server from leading streams while others are better suited, until ctx ends.
func (p *process) yieldStreams(ctx context.Context) error {
	for {
		pause := cadence.Wait(time.Second)
		if reason := p.reasonToYield(); reason != "" {
			pause = yieldPause
			yielded, err := p.embedded.YieldStreams()
			if err != nil {
				p.log.Warn("cannot give up the leadership of streams", "error", err)
			}
			if yielded > 0 {
				p.log.Info("gave up the leadership of streams, because "+reason, "streams", yielded)
			}
		}
		if err := retry.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// reasonToYield is empty if the server may lead streams.
func (p *process) reasonToYield() string {
	// A stream's leader dates its messages, and readers select them by that time.
	if offset, _ := p.cloudTime.Offset(); offset.Abs() > cloudtime.RequestTolerance {
		return "the clock is wrong"
	}
	// Every write waits for the leader's disk, but not for the slowest follower's.
	if p.slowDisk.Load() {
		return "the disk is slow"
	}
	return ""
}
