package quota

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/mulgadc/spinifex/domains/admission/quotaapi"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/messaging/rpc"
)

const (
	// countTimeout bounds the wait for a daemon's count.
	countTimeout = 5 * time.Second
	// changeWait is how long a daemon holds a request that waits for a change.
	changeWait = 20 * time.Second
	// watchRetry is the pause after such a request has failed.
	watchRetry = time.Second
)

// countRequest asks for the counts of a private bucket.
type countRequest struct {
	Bucket string `json:"bucket"`
	// Complete asks for a count that includes every acknowledged write.
	Complete bool `json:"complete,omitzero"`
	// Known is the digest of the counts that the caller has. The daemon responds when they differ, or after changeWait.
	Known string `json:"known,omitzero"`
}

// countTable has the amounts by account and dimension. An amount is unreadable if one of its records is.
type countTable map[string]map[string]int64

func (t countTable) of(account string, k quotaapi.Kind) counted {
	amount := t[account][k.Dimension]
	return counted{amount: max(amount, 0), partial: amount == unreadable}
}

func (t countTable) digest() string {
	digest, _ := resource.Digest(t) // maps of strings and numbers always encode
	return digest
}

func countMethod() rpc.Method[countRequest, countTable] {
	return rpc.Method[countRequest, countTable]{
		Subject:  "quota.count",
		From:     []rpc.Role{rpc.Gateway},
		Request:  rpc.JSON[countRequest]{},
		Response: rpc.Envelope[countTable]{Field: "counts"},
		Parallel: 64,
		Timeout:  changeWait + countTimeout,
	}
}

// countingLoops returns the loops with which a daemon counts the records of the buckets that gateways may not read.
func (s *Service) countingLoops() []domainapi.Loop {
	var loops []domainapi.Loop
	private := map[string]*privateBucket{}
	for _, name := range s.buckets() {
		if kinds := s.kindsOf(name); kinds[0].Private {
			b := &privateBucket{}
			b.records = newRecords(kinds, s.deps.Open(name), b.notify, s.deps.Log)
			private[name] = b
			loops = append(loops, domainapi.Loop{Name: "quota.count " + name, Run: b.mirror.Run})
		}
	}
	count := func(ctx context.Context, _ string, request countRequest) (countTable, error) {
		b := private[request.Bucket]
		if b == nil {
			return nil, fmt.Errorf("bucket %.64q has no private quota", request.Bucket)
		}
		return b.serve(ctx, request)
	}
	return append(loops, domainapi.Serve("quota.count", s.deps.RPC, countMethod(), count))
}

// privateBucket is a daemon's count of one private bucket.
type privateBucket struct {
	*records

	mu sync.Mutex
	// changed is closed at the next change. It is nil while nobody waits.
	changed chan struct{}
}

func (b *privateBucket) notify(...string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.changed != nil {
		close(b.changed)
		b.changed = nil
	}
}

func (b *privateBucket) nextChange() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.changed == nil {
		b.changed = make(chan struct{})
	}
	return b.changed
}

func (b *privateBucket) serve(ctx context.Context, request countRequest) (countTable, error) {
	expired := time.After(changeWait)
	for {
		changed := b.nextChange()
		table, err := b.table(ctx, request.Complete)
		if err != nil || table.digest() != request.Known {
			return table, err
		}
		select {
		case <-changed:
		case <-expired:
			return table, nil
		case <-ctx.Done():
			return table, nil
		}
	}
}

func (r *records) table(ctx context.Context, complete bool) (countTable, error) {
	if complete {
		if err := r.mirror.Complete(ctx); err != nil {
			return nil, err
		}
	}
	accounts, err := r.accounts(ctx)
	if err != nil {
		return nil, err
	}
	found := r.sum()
	table := countTable{}
	for _, account := range accounts {
		table[account] = map[string]int64{}
		for _, k := range r.kinds {
			sum := found(account, k)
			if sum.partial {
				sum.amount = unreadable
			}
			table[account][k.Dimension] = sum.amount
		}
	}
	return table, nil
}

// remote is the source for a private bucket. While no daemon responds, its counts are partial: they lower no counter,
// and the other buckets are still counted.
type remote struct {
	s      *Service
	bucket string
}

func (r remote) ask(ctx context.Context, complete bool) (countTable, error) {
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	return countMethod().Call(ctx, r.s.deps.RPC, countRequest{Bucket: r.bucket, Complete: complete})
}

// watch reports the accounts whose counts change, until ctx ends.
func (r remote) watch(ctx context.Context, changed func(accounts ...string)) {
	known := countTable{}
	for ctx.Err() == nil {
		waiting, cancel := context.WithTimeout(ctx, changeWait+countTimeout)
		table, err := countMethod().Call(waiting, r.s.deps.RPC, countRequest{Bucket: r.bucket, Known: known.digest()})
		cancel()
		if err != nil {
			select {
			case <-time.After(watchRetry):
			case <-ctx.Done():
			}
			continue
		}
		for _, either := range []countTable{known, table} {
			for account := range either {
				if !maps.Equal(known[account], table[account]) {
					changed(account)
				}
			}
		}
		known = table
	}
}

func (r remote) accounts(ctx context.Context) ([]string, error) {
	table, _ := r.ask(ctx, false) // glance logs a failure
	return slices.Collect(maps.Keys(table)), nil
}

func (r remote) glance(ctx context.Context) (counts, error) { return r.counts(ctx, false), nil }

func (r remote) look(ctx context.Context) (counts, error) { return r.counts(ctx, true), nil }

func (r remote) counts(ctx context.Context, complete bool) counts {
	table, err := r.ask(ctx, complete)
	if err != nil {
		r.s.deps.Log.Debug("no daemon has counted a private bucket", "bucket", r.bucket, "error", err)
		return func(string, quotaapi.Kind) counted { return counted{partial: true} }
	}
	return table.of
}

// recount lowers a full counter of a private kind if resources have been deleted. The reconciler learns of such a
// deletion only through a daemon, which may take a while after that daemon has died.
func (s *Service) recount(ctx context.Context, h held) {
	entry, err := s.usage.Bucket().Get(ctx, h.key())
	if err != nil {
		return
	}
	before, err := s.usage.Decode(entry.Value)
	if err != nil {
		return
	}
	found := remote{s, h.kind.Bucket}.counts(ctx, true)(h.account, h.kind)
	next, _ := plan(before, found, func(string) bool { return false })
	if next.Used >= before.Used {
		return
	}
	value, err := s.usage.EncodeOver(entry.Value, &next)
	if err != nil {
		return
	}
	_, _ = s.usage.Bucket().Update(ctx, h.key(), value, entry.Rev) // the reconciler counts again after a failure
}
