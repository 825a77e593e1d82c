package replica

import (
	"errors"
	"fmt"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
)

const (
	// cacheBytes includes the memtables, of which a busy view has two. It is on the Go heap, so it costs double.
	cacheBytes    = 96 << 20
	memtableBytes = 8 << 20
	maxTableBytes = 16 << 20
	// maxSublevels is the backlog of compactions at which writes wait.
	maxSublevels = 20
	// replayFlushes covers what a crash can lose. They ignore the backlog, so that a restart waits for no compaction.
	replayFlushes = 3
)

// Cache is the memory that the views of a process share.
type Cache struct {
	bytes int64

	mu     sync.Mutex
	blocks *pebble.Cache
	users  int
}

// NewCache returns a Cache, which uses memory only while a view is open.
func NewCache() *Cache { return &Cache{bytes: cacheBytes} }

func (c *Cache) acquire() *pebble.Cache {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.users == 0 {
		c.blocks = pebble.NewCache(c.bytes)
	}
	c.users++
	return c.blocks
}

func (c *Cache) release() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.users--
	if c.users == 0 {
		c.blocks.Unref()
		c.blocks = nil
	}
}

func (v *view) pebbleOptions(cache *pebble.Cache) *pebble.Options {
	const never = 1 << 20
	options := &pebble.Options{
		FS:         v.guard,
		Cache:      cache,
		DisableWAL: true,
		// This is the first format with a checksum in the footer of a table.
		FormatMajorVersion:    pebble.FormatTableFormatV6,
		MemTableSize:          memtableBytes,
		L0CompactionThreshold: 8,
		LBaseMaxBytes:         32 << 20,
		MaxManifestFileSize:   4 << 20,
		MaxOpenFiles:          2048,
		// Nothing can interrupt a write that Pebble stalls, so view.admit does the waiting.
		MemTableStopWritesThreshold: never,
		L0StopWritesThreshold:       never,
		Logger:                      quietLogger{},
		EventListener: &pebble.EventListener{
			// The default ends the process.
			DataCorruption: func(info pebble.DataCorruptionInfo) {
				v.stop(fmt.Errorf("%w: %s is corrupt or missing", errDamagedView, info.Path))
			},
			BackgroundError: func(err error) {
				if !errors.Is(err, errViewWrite) {
					v.fail(err)
				}
			},
		},
	}
	options.Levels[0].FilterPolicy = bloom.FilterPolicy(10)
	for level := range options.TargetFileSizes {
		options.TargetFileSizes[level] = min(int64(4<<20)<<level, maxTableBytes)
	}
	// The default scheduler wakes ten times a second to see if more compactions are allowed. Our limit never rises.
	limiter := pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()
	options.Experimental.CompactionScheduler = scheduler{limiter, v}
	options.EnsureDefaults()
	return options
}

// checkSequence fails if a database would number its next write below a stored row, which would then hide that write.
// Pebble takes a damaged record for the end of its manifest, whose first record has tables but no sequence number.
func checkSequence(db *pebble.DB) error {
	snapshot := db.NewSnapshot()
	defer snapshot.Close()
	next := db.Metrics().Snapshots.EarliestSeqNum
	levels, err := db.SSTables()
	if err != nil {
		return err
	}
	for _, level := range levels {
		for _, table := range level {
			if table.LargestSeqNum >= next {
				return errDamagedView
			}
		}
	}
	return nil
}

// scheduler allows one compaction at a time, and none once the view has failed: Pebble would retry without a pause.
type scheduler struct {
	pebble.CompactionScheduler
	view *view
}

// Register implements pebble.CompactionScheduler.
func (s scheduler) Register(goroutines int, db pebble.DBForCompaction) {
	s.CompactionScheduler.Register(goroutines, scheduledDB{db, s.view})
}

type scheduledDB struct {
	pebble.DBForCompaction
	view *view
}

// GetAllowedWithoutPermission implements pebble.DBForCompaction.
func (d scheduledDB) GetAllowedWithoutPermission() int {
	if d.view.err() != nil {
		return 0
	}
	return 1
}

// quietLogger drops Pebble's messages, whose arguments may be users' keys. Failures arrive as events.
type quietLogger struct{}

// Infof implements pebble.Logger.
func (quietLogger) Infof(string, ...any) {}

// Errorf implements pebble.Logger.
func (quietLogger) Errorf(string, ...any) {}

// Fatalf reports a broken invariant of Pebble.
func (quietLogger) Fatalf(format string, _ ...any) { panic("pebble: " + format) }
