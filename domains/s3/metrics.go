package s3

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/domains/s3/index"
	"github.com/mulgadc/spinifex/foundation/lifecycle/cadence"
	"github.com/mulgadc/spinifex/foundation/metrics"
	"github.com/mulgadc/spinifex/foundation/metrics/periodic"
)

const (
	// After each bucket and after sizePage objects, measuring pauses to leave the store to clients.
	sizePage  = 1000
	sizePause = 20 * time.Millisecond
	// sizeRetry is when a bucket that could not be measured is tried again.
	sizeRetry = 5 * time.Minute
)

// storageType returns CloudWatch's name of a storage class as the index has it.
func storageType(class string) string {
	switch class {
	case "REDUCED_REDUNDANCY":
		return "ReducedRedundancyStorage"
	case "STANDARD_IA":
		return "StandardIAStorage"
	case "ONEZONE_IA":
		return "OneZoneIAStorage"
	case "INTELLIGENT_TIERING":
		return "IntelligentTieringFAStorage"
	case "GLACIER_IR":
		return "GlacierInstantRetrievalStorage"
	}
	return "StandardStorage"
}

// sizeReporter publishes the storage metrics of all buckets during one term.
type sizeReporter struct {
	service  *Service
	interval time.Duration
	all      atomic.Pointer[[]*bucket]
	changed  chan struct{}
	// due is by bucket ID, and belongs to run.
	due map[string]time.Time
}

func (s *Service) newSizeReporter() *sizeReporter {
	r := &sizeReporter{service: s, changed: make(chan struct{}, 1), interval: time.Minute}
	if s.host.Config != nil {
		r.interval = s.host.Config.ReportInterval()
	}
	return r
}

// track replaces the list of buckets. It does not block.
func (r *sizeReporter) track(all []*bucket) {
	r.all.Store(&all)
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

// run measures each bucket when it is due, until ctx ends. Without buckets it has no timer.
func (r *sizeReporter) run(ctx context.Context) {
	var timer <-chan time.Time
	for r.service.host.Metrics != nil {
		select {
		case <-r.changed:
		case <-timer:
		case <-ctx.Done():
			return
		}
		timer = nil
		if next := r.measureDue(ctx); !next.IsZero() {
			timer = time.After(time.Until(next))
		}
	}
}

// measureDue returns when the next bucket is due, or the zero time if there is none.
func (r *sizeReporter) measureDue(ctx context.Context) (next time.Time) {
	due := map[string]time.Time{}
	for _, b := range *r.all.Load() {
		at, known := r.due[b.ID]
		if !known {
			at = time.Now().Add(r.interval)
		}
		if !at.After(time.Now()) && ctx.Err() == nil {
			at = r.measure(ctx, b)
		}
		due[b.ID] = at
		if next.IsZero() || at.Before(next) {
			next = at
		}
	}
	r.due = due
	return next
}

// measure reports a bucket's size, and returns when that is due again.
func (r *sizeReporter) measure(ctx context.Context, b *bucket) time.Time {
	pause := func() {
		select {
		case <-time.After(sizePause):
		case <-ctx.Done():
		}
	}
	defer pause()
	rows := 0
	size, err := r.service.index.Measure(ctx, b.ID, func() {
		if rows++; rows%sizePage == 0 {
			pause()
		}
	})
	if ctx.Err() != nil || errors.Is(err, index.ErrNoBucket) {
		return time.Now().Add(sizeRetry)
	}
	if err != nil {
		r.service.host.Log.Warn("cannot measure a bucket for its metrics", "bucket", b.Name, "error", err)
		return time.Now().Add(sizeRetry)
	}
	put := func(name, storage string, value int64, unit string) {
		dimensions := map[string]string{"BucketName": b.Name, "StorageType": storage}
		point := metrics.Point{Name: name, Dimensions: dimensions, Value: float64(value), Unit: unit}
		r.service.host.Metrics.Put(b.Account, "AWS/S3", point)
	}
	put("NumberOfObjects", "AllStorageTypes", size.Objects, periodic.Count)
	for class, bytes := range size.Bytes {
		put("BucketSizeBytes", storageType(class), bytes, periodic.Bytes)
	}
	return nextMeasurement(b.Created, time.Now(), r.interval)
}

// nextMeasurement is the next midnight in UTC, as in AWS. Until a bucket is a day old, it is also measured whenever its
// age has doubled.
func nextMeasurement(created, now time.Time, interval time.Duration) time.Time {
	return now.Add(min(max(now.Sub(created), interval), cadence.Next(now, day).Sub(now)))
}
