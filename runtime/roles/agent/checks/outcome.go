package checks

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/providers/machine"
)

const (
	// failuresToBreak is how many attempts in a row must fail before the work counts as broken.
	failuresToBreak = 3
	// The pause after an attempt that has not succeeded doubles from minPause up to maxPause.
	minPause = 2 * time.Second
	maxPause = 30 * time.Second
)

// qualified is an error that does not prove the host broken. state is the most that follows from it.
type qualified struct {
	error
	state machinesapi.CheckState
}

// Inconclusive marks an error that says nothing about the host. It returns nil for nil.
func Inconclusive(err error) error { return qualify(err, machinesapi.CheckUnknown) }

// Unneeded marks the reason why the cloud has no such work. Unlike Inconclusive, it cancels earlier results.
func Unneeded(reason error) error { return unneeded{reason} }

type unneeded struct{ error }

// Suspect marks an error whose cause may lie outside the host, however often it recurs. It returns nil for nil.
func Suspect(err error) error { return qualify(err, machinesapi.CheckSuspect) }

func qualify(err error, state machinesapi.CheckState) error {
	if err == nil {
		return nil
	}
	return qualified{err, state}
}

// isOverload reports whether an error is one that a healthy host returns under load.
func isOverload(err error) bool {
	text := strings.ToLower(err.Error()) // programs can only say it in words
	signs := []error{
		syscall.EAGAIN, syscall.ENOMEM, syscall.EMFILE, syscall.EBUSY, syscall.ETXTBSY, syscall.EINTR,
		context.DeadlineExceeded, machine.ErrBusy, errors.New("killed"),
	}
	return slices.ContainsFunc(signs, func(sign error) bool { return strings.Contains(text, sign.Error()) })
}

// history is what the attempts at one kind of work have shown.
type history struct {
	state machinesapi.CheckState
	cause string
	// failures counts the latest attempts that point at the host itself.
	failures int
	// pause is the time until the next attempt, or 0 if none is needed.
	pause time.Duration
}

// after returns the history with the result of one more attempt.
func (h history) after(err error) history {
	if err == nil {
		return history{state: machinesapi.CheckOK}
	}
	pause := retry.Backoff{Min: minPause, Max: maxPause}.Next(h.pause)
	next := history{state: machinesapi.CheckSuspect, cause: oneLine(err), pause: pause}
	q, isQualified := errors.AsType[qualified](err)
	_, isUnneeded := errors.AsType[unneeded](err)
	switch {
	case isUnneeded:
		next.state = machinesapi.CheckUnknown
	case isQualified && q.state == machinesapi.CheckUnknown:
		if h.state == machinesapi.CheckBroken { // only a conclusive attempt overrules that
			h.pause = next.pause
			return h
		}
		next.state = machinesapi.CheckUnknown
	case isQualified, isOverload(err):
	default:
		next.failures = h.failures + 1
		if next.failures >= failuresToBreak {
			next.state = machinesapi.CheckBroken
		}
	}
	return next
}

// oneLine shortens an error for a heartbeat.
func oneLine(err error) string {
	return fmt.Sprintf("%.400s", strings.Join(strings.Fields(err.Error()), " "))
}
