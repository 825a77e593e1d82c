package appliance

import (
	"context"
	"errors"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/lifecycle/cadence"
	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
)

const (
	// minPause also bounds how fast an appliance can cause passes.
	minPause = 20 * time.Millisecond
	maxPause = time.Second
)

// LinkOptions describe a supervisor's protocol to a Link.
type LinkOptions[Config, Status any] struct {
	// Exchange sends the configuration if the supervisor needs it, and returns the supervisor's status. It must limit
	// its own time, as Client.Call does. Only one runs at a time.
	Exchange func(ctx context.Context, turn Turn[Config, Status]) (Status, error)
	// SameConfig and SameStatus report whether a difference can be ignored. nil is reflect.DeepEqual.
	SameConfig func(a, b Config) bool
	SameStatus func(a, b Status) bool
	// Interval is the longest pause after a successful exchange. All links with one interval take their turns together,
	// and a new configuration cuts the pause short. Leave it 0 if the supervisor holds a request until its status
	// changes.
	Interval time.Duration
	// Wake is called when the observation has changed. It must not block.
	Wake func()
}

// Turn is the input of one exchange.
type Turn[Config, Status any] struct {
	Config Config
	// Last is the result of the previous exchange, nil if there was none or it failed.
	Last *Status
	// replaced is closed when Config is replaced.
	replaced <-chan struct{}
}

// UntilReplaced returns a context that also ends when Config is replaced. Use it for a request that waits; its
// cancellation is not a failure.
func (t Turn[Config, Status]) UntilReplaced(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		select {
		case <-t.replaced:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// Observation is what a Link knows of its supervisor. Before the first exchange has ended it is zero.
type Observation[Status any] struct {
	// Status is the result of the latest exchange, or nil if that failed with Err.
	Status *Status
	Err    error
	// Failures counts failed exchanges in a row.
	Failures int
	// Answered is when an exchange last succeeded.
	Answered time.Time
}

// Unresponsive reports whether the appliance itself has stopped responding. One broken connection does not count, nor
// does an agent that is unavailable: appliances keep serving without one.
func (o Observation[Status]) Unresponsive() bool {
	return o.Failures > 1 && !errors.Is(o.Err, machinesapi.ErrUnreachable)
}

// Link keeps one supervisor configured and follows its status, in the background. It is safe for concurrent use.
type Link[Config, Status any] struct {
	options  LinkOptions[Config, Status]
	interval atomic.Int64

	mu     sync.Mutex
	config Config
	// replaced interrupts the current turn.
	replaced context.CancelFunc
	observed Observation[Status]
}

// NewLink returns a Link with its first configuration. It does nothing until Run is called.
func NewLink[Config, Status any](o LinkOptions[Config, Status], config Config) *Link[Config, Status] {
	if o.SameConfig == nil {
		o.SameConfig = func(a, b Config) bool { return reflect.DeepEqual(a, b) }
	}
	if o.SameStatus == nil {
		o.SameStatus = func(a, b Status) bool { return reflect.DeepEqual(a, b) }
	}
	l := &Link[Config, Status]{options: o, config: config, replaced: func() {}}
	l.SetInterval(o.Interval)
	return l
}

// Set replaces the configuration. If it differs, an exchange follows promptly.
func (l *Link[Config, Status]) Set(config Config) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.options.SameConfig(l.config, config) {
		l.replaced()
	}
	l.config = config
}

// SetInterval replaces LinkOptions.Interval, from the next pause on.
func (l *Link[Config, Status]) SetInterval(interval time.Duration) { l.interval.Store(int64(interval)) }

// Observation returns the latest observation.
func (l *Link[Config, Status]) Observation() Observation[Status] {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.observed
}

// Run exchanges with the supervisor until ctx ends.
func (l *Link[Config, Status]) Run(ctx context.Context) {
	for ctx.Err() == nil {
		l.runTurn(ctx)
	}
}

func (l *Link[Config, Status]) runTurn(ctx context.Context) {
	current, cancel := context.WithCancel(ctx)
	defer cancel()
	l.mu.Lock()
	l.replaced = cancel
	turn := Turn[Config, Status]{Config: l.config, Last: l.observed.Status, replaced: current.Done()}
	l.mu.Unlock()

	began := time.Now()
	status, err := l.options.Exchange(ctx, turn)
	if ctx.Err() != nil || current.Err() != nil && errors.Is(err, context.Canceled) {
		return
	}
	failures := l.observe(status, err)
	if err != nil {
		_ = retry.Sleep(ctx, min(minPause*time.Duration(1+failures), maxPause))
		return
	}
	_ = retry.Sleep(current, cadence.Wait(time.Duration(l.interval.Load())))
	_ = retry.Sleep(ctx, minPause-time.Since(began))
}

// observe records the result of an exchange, and returns the number of failures in a row.
func (l *Link[Config, Status]) observe(status Status, err error) int {
	l.mu.Lock()
	before := l.observed
	after := Observation[Status]{Status: &status, Answered: time.Now()}
	if err != nil {
		after = Observation[Status]{Err: err, Failures: before.Failures + 1, Answered: before.Answered}
	}
	l.observed = after
	l.mu.Unlock()

	changed := after.Failures == 1 || after.Unresponsive() != before.Unresponsive()
	if err == nil {
		changed = before.Status == nil || !l.options.SameStatus(*before.Status, status)
	}
	if changed {
		l.options.Wake()
	}
	return after.Failures
}
