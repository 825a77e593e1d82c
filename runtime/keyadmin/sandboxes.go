package keyadmin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mulgadc/spinifex/runtime/status/survey"
)

const (
	// sandboxReplacement is the longest that agents take to replace the sandboxes of functions: five minutes for the
	// successor of a provisioned one, then an invocation of fifteen minutes, and a margin.
	sandboxReplacement = 25 * time.Minute
	// revocationDelay is the longest that functions may delay the revocation of a key, which may have leaked.
	revocationDelay = time.Minute
)

// sandboxLagError names a process that has not replaced its outdated sandboxes in time.
type sandboxLagError struct{ process survey.ProcessInfo }

func (e *sandboxLagError) Error() string {
	return fmt.Sprintf("%s still has function sandboxes with the old credentials or CAs (%d); "+
		"wait for their invocations to end or restart the process, then run the command again",
		e.process.Process, e.process.Keys.OutdatedSandboxes)
}

// explainSandboxLag replaces a *lagError, whose message is wrong for a process that has applied the keys.
func explainSandboxLag(err error) error {
	if lag, late := errors.AsType[*lagError](err); late {
		return &sandboxLagError{process: lag.process}
	}
	return err
}

// awaitSandboxes waits until no function runs with the credentials or the CAs of an earlier state. The processes must
// have applied the current state.
func (a *KeyAdmin) awaitSandboxes(ctx context.Context, timeout time.Duration) error {
	announced := false
	_, err := a.awaitWithin(ctx, timeout, func(p survey.ProcessInfo) bool {
		if p.Keys.OutdatedSandboxes > 0 && !announced {
			announced = true
			a.progress(fmt.Sprintf("waiting up to %s for the sandboxes of functions to be replaced", timeout))
		}
		return p.Keys.OutdatedSandboxes == 0
	})
	return explainSandboxLag(err)
}

// awaitSandboxesBeforeRevocation gives functions a short time to get new credentials, if the grace period is too short
// for that.
func (a *KeyAdmin) awaitSandboxesBeforeRevocation(ctx context.Context, grace time.Duration) error {
	if grace >= sandboxReplacement {
		return nil
	}
	err := a.awaitSandboxes(ctx, revocationDelay)
	if lag, late := errors.AsType[*sandboxLagError](err); late {
		a.progress(fmt.Sprintf(
			"functions still run with old credentials on %s; their calls fail after the grace period",
			lag.process.Node))
		return nil
	}
	return err
}
