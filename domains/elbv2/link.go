package elbv2

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"sync"
	"time"

	"go.opentelemetry.io/otel/metric"

	"github.com/mulgadc/spinifex/domains/elbv2/dataplane"
	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
)

const (
	// requestTimeout is three missed heartbeats.
	requestTimeout = 3 * dataplane.Heartbeat
	// minPause also bounds how fast an appliance can cause passes.
	minPause = 20 * time.Millisecond
	maxPause = time.Second
	// refusedRetry is when a configuration or a log that was refused is tried again.
	refusedRetry = 30 * time.Second
)

// assignment is what an appliance is to serve.
type assignment struct {
	balancer *balancer
	config   *dataplane.Config
	encoded  []byte
	digest   string
}

// link is the leader's connection to one running appliance. It sends the configuration whenever the appliance reports
// another, so no pass waits for an appliance.
type link struct {
	s                *Service
	account, machine string
	labels           metric.MeasurementOption
	term             *controller.Term
	transport        *http.Transport
	stop             context.CancelFunc

	mu        sync.Mutex // guards what follows
	want      *assignment
	interrupt context.CancelFunc // ends the wait for a report
	heard     contact
}

// contact is what is known of an appliance: its report, or why it gives none. With neither, nothing is known.
type contact struct {
	report  *dataplane.Report
	failure string
}

func (l *link) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dataplane.Heartbeat)
	defer cancel()
	conn, err := l.s.deps.Machines.Dial(ctx, l.account, l.machine, "unix", dataplane.Dir+"/"+dataplane.ControlSocket)
	if err != nil && !errors.Is(err, machinesapi.ErrRefused) && !errors.Is(err, machinesapi.ErrNotRunning) {
		err = errors.Join(machinesapi.ErrUnreachable, err)
	}
	return conn, err
}

// assign sets the configuration and returns what was last heard.
func (l *link) assign(want *assignment) contact {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.interrupt != nil && l.want.digest != want.digest {
		l.interrupt()
	}
	l.want = want
	return l.heard
}

func (l *link) run(ctx context.Context) {
	defer l.transport.CloseIdleConnections()
	defer l.s.counters.Delete(l)
	var (
		last            *dataplane.Report
		failures        int
		sent, logFailed time.Time
	)
	for ctx.Err() == nil {
		waiting, interrupt := context.WithCancel(ctx)
		l.mu.Lock()
		want := l.want
		l.interrupt = interrupt
		l.mu.Unlock()

		var next *dataplane.Report
		var err error
		switch {
		case last == nil:
			next, err = l.exchange(ctx, http.MethodGet, dataplane.ReportPath, nil)
		case last.Config != want.digest || last.Fault != "" && time.Since(sent) > refusedRetry:
			sent = time.Now()
			next, err = l.exchange(ctx, http.MethodPut,
				fmt.Sprint(dataplane.ConfigPath, "?generation=", l.term.Token.Generation), want.encoded)
		case last.Log != "" && time.Since(logFailed) > refusedRetry:
			if !l.tryDelivery(ctx, last.Log, want) {
				logFailed = time.Now()
			}
			next, err = l.exchange(ctx, http.MethodGet, dataplane.ReportPath, nil)
		default:
			next, err = l.exchange(waiting, http.MethodGet, fmt.Sprint(dataplane.ReportPath, "?after=", last.Sequence), nil)
			if err != nil && waiting.Err() != nil {
				interrupt()
				continue
			}
		}
		interrupt()
		switch last = next; {
		case err != nil:
			failures++
			l.fail(err, failures)
		case failures == 0 || next.Config == want.digest: // one that only reports and takes nothing has still failed
			failures = 0
			l.s.counters.Store(l, next.Counters)
			l.hear(contact{report: next})
		}
		select {
		case <-ctx.Done():
		case <-time.After(min(minPause*time.Duration(1+failures), maxPause)):
		}
	}
}

func (l *link) tryDelivery(ctx context.Context, name string, want *assignment) bool {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err := l.deliverLog(ctx, name, want)
	if err != nil {
		l.term.Log.Warn("cannot deliver access log", "balancer", want.balancer.ARN, "error", err)
	}
	return err == nil
}

// fail does not blame the appliance for a single broken connection, or for an agent that is away: it serves without one.
func (l *link) fail(err error, inARow int) {
	if inARow == 1 || errors.Is(err, machinesapi.ErrUnreachable) {
		l.hear(contact{})
		return
	}
	l.term.Log.Debug("appliance is not responding", "machine", l.machine, "error", err)
	l.hear(contact{failure: "the appliance is not responding"})
}

func (l *link) hear(c contact) {
	l.mu.Lock()
	defer l.mu.Unlock()
	was, is := resource.Value(l.heard.report), resource.Value(c.report)
	if c.failure != l.heard.failure || was.Config != is.Config || was.Fault != is.Fault || !maps.Equal(was.Health, is.Health) {
		l.term.Wake()
	}
	l.heard = c
}

func (l *link) exchange(ctx context.Context, method, path string, body []byte) (*dataplane.Report, error) {
	reply, err := l.request(ctx, method, path, body)
	if err != nil {
		return nil, err
	}
	report := &dataplane.Report{}
	if err := json.Unmarshal(reply, report); err != nil {
		return nil, err
	}
	return report, nil
}

func (l *link) request(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://appliance"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := l.transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	reply, err := io.ReadAll(http.MaxBytesReader(nil, response.Body, dataplane.MaxMessage))
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %d %.200q", method, path, response.StatusCode, reply)
	}
	return reply, err
}
