package invoke

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/foundation/messaging/broadcast"
)

const (
	// surveySubject is where daemons request reports, every reportInterval while the cloud has functions.
	surveySubject = "spinifex.lambda.survey"
	// surveyLife is how long an idle node keeps reporting after a request.
	surveyLife = 10 * time.Second
)

// signal wakes one goroutine. Signals that arrive before it waits are merged.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Run follows the reports until ctx ends. It does nothing while the cloud has no functions and no node reports.
func (d *directory) Run(ctx context.Context) error {
	stop, err := broadcast.Listen(d.conn, reportPrefix+"*", func(subject string, data []byte) {
		var r report
		if json.Unmarshal(data, &r) == nil {
			d.record(strings.TrimPrefix(subject, reportPrefix), r, time.Now())
			d.needed.send()
		}
	})
	if err != nil {
		return err
	}
	defer stop()
	group, ctx := errgroup.WithContext(ctx)
	changed := newSignal()
	group.Go(func() error { return d.functions.Watch(ctx, changed.send) })
	group.Go(func() error { return d.trackFunctions(ctx, changed) })
	group.Go(func() error {
		for {
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-d.needed:
				d.survey(ctx)
			}
		}
	})
	return group.Wait()
}

// trackFunctions keeps hasFunctions and demand up to date.
func (d *directory) trackFunctions(ctx context.Context, changed signal) error {
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-changed:
		}
		versions, err := d.functions.Versions(ctx)
		demand, demandErr := d.functions.RuntimeDemand(ctx)
		err = errors.Join(err, demandErr)
		if err != nil {
			changed.send()
		}
		d.mu.Lock()
		d.demand = demand
		d.mu.Unlock()
		has := err != nil || len(versions) > 0
		had := d.hasFunctions.Swap(has)
		if !has {
			continue
		}
		if !had {
			d.requestReports() // an invocation may have started the survey already, and must not wait for its next round
		}
		d.needed.send()
		select {
		case <-ctx.Done():
		case <-time.After(reportInterval): // a deployment makes many changes
		}
	}
}

func (d *directory) requestReports() {
	body, _ := json.Marshal(surveyRequest{Runtimes: d.runtimeDemand()}) // its times were read from JSON
	_ = d.conn.Raw().Publish(surveySubject, body)                       // it is repeated in a second
}

// survey requests reports and drops silent nodes, until there are neither functions nor nodes that report.
func (d *directory) survey(ctx context.Context) {
	ticker := time.NewTicker(reportInterval)
	defer ticker.Stop()
	started := time.Now()
	for last := started; ; last = time.Now() {
		if d.hasFunctions.Load() {
			d.requestReports()
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if time.Since(last) > suspectAfter {
			started = time.Now() // this process was paused, so the silence may be its own
		}
		if time.Since(started) <= suspectAfter {
			continue
		}
		d.prune(time.Now())
		select {
		case <-d.needed:
		default:
			if !d.hasFunctions.Load() && d.unsettleIfEmpty() {
				return
			}
		}
	}
}
