package tasks

import (
	"errors"
	"net/http"
	"time"

	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
)

// maxPostponements gives an outage at least five minutes. It is a count and not a time, because a workflow cannot try
// at all while its own store is unavailable.
const maxPostponements = 35

// Postponement returns the delay before the next try, given the number of earlier postponements. It returns false if
// the Result is final.
func (r Result) Postponement(earlier int) (time.Duration, bool) {
	backoff := retry.Backoff{Min: time.Second, Max: 10 * time.Second}
	return backoff.Delay(earlier), r.NotStarted && earlier < maxPostponements
}

// noteCall sets acted, unless the call was not dispatched.
func (a *attempt) noteCall(err error) {
	a.acted = a.acted || !errors.Is(err, aws.ErrNotDispatched)
}

// isOutage reports whether err says that a part of the cloud is unavailable.
func isOutage(err error) bool {
	refusal, ok := errors.AsType[*aws.Error](err)
	return ok && refusal.Status == http.StatusServiceUnavailable || errors.Is(err, kvsync.ErrUnavailable)
}
