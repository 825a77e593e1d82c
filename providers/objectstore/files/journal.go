package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mulgadc/spinifex/foundation/state/groupcommit"
	"github.com/mulgadc/spinifex/providers/objectstore"
)

const (
	journalDir = ".journal"
	// maxJournaled is the size of the largest blob that goes through the journal, and so is written twice.
	// A replay skips larger records, so it must never be lowered.
	maxJournaled = 65 << 10
	// maxSegmentSize bounds the work of a replay. While the segment is full, puts sync their own files.
	maxSegmentSize = 32 << 20
	// maxAppendSize bounds the blobs that share one sync.
	maxAppendSize = 1 << 20
	// checkpointAfter is how long a segment takes appends.
	checkpointAfter = time.Second
)

// errNotJournaled means that a blob has to be synced on its own.
var errNotJournaled = errors.New("the journal takes no blobs now")

// journal lets concurrent puts of small blobs share one sync. At most two segments exist: the one that takes appends,
// and the one whose files are being synced.
type journal struct {
	appends *groupcommit.Group[struct{}, *pendingRecord]
	// created wakes RunJournal when there is a new segment.
	created chan struct{}
	// puts counts the puts of small blobs in progress.
	puts atomic.Int64
	// open is true while there is a current segment.
	open atomic.Bool

	// mu is held while blobs are appended. It protects the fields below.
	mu      sync.Mutex
	enabled bool
	current *segment
}

// pendingRecord is a blob on its way to the journal.
type pendingRecord struct {
	record
	path string
	// written is set once the blob is in a segment. Call it when the blob's file is written, or cannot be.
	written func()
}

func (s *Store) initJournal() {
	s.journal.created = make(chan struct{}, 1)
	s.journal.appends = groupcommit.New(groupcommit.Options[struct{}, *pendingRecord]{
		Commit:       s.commitRecords,
		Size:         func(r *pendingRecord) int { return len(r.data) },
		MaxBatchSize: maxAppendSize,
	})
}

// suitsJournal reports whether a blob may go through the journal. Releases without the journal would not replay it,
// but they cannot read encrypted blobs either.
func suitsJournal(name string, size int64) bool {
	return size >= 0 && size <= maxJournaled && objectstore.FormOf(name) == objectstore.Encrypted
}

// putSmall stores a blob that suits the journal. A put without concurrent ones has no sync to share, and skips it.
func (s *Store) putSmall(ctx context.Context, name, path string, body *objectstore.Body, size int64) error {
	if err := s.checkSpace(max(2*size, 1), s.reserveForPut(ctx, name, size)); err != nil {
		return err
	}
	data, _, err := body.Next(size + 1)
	if err != nil {
		return err
	}
	concurrent := s.journal.puts.Add(1) > 1
	defer s.journal.puts.Add(-1)
	if concurrent || s.journal.open.Load() {
		err := s.putJournaled(ctx, &pendingRecord{record: record{name: name, data: data}, path: path})
		if !errors.Is(err, errNotJournaled) && !errors.Is(err, groupcommit.ErrOverloaded) {
			return err
		}
	}
	return s.replaceSynced(path, writing(data))
}

// putJournaled appends a blob to the journal and then writes its file. In that order, a power cut cannot leave a
// partial file that a replay would not repair.
func (s *Store) putJournaled(ctx context.Context, r *pendingRecord) error {
	if err := s.journal.appends.Do(ctx, struct{}{}, r); err != nil {
		return err
	}
	defer r.written()
	return s.replace(r.path, writing(r.data))
}

// commitRecords appends blobs to the current segment with one sync.
func (s *Store) commitRecords(_ context.Context, _ struct{}, calls []*groupcommit.Call[*pendingRecord]) (int, error) {
	j := &s.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.enabled || j.current != nil && j.current.full {
		return len(calls), errNotJournaled
	}
	if j.current == nil {
		created, err := s.createSegment()
		if err != nil {
			return len(calls), err
		}
		j.current = created
		j.open.Store(true)
		j.created <- struct{}{} // RunJournal has received the last one before it took that segment
	}
	size := 0
	for _, call := range calls {
		size += recordHeader + len(call.Item.name) + len(call.Item.data)
	}
	records := make([]byte, 0, size)
	for _, call := range calls {
		records = call.Item.appendTo(records, j.current.path)
	}
	if err := j.current.append(records); err != nil {
		return len(calls), err
	}
	j.current.writing.Add(len(calls))
	for _, call := range calls {
		j.current.unsynced = append(j.current.unsynced, call.Item.path)
		call.Item.written = j.current.writing.Done
	}
	return len(calls), nil
}

// RunJournal lets concurrent puts of small blobs share their syncs until ctx ends, and leaves the journal empty. Call
// it once, after Recover, in the only process that writes to the directory.
//
// If the files of a segment cannot be synced, RunJournal logs that and turns the journal off. The next Recover
// restores them.
func (s *Store) RunJournal(ctx context.Context, log *slog.Logger) {
	var replay sync.WaitGroup
	defer replay.Wait()
	replay.Go(func() { s.retryReplay(ctx, log) })
	j := &s.journal
	j.mu.Lock()
	j.enabled = true
	j.mu.Unlock()
	report := func(err error) {
		if err != nil {
			log.Error("cannot sync small blobs; the next start restores them from the journal", "error", err)
		}
	}
	defer func() { report(s.finishSegment(true)) }()
	for {
		select {
		case <-j.created:
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(checkpointAfter):
		case <-ctx.Done():
			return
		}
		if err := s.finishSegment(false); err != nil {
			report(err)
			return
		}
	}
}

// finishSegment makes the files of the current segment durable and removes it. With last, no other segment follows.
func (s *Store) finishSegment(last bool) error {
	j := &s.journal
	j.mu.Lock()
	g := j.current
	j.current = nil
	j.enabled = !last
	j.open.Store(false)
	j.mu.Unlock()
	if g == nil {
		return nil
	}
	_ = g.file.Close() // every acknowledged append was synced
	g.writing.Wait()
	if checkpoint(g.path, g.unsynced) == nil {
		return nil
	}
	// After a failed sync the kernel may have dropped the content, so syncing again would prove nothing.
	return s.replay(g.path)
}

// Recover restores the blobs of the journal, and removes what interrupted puts have left. No Put may be running, in
// any process. On a full disk the blobs are served from memory, and RunJournal writes their files once there is space.
func (s *Store) Recover() error {
	tmp := filepath.Join(s.dir, tmpDir)
	s.durable.Delete(tmp)
	if err := os.RemoveAll(tmp); err != nil {
		return err
	}
	dir := filepath.Join(s.dir, journalDir)
	segments, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, entry := range segments {
		if err := s.replayOrDefer(filepath.Join(dir, entry.Name())); err != nil {
			return fmt.Errorf("replay journal segment %s: %w", entry.Name(), err)
		}
	}
	return nil
}
