package series

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/foundation/cloudtime"
	"github.com/mulgadc/spinifex/foundation/lifecycle/reconciler"
	"github.com/mulgadc/spinifex/foundation/state/btree"
	"github.com/mulgadc/spinifex/foundation/state/clustersize"
	"github.com/mulgadc/spinifex/foundation/state/groupcommit"
	"github.com/mulgadc/spinifex/foundation/state/kvstore"
	"github.com/mulgadc/spinifex/foundation/state/kvsync"
	"github.com/mulgadc/spinifex/foundation/state/streamview"
)

// Bucket holds the series, their index and the manifest.
const Bucket = "spinifex-series"

// maxWaiting bounds the callers that share one request.
const maxWaiting = 1 << 16

// Options configure a Store. The first four are required.
type Options struct {
	JetStream streamview.JetStream
	// Bucket is the handle of the bucket with that name.
	Bucket *kvstore.Bucket
	Lease  *kvsync.Lease
	Size   clustersize.Size

	// MaxBytes bounds the series of all accounts, and MaxSeries the active custom series of one.
	MaxBytes  int64
	MaxSeries int
	// The head is folded when it has FoldBytes, and FoldInterval after its first point.
	FoldBytes    int
	FoldInterval time.Duration
	// HighResolutionServices keeps the seconds of the services' own metrics.
	HighResolutionServices bool

	// Enabled reports whether the format may be written, and DiskFull whether new data must be rejected.
	Enabled, DiskFull func() bool
	Now               func() time.Time
	Log               *slog.Logger
	Observe           func(loop string, err error, took time.Duration)
	// Rationed returns the accounts whose new data is rejected before it reaches the store. It may be nil.
	Rationed func() []string
	// Clock stops the ingestion while the node's clock is wrong: it would drop new points as too old. It may be nil.
	Clock *cloudtime.Clock
}

// Store holds the series of all accounts. It is safe for concurrent use.
type Store struct {
	options Options
	streams streamview.Client
	logger  *slog.Logger
	bucket  *kvstore.Bucket
	index   *btree.Table
	logs    *kvstore.Logs
	// writer identifies this process to the log's other writers.
	writer string
	// log is nil until the head has been loaded.
	log     atomic.Pointer[kvstore.Log]
	logLost atomic.Bool
	// ingestBehind is set while reported metrics may be waiting because this daemon could not copy them.
	ingestBehind atomic.Bool

	catchUps    *groupcommit.Group[struct{}, struct{}]
	activeLoads *groupcommit.Group[string, struct{}]
	writes      *groupcommit.Group[bool, *write]
	wakeLeader  func()
	leaderWoken <-chan struct{}

	mu sync.Mutex
	// Everything below is protected by mu, which is never held during I/O.
	head   *head
	active map[string]*activeSeries
	cache  rootCache
	// queued has the bytes of each account's Puts that wait for a commit.
	queued  map[string]int
	outages map[string]outage
	// overflowed is when this daemon last found that the stream had dropped uncopied metrics, in Unix seconds.
	overflowed int64
}

var _ Database = (*Store)(nil)

// New returns a Store. It does no I/O. Put, Read and List work without the loops of Domain.
func New(o Options) *Store {
	o.MaxBytes = cmp.Or(o.MaxBytes, 4096<<20)
	o.MaxSeries = cmp.Or(o.MaxSeries, 20_000)
	o.FoldBytes = cmp.Or(o.FoldBytes, 16<<20)
	o.FoldInterval = cmp.Or(o.FoldInterval, 30*time.Minute)
	if o.Enabled == nil {
		o.Enabled = func() bool { return true }
	}
	if o.Rationed == nil {
		o.Rationed = func() []string { return nil }
	}
	if o.DiskFull == nil {
		o.DiskFull = func() bool { return false }
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	s := &Store{
		options: o,
		streams: streamview.New(o.JetStream),
		logger:  cmp.Or(o.Log, slog.New(slog.DiscardHandler)),
		bucket:  o.Bucket,
		index:   btree.NewTable(o.Bucket),
		logs:    kvstore.NewLogs(o.JetStream, o.Size, logOwner, -1), // admission bounds the log
		writer:  rand.Text(),
		head:    newHead(manifest{}),
		active:  map[string]*activeSeries{},
		queued:  map[string]int{},
		outages: map[string]outage{},
	}
	s.wakeLeader, s.leaderWoken = reconciler.NewWake()
	s.catchUps = groupcommit.New(groupcommit.Options[struct{}, struct{}]{
		Commit:   s.commitCatchUp,
		MaxBatch: maxWaiting,
		MaxQueue: maxWaiting,
	})
	s.activeLoads = groupcommit.New(groupcommit.Options[string, struct{}]{
		Commit:   s.commitLoad,
		MaxBatch: maxWaiting,
		MaxQueue: maxWaiting,
	})
	s.writes = groupcommit.New(groupcommit.Options[bool, *write]{
		Commit:       s.commitWrites,
		MaxBatch:     1024,
		MaxQueue:     4096,
		Size:         (*write).size,
		MaxBatchSize: maxRecordBytes,
		MaxQueueSize: 8 * maxRecordBytes,
	})
	return s
}

func (s *Store) now() int64 { return s.options.Now().Unix() }

// removeAccount logs that an account is deleted, and reports one thing left until the leader has purged its series.
func (s *Store) removeAccount(ctx context.Context, account string) (left int, err error) {
	if err := s.catchUp(ctx); err != nil || s.log.Load() == nil {
		return 0, err
	}
	s.mu.Lock()
	d, logged := s.head.deleted[account]
	purged := logged && d.Record <= s.head.manifest.Position
	s.mu.Unlock()
	if purged {
		return 0, nil
	}
	if !logged {
		err = s.write(ctx, &write{record: record{deleted: []string{account}}})
	}
	return 1, err
}

// Usage is the size of a Store as far as this daemon knows.
type Usage struct {
	// StoredBytes counts against Options.MaxBytes.
	StoredBytes int64
	// HeadBytes is the memory of the points that are not folded yet.
	HeadBytes int
}

// Usage does no I/O.
func (s *Store) Usage() Usage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Usage{StoredBytes: s.head.manifest.Bytes, HeadBytes: s.head.bytes}
}
