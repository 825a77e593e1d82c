package dnsserver

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/mulgadc/spinifex/domains/dns/dnsapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/heartbeat"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
)

// statusVersion of dnsapi.ServerStatus.
const statusVersion = 1

const (
	// Under constant changes, a server reports every reportEvery. The first reportBurst reloads do not wait for that.
	reportEvery = 250 * time.Millisecond
	reportBurst = 5
	// After a report, reloads gather for reportPause, or longer with many zones: a second at 10,000.
	reportPause        = 50 * time.Millisecond
	reportPausePerZone = 100 * time.Microsecond
)

// report writes the status after reloads and every Report, until ctx ends.
func (s *Server) report(ctx context.Context) error {
	wake, woken := reconciler.NewWake()
	var pacer sync.WaitGroup
	defer pacer.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	pacer.Go(func() { s.paceReports(ctx, wake) })
	return heartbeat.Beat(ctx, heartbeat.Options{
		Store: s.opts.Servers, Key: dnsapi.ServerKey(s.opts.Node), Every: s.opts.Report, Say: s.status, News: woken,
		Log: s.opts.Log,
	})
}

// paceReports calls wake after reloads. A report names every zone, so the pause between two grows with their number.
func (s *Server) paceReports(ctx context.Context, wake func()) {
	limiter := rate.NewLimiter(rate.Every(reportEvery), reportBurst)
	for {
		select {
		case <-s.reloaded:
		case <-ctx.Done():
			return
		}
		wake()
		wait := max(reportPause, limiter.Reserve().Delay())
		if v := s.view.Load(); v != nil {
			wait = max(wait, time.Duration(len(v.slots))*reportPausePerZone)
		}
		if !pause(ctx, wait) {
			return
		}
	}
}

// pause waits, unless d is too short to be worth a timer, and reports whether ctx is still alive.
func pause(ctx context.Context, d time.Duration) bool {
	return d < 5*time.Millisecond || retry.Sleep(ctx, d) == nil
}

// status is what is served. Before the zone store has been read there is nothing to say.
func (s *Server) status() ([]byte, error) {
	v := s.view.Load()
	if v == nil {
		return nil, nil
	}
	value, err := json.Marshal(dnsapi.ServerStatus{Version: statusVersion, Node: s.opts.Node, Zones: v.serials()})
	if err != nil {
		return nil, fmt.Errorf("encode dns status: %w", err)
	}
	return value, nil
}
