package s3

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mulgadc/spinifex/domains/s3/index"
	api "github.com/mulgadc/spinifex/foundation/aws/api/s3"
	"github.com/mulgadc/spinifex/foundation/lifecycle/controller"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
)

const (
	// expiryPage is how many versions or uploads of a bucket one pass looks at, expiryWorkers how many it deletes at
	// once, and expiryPause the time between passes, which leaves the store to clients.
	expiryPage, expiryWorkers = 1000, 128
	expiryPause               = 20 * time.Millisecond
	// A pass starts on no further bucket after expiryBudget, and gives each that long.
	expiryBudget = 45 * time.Second
)

var errVersionChanged = errors.New("s3: the version has changed since it was listed")

// runExpiry applies the lifecycle rules of all buckets, relays their events, writes their inventories, and binds the
// policies of earlier releases, on one node.
func (s *Service) runExpiry(ctx context.Context) error {
	o := controller.Options{Lease: s.lease, Log: s.host.Log, Observe: s.host.Observe,
		Debounce: 100 * time.Millisecond}
	return controller.Run(ctx, o, func(ctx context.Context, t *controller.Term) (controller.Pass, error) {
		t.WatchBucket(ctx, s.buckets.Bucket(), kindBucket+".")
		e := &expirer{Service: s, pageSize: expiryPage, fence: func(ctx context.Context) (*kvstore.Fence, error) {
			return t.Fence(ctx, s.host.Bucket(index.Bucket))
		}}
		relay, sizes := s.startRelay(ctx, t), s.newSizeReporter()
		t.Go(ctx, sizes.run)
		inventories := s.newInventoryWriter()
		t.Go(ctx, inventories.run)
		e.listed = func(ctx context.Context, all []*bucket, err error) error {
			if err == nil {
				sizes.track(all)
				inventories.track(all)
			}
			return relay.track(ctx, all, err)
		}
		return func(ctx context.Context) (time.Duration, error) {
			bindErr := s.bindPolicies(ctx)
			revisit, err := e.pass(ctx, time.Now())
			return revisit, errors.Join(bindErr, err)
		}, nil
	})
}

// expirer scans each bucket that has rules once a day, since all deadlines are at midnight, and when its rules change.
type expirer struct {
	*Service
	pageSize int
	scans    map[string]*expiryScan // by bucket ID
	// fenced makes all deletions. It is made at the first scan: a cloud without rules does not open the index for it.
	fenced *index.Index
	fence  func(context.Context) (*kvstore.Fence, error)
	// listed, unless nil, is given the result of allBuckets at the start of each pass, and returns its error.
	listed func(context.Context, []*bucket, error) error
}

// expiryScan is how far the scan of a bucket has come: through the versions under each prefix, then the uploads.
type expiryScan struct {
	rules          lifecycleRules
	day            time.Time
	prefixes       []string
	after, afterID string
	history        history
	done           bool
	// restores is true if the scan covers all keys, to find the restores that have ended.
	restores bool
}

// history is what the versions of a key that were listed so far say about its next one.
type history struct {
	superseded time.Time
	noncurrent int
}

// pass takes each unfinished scan one page further, so that a large bucket does not hold up the others.
func (e *expirer) pass(ctx context.Context, now time.Time) (revisit time.Duration, err error) {
	buckets, err := e.allBuckets(ctx)
	if e.listed != nil {
		err = e.listed(ctx, buckets, err)
	}
	if err != nil {
		return 0, err
	}
	now = e.host.Clock.Hold().ExpiryTime(now)
	began, today, scans := time.Now(), now.Truncate(day), map[string]*expiryScan{}
	for _, b := range buckets {
		scan, rules := e.scans[b.ID], rulesOf(b)
		if len(rules) == 0 && b.RestoresUntil.IsZero() {
			continue
		}
		if scan == nil || scan.done && !scan.day.Equal(today) || !reflect.DeepEqual(scan.rules, rules) {
			scan = &expiryScan{rules: rules, day: today, prefixes: rules.prefixes()}
			if !b.RestoresUntil.IsZero() {
				scan.restores = true
				scan.prefixes = []string{""}
			}
		}
		if scans[b.ID] = scan; !scan.done && time.Since(began) < expiryBudget {
			if failure := e.step(ctx, b, scan); failure != nil && !errors.Is(failure, index.ErrNoBucket) {
				err = fmt.Errorf("apply the lifecycle rules of %s: %w", b.Name, failure)
			} else if failure != nil {
				scan.done = true
			}
		}
		if !scan.done {
			revisit = expiryPause
		}
	}
	e.scans = scans
	return revisit, err
}

func (e *expirer) step(ctx context.Context, b *bucket, scan *expiryScan) error {
	ctx, cancel := context.WithTimeout(ctx, expiryBudget)
	defer cancel()
	if e.fenced == nil {
		fence, err := e.fence(ctx)
		if err != nil {
			return err
		}
		e.fenced = e.index.Fenced(fence)
	}
	// The pass may have been long: the rules and the versioning state that count are those of this moment.
	current, err := e.bucket(ctx, b.Name)
	if err != nil || current.ID != b.ID || !reflect.DeepEqual(scan.rules, rulesOf(current)) {
		return err
	}
	q := index.Query{After: scan.after, AfterID: scan.afterID, Limit: e.pageSize, OpaqueNextID: true}
	if len(scan.prefixes) == 0 {
		if err := e.endRestoreScans(ctx, current, scan); err != nil {
			return err
		}
		return e.abortUploads(ctx, current, scan, q)
	}
	q.Prefix = scan.prefixes[0]
	return e.expireVersions(ctx, current, scan, q)
}

func (e *expirer) expireVersions(ctx context.Context, b *bucket, scan *expiryScan, q index.Query) error {
	page, err := e.fenced.ListVersions(ctx, b.ID, q)
	if err != nil {
		return err
	}
	var versions, markers, restores []index.Object
	h := scan.history
	for _, o := range page.Items {
		if (deadline{at: o.RestoredUntil()}).passed(scan.day) {
			restores = append(restores, o)
		}
		var due deadline
		if o.Latest {
			due, h = scan.rules.current(o), history{o.Modified, 0}
		} else {
			due, h = scan.rules.noncurrent(o, h.superseded, h.noncurrent), history{o.Modified, h.noncurrent + 1}
		}
		switch {
		case !due.passed(scan.day):
		case o.Latest && o.DeleteMarker:
			markers = append(markers, o)
		default:
			versions = append(versions, o)
		}
	}
	if err := inParallel(restores, func(o index.Object) error { return e.expireRestore(ctx, b, o) }); err != nil {
		return err
	}
	err = inParallel(versions, func(o index.Object) error { return e.expireVersion(ctx, b, o) })
	if err == nil {
		err = inParallel(markers, func(o index.Object) error { return e.expireMarker(ctx, b, o.Key) })
	}
	if err != nil {
		return err
	}
	if scan.after, scan.afterID, scan.history = page.Next, page.NextID, h; !page.Truncated {
		scan.prefixes = scan.prefixes[1:]
	}
	return nil
}

// expireVersion deletes a version as a client would, unless it has been replaced, retagged or restored. A
// locked version stays until the first scan after its lock has ended.
func (e *expirer) expireVersion(ctx context.Context, b *bucket, o index.Object) error {
	id := o.VersionID
	if o.Latest {
		id = ""
	}
	unchanged := func(now *index.Object) error {
		if now == nil || now.VersionID != o.VersionID || now.Latest != o.Latest || now.ETag != o.ETag ||
			!now.Modified.Equal(o.Modified) || !maps.Equal(now.Tags, o.Tags) {
			return errVersionChanged
		}
		return nil
	}
	var result index.Result
	c := serviceCauses(servicePrincipal, api.EventS3LifecycleExpirationDelete).deletion(id)
	err := e.notifying(e.fenced, b, o.Key, c, func(objects *index.Index) (err error) {
		result, err = objects.Delete(ctx, b.ID, b.Versioning, o.Key, id, unchanged)
		return err
	})
	if errors.Is(err, errVersionChanged) || errors.Is(err, index.ErrLocked) {
		return nil
	}
	e.freeDeleted(ctx, b.ID, result)
	return err
}

// expireMarker deletes a key's delete marker if it is the only version.
func (e *expirer) expireMarker(ctx context.Context, b *bucket, key string) error {
	c := serviceCauses(servicePrincipal, api.EventS3LifecycleExpirationDelete)
	return e.notifying(e.fenced, b, key, c, func(objects *index.Index) error {
		return objects.DeleteLoneMarker(ctx, b.ID, key)
	})
}

func (e *expirer) abortUploads(ctx context.Context, b *bucket, scan *expiryScan, q index.Query) error {
	page, err := e.fenced.ListUploads(ctx, b.ID, q)
	if err != nil {
		return err
	}
	err = inParallel(page.Items, func(u index.Upload) error {
		if !scan.rules.abort(u).passed(scan.day) {
			return nil
		}
		freed, err := e.fenced.Abort(ctx, b.ID, u.Key, u.ID)
		if errors.Is(err, index.ErrNoUpload) {
			return nil
		}
		e.free(ctx, freed...)
		return err
	})
	if err == nil {
		scan.after, scan.afterID, scan.done = page.Next, page.NextID, !page.Truncated
	}
	return err
}

// inParallel lets neighbouring deletions share a commit of the index.
func inParallel[T any](items []T, do func(T) error) error {
	var workers errgroup.Group
	workers.SetLimit(expiryWorkers)
	for _, item := range items {
		workers.Go(func() error { return do(item) })
	}
	return workers.Wait()
}
