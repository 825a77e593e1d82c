package daemon

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/iam"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/runtime/cluster"
	"github.com/mulgadc/spinifex/runtime/node"
)

const (
	// maxRefusals bounds those that wait to be recorded, and those that are within refusalAgain; more are in the log only.
	maxRefusals = 256
	// refusalAgain is how long the same refusal is recorded once: a client may repeat it many times a second.
	refusalAgain = time.Minute
)

// refusals are events of the cluster itself on their way to the audit log: who joined, who was refused.
type refusals struct{ events chan auditlog.Event }

func newRefusals() refusals { return refusals{make(chan auditlog.Event, maxRefusals)} }

// add takes what the NATS server has refused: `ADDRESS - cid:N - "CLIENT" - WHAT`.
func (r refusals) add(text string) {
	e := auditlog.Event{Action: "UseNATS", Principal: "unknown", Code: "AccessDenied"}
	parts := strings.SplitN(text, " - ", 4)
	e.SourceIP = strings.Trim(parts[0][:max(0, strings.LastIndex(parts[0], ":"))], "[]")
	if strings.Contains(text, node.HandshakeError) {
		e.Code = cluster.CertificateRefused // the text is partly the other side's
		r.record(e)
		return
	}
	if len(parts) > 2 {
		e.UserAgent = strings.Trim(parts[2], `"`)
	}
	if _, subject, ok := strings.Cut(text, "Subject "); ok {
		subject, _, _ = strings.Cut(subject, ",")
		e.Resources = []string{"nats:" + strings.Trim(subject, `"`)}
	}
	r.record(e)
}

// record keeps an event of the cluster, or drops it when too many wait.
func (r refusals) record(e auditlog.Event) {
	select {
	case r.events <- clusterEvent(e):
	default:
	}
}

// clusterEvent completes an event of the cluster.
func clusterEvent(e auditlog.Event) auditlog.Event {
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails
	e.ID, e.Time, e.Account, e.Service = hex.EncodeToString(id[:]), time.Now().UTC(), iam.SystemAccount, "cluster"
	return e
}

// recorded are the refusals that are in the audit log since a time.
type recorded struct {
	begun time.Time
	known map[string]bool
}

// isNew notes an event and reports whether it is to be kept: one that is no refusal always.
func (r *recorded) isNew(e auditlog.Event) bool {
	if e.Code == "" {
		return true
	}
	if time.Since(r.begun) >= refusalAgain {
		r.known, r.begun = map[string]bool{}, time.Now()
	}
	key := strings.Join(append([]string{e.Action, e.Principal, e.UserAgent, e.SourceIP, e.Code}, e.Resources...), "\x00")
	if r.known[key] || len(r.known) == maxRefusals {
		return false
	}
	r.known[key] = true
	return true
}

// recordRefusals writes the events to the audit log until ctx ends.
func (p *process) recordRefusals(ctx context.Context) error {
	var before recorded
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case e := <-p.refusals.events:
			if !before.isNew(e) {
				continue
			}
			if err := p.audit.Append(ctx, e); err != nil && ctx.Err() == nil {
				p.log.Error("an event cannot be kept in the audit log", "event", e, "error", err)
			}
		}
	}
}
