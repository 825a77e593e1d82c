package targets

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/domainapi"
)

const (
	// lossMemory is how long a dropped delivery is reported.
	lossMemory = time.Hour
	// maxLosses bounds the rules and schedules that are remembered.
	maxLosses = 1000
)

// losses remembers the deliveries that this process has dropped recently, by their rule or schedule.
type losses struct {
	mu       sync.Mutex
	bySource map[string]loss
}

type loss struct {
	account, target, reason string
	count                   int
	last                    time.Time
}

func (l *losses) add(d *Delivery, reason string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	earlier, known := l.bySource[d.SourceARN]
	if !known && len(l.bySource) >= maxLosses {
		return
	}
	if l.bySource == nil {
		l.bySource = map[string]loss{}
	}
	l.bySource[d.SourceARN] = loss{
		account: d.Account,
		target:  d.Target.ARN,
		reason:  printable(reason),
		count:   earlier.count + 1,
		last:    time.Now(),
	}
}

// Health returns a check that reports the deliveries that this daemon has dropped in the last hour. They are notices,
// because the usual cause is the account's own configuration.
func (p *Dispatcher) Health(name string) domainapi.HealthCheck {
	return domainapi.HealthCheck{Name: name, Find: func(context.Context) ([]domainapi.Problem, error) {
		l := &p.losses
		l.mu.Lock()
		defer l.mu.Unlock()
		maps.DeleteFunc(l.bySource, func(_ string, lost loss) bool { return time.Since(lost.last) > lossMemory })
		var problems []domainapi.Problem
		for source, lost := range l.bySource {
			problems = append(problems, domainapi.Problem{
				Account:  lost.account,
				Resource: source,
				Severity: domainapi.Notice,
				Detail:   fmt.Sprintf("dropped %d deliveries, last to %s: %s", lost.count, lost.target, lost.reason),
				Remedy:   "correct the target's permissions, and give it a dead-letter queue",
			})
		}
		return problems, nil
	}}
}
