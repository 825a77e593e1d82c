package series

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/groupcommit"
	"github.com/mulgadc/spinifex/foundation/state/replog"
	"github.com/mulgadc/spinifex/foundation/state/streamlog"
)

const (
	// maxRecordBytes bounds the points of one Put and of one record, before compression.
	maxRecordBytes = 4 << 20
	// The head takes no more custom metrics beyond maxHeadBytes or maxLogBytes. The services' metrics may use half as
	// much again, so that a flood of custom metrics does not stop them.
	maxHeadBytes = 64 << 20
	maxLogBytes  = 128 << 20
	// maxQueuedBytes bounds the Puts of one account that wait in a daemon. Each counts at least minQueuedBytes.
	maxQueuedBytes = 2 * maxRecordBytes
	minQueuedBytes = 8 << 10
)

func (h *head) isFull() bool { return h.bytes > maxHeadBytes || h.logBytes > maxLogBytes }

func (h *head) overflows() bool { return h.bytes > maxHeadBytes*3/2 || h.logBytes > maxLogBytes*3/2 }

// isUnderPressure reports whether the head is half full, which happens only when folds do not keep up.
func (h *head) isUnderPressure() bool { return h.bytes > maxHeadBytes/2 || h.logBytes > maxLogBytes/2 }

// throttles reports whether an account must wait for a fold. The largest writers stop first, to leave the others room.
func (h *head) throttles(account string) bool {
	charged := h.charges[account]
	isLarge := charged > 0 && charged*min(len(h.charges), 8) >= h.charged
	return h.isFull() || isLarge && h.isUnderPressure()
}

// errSuperseded means that another daemon has copied the same reported messages.
var errSuperseded = errors.New("the reported metrics were already copied")

// write is one caller's part of a record.
type write struct {
	record
	// reportedFrom is the position after which the messages up to record.reported were read.
	reportedFrom reportedPosition
}

func (w *write) size() (n int) {
	for _, b := range w.batches {
		n += b.size()
	}
	return n
}

// Put implements Database. After an error other than a *LimitError, ErrNotEnabled, ErrDiskFull and ErrBusy, the points
// may have been stored, all of them and once.
func (s *Store) Put(ctx context.Context, account string, points []Point) error {
	if !streamlog.ValidAccount(account) {
		return fmt.Errorf("store metrics: invalid account %q", account)
	}
	b, err := newBatch(account, points)
	if err != nil || len(b.series) == 0 {
		return err
	}
	if b.size() > maxRecordBytes {
		return &LimitError{fmt.Sprintf("The metric data of one request may take at most %d MiB.", maxRecordBytes>>20)}
	}
	size := max(b.size(), minQueuedBytes)
	defer s.addQueued(account, -size)
	if s.addQueued(account, size) > maxQueuedBytes {
		return ErrBusy
	}
	return s.writePoints(ctx, &write{record: record{batches: []batch{b}}})
}

// addQueued returns the account's new total.
func (s *Store) addQueued(account string, bytes int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	total := s.queued[account] + bytes
	s.queued[account] = total
	if total == 0 {
		delete(s.queued, account)
	}
	return total
}

// writePoints appends points, and creates the log for the first ones.
func (s *Store) writePoints(ctx context.Context, w *write) error {
	if err := s.checkWritable(); err != nil {
		return err
	}
	if err := s.createLog(ctx); err != nil {
		return err
	}
	for _, b := range w.batches {
		if !slices.ContainsFunc(b.series, func(p seriesPoints) bool { return p.identity.custom() }) {
			continue
		}
		if err := s.loadActive(ctx, b.account); err != nil {
			return err
		}
	}
	return s.write(ctx, w)
}

func (s *Store) checkWritable() error {
	switch {
	case !s.options.Enabled():
		return ErrNotEnabled
	case s.options.DiskFull():
		return ErrDiskFull
	}
	return nil
}

func (s *Store) createLog(ctx context.Context) error {
	if s.log.Load() != nil {
		return nil
	}
	for created := false; ; created = true {
		if err := s.catchUp(ctx); err != nil || s.log.Load() != nil {
			return err
		}
		if created && retry.Sleep(ctx, retryPause) != nil {
			return context.Cause(ctx)
		}
		if err := s.logs.Create(ctx, logID); err != nil {
			return fmt.Errorf("create the log of metrics: %w", markUnavailable(err))
		}
	}
}

func (s *Store) write(ctx context.Context, w *write) error {
	// Puts have their own queue, so they cannot keep out announcements, deletions and the services' metrics.
	isPut := len(w.batches) > 0 && w.reported.Sequence == 0
	err := s.writes.Do(ctx, isPut, w)
	if errors.Is(err, groupcommit.ErrOverloaded) {
		return ErrBusy
	}
	return err
}

// commitWrites appends one record for all calls. The append fails if the head that admitted them was not current, so
// the limits hold across daemons.
func (s *Store) commitWrites(ctx context.Context, _ bool, calls []*groupcommit.Call[*write]) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	for {
		if err := s.catchUp(ctx); err != nil {
			return len(calls), err
		}
		r, after := s.admit(calls)
		if r == nil {
			return len(calls), nil
		}
		if err := s.appendRecord(ctx, after, r); !errors.Is(err, replog.ErrLostRace) {
			return len(calls), err
		}
	}
}

// admit builds the record that follows the head, and sets the errors of the calls that it rejects. It returns no record
// if it rejects all.
func (s *Store) admit(calls []*groupcommit.Call[*write]) (_ *record, after uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := admission{store: s, record: record{at: s.now()}, added: map[string]map[seriesID]bool{}}
	admitted := false
	for _, call := range calls {
		call.Err = a.add(call.Item)
		admitted = admitted || call.Err == nil
	}
	if !admitted {
		return nil, 0
	}
	return &a.record, s.head.applied
}

// admission collects a record while the store's mutex is held.
type admission struct {
	store  *Store
	record record
	// added has the series that the record makes active, by account.
	added map[string]map[seriesID]bool
}

func (a *admission) add(w *write) error {
	if w.reported.Sequence != 0 {
		return a.addReported(w)
	}
	if len(w.batches) > 0 && a.store.head.overflows() {
		return ErrBusy
	}
	for _, b := range w.batches { // Put has one
		if _, err := a.checkLimits(b, false); err != nil {
			return err
		}
	}
	a.record.batches = append(a.record.batches, w.batches...)
	a.record.deleted = append(a.record.deleted, w.deleted...)
	if w.manifest != nil {
		a.record.manifest = w.manifest
	}
	return nil
}

// addReported adds what the services have reported. Nobody waits for an error, so it drops the series beyond a limit.
func (a *admission) addReported(w *write) error {
	h := a.store.head
	if w.reportedFrom != h.reported || a.record.reported.Sequence != 0 {
		return errSuperseded
	}
	if h.overflows() {
		return ErrBusy
	}
	for _, b := range w.batches {
		b.series, _ = a.checkLimits(b, true)
		if len(b.series) > 0 {
			a.record.batches = append(a.record.batches, b)
		}
	}
	a.record.reported = w.reported
	return nil
}

// checkLimits returns the series of a batch that the account may write, and counts the new ones as active. Unless
// partial is set, it returns an error instead of omitting any.
func (a *admission) checkLimits(b batch, partial bool) (allowed []seriesPoints, err error) {
	s := a.store
	active := s.activeSeries(b.account)
	if a.added[b.account] == nil {
		a.added[b.account] = map[seriesID]bool{}
	}
	added := a.added[b.account]
	throttled := s.head.throttles(b.account)
	var fresh []seriesID
	for _, series := range b.series {
		if !series.identity.custom() {
			allowed = append(allowed, series)
			continue
		}
		id := series.identity.id()
		_, known := active.lastHour[id]
		switch {
		case throttled:
			err = ErrBusy
		case s.head.manifest.Full[b.account]:
			err = &LimitError{"The account's metrics exceed its share of the storage for metrics. " +
				"Send fewer metrics, or ask the operator to raise cloudwatch.max_mib."}
		case known || added[id]:
			allowed = append(allowed, series)
		case len(active.lastHour)+len(added)+len(fresh) < s.options.MaxSeries:
			fresh = append(fresh, id)
			allowed = append(allowed, series)
		default:
			active.rejected = a.record.at
			err = s.tooManySeries(series.identity)
		}
		if err != nil && !partial {
			return nil, err
		}
	}
	for _, id := range fresh {
		added[id] = true
	}
	return allowed, nil
}

func (s *Store) tooManySeries(id identity) error {
	namespace, name := id.names()
	return &LimitError{fmt.Sprintf("Metric %s in namespace %s would exceed the account's limit of %d active custom "+
		"metrics (cloudwatch.max_series). Each combination of dimensions is a metric, and is active for up to %d "+
		"hours after its last data.", name, namespace, s.options.MaxSeries, activeHours+1)}
}
