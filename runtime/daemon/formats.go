package daemon

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mulgadc/spinifex/foundation/messaging"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/testfast"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
	"github.com/mulgadc/spinifex/runtime/operator"
)

const (
	// formatSurveyInterval is how often a daemon checks whether pending formats can be enabled.
	formatSurveyInterval = 2 * time.Second
	// formatGrace is how long surveys must agree when not every role of every node responds. A process of an
	// earlier release that lost its connection when the daemon restarted has reconnected by then.
	formatGrace = time.Minute / testfast.Divisor
)

// loadFormats creates the format gate, and stops a release that cannot read what the cloud stores.
func (p *process) loadFormats(ctx context.Context) error {
	p.formats = formats.NewGate(p.bucket(messaging.NodesBucket))
	if !p.runs(node.RoleDaemon) {
		// Other roles start without a daemon, too; the gate's loop catches up.
		ctx, cancel := context.WithTimeout(ctx, answerWait)
		defer cancel()
		if err := p.formats.Load(ctx); errors.Is(err, formats.ErrUnsupported) {
			return err
		}
		return nil
	}
	if err := p.retry(ctx, "cannot read the enabled storage formats yet", p.formats.Load); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, settleWait)
	defer cancel()
	err := p.enableFormatsIfAlone(ctx)
	if err == nil && len(p.formats.Pending()) < len(formats.Supported()) {
		err = kvstore.RaiseSyncVersion(ctx, p.sync) // rebuilding the locks resets it
	}
	if err != nil {
		p.log.Warn("cannot enable storage formats yet", "error", err)
	}
	return nil
}

// enableFormatsIfAlone lets a cloud that consists of this one process use the new formats from its first request.
func (p *process) enableFormatsIfAlone(ctx context.Context) error {
	pending := p.formats.Pending()
	if len(pending) == 0 || p.embedded == nil || p.member.state.Clustered() {
		return nil
	}
	registered, err := cluster.NodeNames(ctx, p.bucket(messaging.NodesBucket))
	if err != nil {
		return err
	}
	support := operator.JudgeFormats(registered, []operator.ProcessInfo{p.processInfo()}, pending)
	if !support.Complete {
		return nil
	}
	return p.enableFormats(ctx, support.Ready)
}

// runFormatUpgrade enables each pending format once all nodes support it. It needs no lease: every daemon comes to
// the same result, and enabling is idempotent.
func (p *process) runFormatUpgrade(ctx context.Context) error {
	ticker := time.NewTicker(formatSurveyInterval)
	defer ticker.Stop()
	var agreement formatAgreement
	for len(p.formats.Pending()) > 0 {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-ticker.C:
		}
		support, err := operator.SurveyFormats(ctx, p.conn, p.bucket(messaging.NodesBucket), p.formats.Pending())
		if ready := agreement.observe(support, time.Now()); len(ready) > 0 {
			err = p.enableFormats(ctx, ready)
		}
		if err != nil && ctx.Err() == nil {
			p.log.Debug("cannot enable storage formats yet", "error", err)
		}
	}
	<-ctx.Done()
	return context.Cause(ctx)
}

func (p *process) enableFormats(ctx context.Context, features []formats.Feature) error {
	// First, because releases without the gate only check this version.
	if err := kvstore.RaiseSyncVersion(ctx, p.sync); err != nil {
		return err
	}
	if err := formats.Enable(ctx, p.bucket(messaging.NodesBucket), features); err != nil {
		return err
	}
	p.log.Info("storage formats enabled; earlier releases can no longer run in this cloud", "formats", features)
	return p.formats.Load(ctx)
}

// formatAgreement tracks how long consecutive surveys have had the same result.
type formatAgreement struct {
	ready []formats.Feature
	since time.Time
}

// observe records a survey and returns the features that can be enabled now.
func (a *formatAgreement) observe(support operator.FormatSupport, now time.Time) []formats.Feature {
	if !slices.Equal(a.ready, support.Ready) {
		a.ready = support.Ready
		a.since = now
	}
	if support.Complete || now.Sub(a.since) >= formatGrace {
		return a.ready
	}
	return nil
}
