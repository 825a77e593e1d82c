package markers

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/kvsync/natskv"
)

// LeaseKey elects the daemon that retires markers.
const LeaseKey = "markers.retire"

// Threshold is the number of markers that a bucket may always keep.
const Threshold = 1000

// passTimeout is generous because a pass includes whole walks.
const passTimeout = 12 * time.Hour

// Recorder receives the loop's metrics. Its methods must not block.
type Recorder interface {
	// Size reports the messages of a bucket, markers included.
	Size(bucket string, messages uint64)
	// Retired reports the markers that a batch has retired, and the values that it has moved.
	Retired(bucket string, markers, values int)
}

// Options configure Run. All but Life and Observe are required.
type Options struct {
	// Lease has the key LeaseKey.
	Lease *kvsync.Lease
	// Retire are the buckets whose users all cope with moved entries and with markers that disappear.
	Retire []*kvstore.Bucket
	// Keep are buckets that are only measured.
	Keep []*kvstore.Bucket
	// Enabled reports whether every process of the cloud understands moved entries. Nothing is written before.
	Enabled func() bool
	// Life is how long a retired marker stays; 0 is natskv.MarkerLife. Another one is for tests.
	Life time.Duration

	Recorder Recorder
	Log      *slog.Logger
	Observe  func(loop string, err error, took time.Duration)
}

// Run retires markers while this process holds the lease. It blocks until ctx ends and returns its cause.
func Run(ctx context.Context, o Options) error {
	o.Life = cmp.Or(o.Life, natskv.MarkerLife)
	loop := controller.Options{
		Lease: o.Lease, Log: o.Log, Observe: o.Observe, Resync: o.Life / 3, PassTimeout: passTimeout,
	}
	return controller.Run(ctx, loop, func(_ context.Context, t *controller.Term) (controller.Pass, error) {
		r := &retirer{Options: o, counted: map[string]natskv.Census{}, walking: map[string]bool{}}
		r.fence = func(ctx context.Context, b *kvstore.Bucket) error {
			_, err := t.Fence(ctx, b)
			return err
		}
		return r.pass, nil
	})
}

// retirer is the state of one term.
type retirer struct {
	Options
	fence   func(context.Context, *kvstore.Bucket) error // stamps a bucket for this term
	started bool
	counted map[string]natskv.Census // the last count since the bucket's last walk
	walking map[string]bool          // buckets whose walk has failed part way
}

// pass visits every bucket, even if some fail.
func (r *retirer) pass(ctx context.Context) (time.Duration, error) {
	if !r.started { // a new leader usually means a start or a failover, when the store has more urgent work
		r.started = true
		return r.Life / 15, nil
	}
	var errs []error
	for _, b := range r.Keep {
		_, _, err := r.measure(ctx, b)
		errs = append(errs, err)
	}
	for _, b := range r.Retire {
		due, err := r.due(ctx, b)
		if due {
			err = r.walk(ctx, b)
		}
		errs = append(errs, err)
	}
	return 0, errors.Join(errs...)
}

func (r *retirer) measure(ctx context.Context, b *kvstore.Bucket) (messages, sequence uint64, err error) {
	messages, sequence, err = b.Size(ctx)
	if err == nil {
		r.Recorder.Size(b.Name(), messages)
	}
	return messages, sequence, err
}

// due reports whether a bucket needs a walk.
func (r *retirer) due(ctx context.Context, b *kvstore.Bucket) (bool, error) {
	messages, sequence, err := r.measure(ctx, b)
	if err != nil || !r.Enabled() {
		return false, err
	}
	if r.walking[b.Name()] {
		return true, nil
	}
	if messages <= Threshold {
		return false, nil
	}
	if last, ok := r.counted[b.Name()]; ok && sequence >= last.Sequence {
		// At worst, every write since the count has deleted a live key.
		writes := int(min(sequence-last.Sequence, messages))
		if !tooMany(last.Markers+writes, last.Live-writes) {
			return false, nil
		}
	}
	census, err := b.CountMarkers(ctx)
	if err != nil {
		return false, err
	}
	r.counted[b.Name()] = census
	return tooMany(census.Markers, census.Live), nil
}

func tooMany(markers, live int) bool { return markers > max(Threshold, live) }

func (r *retirer) walk(ctx context.Context, b *kvstore.Bucket) error {
	if err := r.fence(ctx, b); err != nil { // a deposed leader stops here
		return err
	}
	delete(r.counted, b.Name())
	began := time.Now()
	var markers, values int
	err := b.RetireMarkers(ctx, r.Life, func(batch natskv.Retired) {
		markers += batch.Markers
		values += batch.Values
		r.Recorder.Retired(b.Name(), batch.Markers, batch.Values)
	})
	r.walking[b.Name()] = err != nil
	if markers > 0 {
		r.Log.Info("delete markers retired", "bucket", b.Name(), "markers", markers, "moved_values", values,
			"took_ms", time.Since(began).Milliseconds())
	}
	return err
}
