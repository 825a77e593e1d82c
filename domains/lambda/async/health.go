package async

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
)

const (
	// lossMemory is how long a lost event is reported.
	lossMemory = time.Hour
	// maxFaults bounds the functions that are remembered.
	maxFaults = 1000
)

type faultKind int

const (
	// faultWaiting is a function that cannot be invoked, for another reason than a throttle.
	faultWaiting faultKind = iota
	// faultDropped is an event that has failed and has nowhere to go.
	faultDropped
	// faultUndelivered is a report that its recipient has refused.
	faultUndelivered
)

type faultKey struct {
	account, function string
	kind              faultKind
}

type fault struct {
	reason string
	count  int
	last   time.Time
}

// faults remembers what has recently gone wrong with the events that this daemon ran.
type faults struct {
	mu    sync.Mutex
	byKey map[faultKey]fault
}

func (f *faults) note(of invoked, kind faultKind, reason string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	key := faultKey{of.Account, of.Function, kind}
	earlier, known := f.byKey[key]
	if !known && len(f.byKey) >= maxFaults {
		return
	}
	if f.byKey == nil {
		f.byKey = map[faultKey]fault{}
	}
	f.byKey[key] = fault{reason: printable(reason), count: earlier.count + 1, last: time.Now()}
}

func (f *faults) clear(of invoked, kind faultKind) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.byKey, faultKey{of.Account, of.Function, kind})
}

// find is the health check. Lost events are notices, because the usual cause is the account's own code or policy.
func (f *faults) find(context.Context) ([]domainapi.Problem, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.byKey, func(key faultKey, found fault) bool {
		age := time.Since(found.last)
		return age > lossMemory || key.kind == faultWaiting && age > 2*maxBackoff
	})
	var problems []domainapi.Problem
	for key, found := range f.byKey {
		problem := domainapi.Problem{Account: key.account, Severity: domainapi.Notice}
		switch key.kind {
		case faultWaiting:
			problem.Resource = "event queue of function " + key.function
			problem.Severity = domainapi.Warning
			problem.Grace = 2 * time.Minute
			problem.Detail = "cannot invoke the function: " + found.reason
			problem.Remedy = "aws lambda get-function --function-name " + key.function
		case faultDropped:
			problem.Resource = "function " + key.function
			problem.Detail = fmt.Sprintf("dropped %d events, the last one for %s", found.count, found.reason)
			problem.Remedy = "give the function an on-failure destination or a dead-letter queue"
		case faultUndelivered:
			problem.Resource = "destination of function " + key.function
			problem.Detail = fmt.Sprintf("missed %d messages, the last one to %s", found.count, found.reason)
			problem.Remedy = "check that the destination exists and that the execution role may send to it"
		}
		problems = append(problems, problem)
	}
	return problems, nil
}
