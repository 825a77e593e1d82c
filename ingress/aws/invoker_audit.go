package awsingress

import (
	"errors"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	// staleLeaderCode is the audit log's error code for a call that the callee's fence rejected.
	staleLeaderCode = "StaleLeader"
	// refusalInterval is how often the audit log records a call that a service keeps retrying in vain.
	refusalInterval = 10 * time.Minute
	// maxRefusals bounds the distinct refusals that are recorded in one interval.
	maxRefusals = 4096
)

// worthAuditing filters out what the loops of services would flood the audit log with: calls that change nothing,
// transient failures, and repetitions of a refusal. A call on behalf of a user is recorded like the user's own.
func (i *Invoker) worthAuditing(as aws.Identity, x *exchange, wrote bool, failed error) bool {
	switch {
	case !aws.IsAccount(x.call.Account): // a service's hidden account
		return false
	case x.op.DataEvent:
		return false
	case as.Caller != nil, wrote:
		return true
	case failed == nil:
		return x.op.Audited
	}
	refusal := clientError(auditedError(failed))
	if refusal.Status >= http.StatusInternalServerError {
		return false
	}
	key := []string{x.call.Account, x.call.Principal, x.call.SourceARN, x.op.Service, x.op.Name, refusal.Code}
	if x.inputFault == nil {
		key = append(key, x.resources()...)
	}
	return i.refusals.add(strings.Join(key, " "), x.received)
}

// auditedError gives the rejection of a deposed leader's call an error code of its own.
func auditedError(failed error) error {
	if errors.Is(failed, kvstore.ErrFenced) {
		return aws.Errorf(staleLeaderCode, "The calling service has a newer leader.")
	}
	return failed
}

// recentRefusals remembers the refusals that were recorded in the last refusalInterval.
type recentRefusals struct {
	mu       sync.Mutex
	recorded map[string]time.Time
}

// add reports whether a refusal is new.
func (r *recentRefusals) add(key string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	expired := func(_ string, at time.Time) bool { return now.Sub(at) >= refusalInterval }
	if at, known := r.recorded[key]; known && !expired(key, at) {
		return false
	}
	if r.recorded == nil {
		r.recorded = map[string]time.Time{}
	}
	maps.DeleteFunc(r.recorded, expired)
	if len(r.recorded) >= maxRefusals {
		return false
	}
	r.recorded[key] = now
	return true
}
