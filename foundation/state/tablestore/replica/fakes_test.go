package replica

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/foundation/lifecycle/retry"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/replog"
)

var (
	errInjected = errors.New("injected fault")
	errNoBlob   = errors.New("no such blob")
)

// memStore is a log and an object store in memory.
type memStore struct {
	mu      sync.Mutex
	trimmed uint64
	records [][]byte // nil for one that a salvage has dropped
	blobs   map[string][]byte
	// largest is the size of the largest record that fits, or 0 for any.
	largest atomic.Int64
	// capacity limits the number of records, unless it is 0.
	capacity  atomic.Int64
	blobsDown atomic.Bool
	// holds makes trims fail, as during a backup.
	holds    atomic.Bool
	requests atomic.Int64
	links    []*link
	late     sync.WaitGroup
}

func newMemStore() *memStore { return &memStore{blobs: map[string][]byte{}} }

func (s *memStore) clone() *memStore {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &memStore{trimmed: s.trimmed, records: slices.Clone(s.records), blobs: maps.Clone(s.blobs)}
}

func (s *memStore) change(fn func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fn()
}

func (s *memStore) end() uint64 {
	number, _, _ := s.Last(context.Background())
	return number
}

func (s *memStore) append(from *link, after uint64, data []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if limit := s.capacity.Load(); limit > 0 && int64(len(s.records)) >= limit {
		return replog.ErrFull
	}
	if after != s.trimmed+uint64(len(s.records)) {
		return kvsync.ErrRevisionMismatch
	}
	if limit := s.largest.Load(); limit > 0 && int64(len(data)) > limit {
		return replog.ErrFull
	}
	s.records = append(s.records, bytes.Clone(data))
	for _, l := range s.links {
		if l != from && !l.deaf.Load() {
			notify(l.news)
		}
	}
	return nil
}

func (s *memStore) Next(_ context.Context, after uint64) (uint64, []byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for after = max(after, s.trimmed); after-s.trimmed < uint64(len(s.records)); after++ {
		if record := s.records[after-s.trimmed]; record != nil {
			return after + 1, record, nil
		}
	}
	return 0, nil, nil
}

func (s *memStore) Last(context.Context) (uint64, []byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.records) == 0 {
		return 0, nil, nil
	}
	return s.trimmed + uint64(len(s.records)), s.records[len(s.records)-1], nil
}

func (s *memStore) trim(before uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if before > s.trimmed+1 {
		s.records = slices.Clone(s.records[before-1-s.trimmed:])
		s.trimmed = before - 1
	}
}

// link is one process's connection to a memStore. It implements Log and Blobs.
type link struct {
	store *memStore
	news  chan struct{}
	// cut fails all requests, flaky some, and deaf loses the news.
	cut, flaky, deaf atomic.Bool
	appendTime       atomic.Int64
	// leaderFull refuses all appends. accepted then stores the first of them, as that leader's successor would.
	leaderFull atomic.Bool
	accepted   atomic.Pointer[func() error]
	lostEnd    atomic.Bool

	mu     sync.Mutex
	random *rand.Rand
}

func (s *memStore) connect(seed uint64) *link {
	l := &link{store: s, news: make(chan struct{}, 1), random: rand.New(rand.NewPCG(seed, 0))}
	s.change(func() { s.links = append(s.links, l) })
	return l
}

func (l *link) intN(n int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.random.IntN(n)
}

func (l *link) fails() bool {
	l.store.requests.Add(1)
	return l.cut.Load() || l.flaky.Load() && l.intN(8) == 0
}

func (l *link) News() <-chan struct{} { return l.news }

func (l *link) Append(ctx context.Context, after uint64, data []byte) error {
	if retry.Sleep(ctx, time.Duration(l.appendTime.Load())) != nil || l.fails() {
		return errInjected
	}
	if l.leaderFull.Load() {
		data = bytes.Clone(data)
		l.accepted.CompareAndSwap(nil, new(func() error { return l.store.append(l, after, data) }))
		return replog.ErrLeaderFull
	}
	if l.fails() {
		delay := time.Duration(l.intN(3000)) * time.Millisecond
		l.store.late.Go(func() {
			<-time.After(delay)
			_ = l.store.append(l, after, data)
		})
		<-ctx.Done()
		return errInjected
	}
	err := l.store.append(l, after, data)
	if l.fails() {
		return errInjected
	}
	return err
}

func (l *link) Next(ctx context.Context, after uint64) (uint64, []byte, error) {
	if l.fails() {
		return 0, nil, errInjected
	}
	return l.store.Next(ctx, after)
}

func (l *link) Last(ctx context.Context) (uint64, []byte, error) {
	if l.fails() {
		return 0, nil, errInjected
	}
	return l.store.Last(ctx)
}

func (l *link) Extent(ctx context.Context) (first, missing uint64, err error) {
	first, _, err = l.Next(ctx, 0)
	store := l.store.clone()
	for i, record := range store.records {
		if record == nil && store.trimmed+uint64(i) >= first {
			missing++
		}
	}
	return first, missing, err
}

func (l *link) HasLostEnd(context.Context) (bool, error) { return l.lostEnd.Load(), nil }

func (l *link) Trim(_ context.Context, before uint64) error {
	if l.fails() {
		return errInjected
	}
	if l.store.holds.Load() {
		return kvsync.ErrRevisionMismatch
	}
	l.store.trim(before)
	return nil
}

func (l *link) Put(ctx context.Context, key string, body io.Reader, size int64) (int64, error) {
	if retry.Sleep(ctx, 3*time.Duration(l.appendTime.Load())) != nil || l.fails() || l.store.blobsDown.Load() {
		return 0, errInjected
	}
	data, err := io.ReadAll(body)
	l.store.change(func() { l.store.blobs[key] = data })
	return size, err
}

func (l *link) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	if retry.Sleep(ctx, time.Duration(l.appendTime.Load())) != nil || l.fails() || l.store.blobsDown.Load() {
		return nil, errInjected
	}
	var data []byte
	l.store.change(func() { data = l.store.blobs[key] })
	if data == nil {
		return nil, errNoBlob
	}
	return io.NopCloser(bytes.NewReader(data[offset : offset+length])), nil
}

func (l *link) Delete(_ context.Context, key string) error {
	if l.fails() || l.store.blobsDown.Load() {
		return errInjected
	}
	l.store.change(func() { delete(l.store.blobs, key) })
	return nil
}
