package storecheck

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mulgadc/spinifex/foundation/testfast"
)

const (
	// A stream is verified again after minInterval, or as much later as keeps its average below averageRate.
	minInterval = 30 * time.Second / testfast.Divisor
	// averageRate and peakRate are in bytes per second.
	averageRate = 256 << 10
	peakRate    = 32 << 20
)

// Scrubber verifies the streams of a running server, and records the damage that it finds.
type Scrubber struct {
	store Store
	log   *slog.Logger
	// recovering returns those of the streams that the server is still recovering, during which it truncates blocks.
	recovering func(streams []string) []string

	mu      sync.Mutex
	streams map[string]scrubbed
	// restarts counts the calls of Reset.
	restarts int
}

// scrubbed is the result of the last verification of a stream.
type scrubbed struct {
	due    time.Time
	blocks map[int]fingerprint
	err    error
}

// fingerprint tells whether a block still has what it had. The server truncates a block at a record whose length or
// sequence is damaged, which leaves a file that looks intact. Every other change appends, or replaces the file.
type fingerprint struct {
	file     fileID
	size     int
	checksum [checksumSize]byte // of the record that ends at size
}

// fileID includes the creation time because inode numbers are reused. It is zero where that is not known.
type fileID struct {
	inode   uint64
	created unix.StatxTimestamp
}

// NewScrubber returns a Scrubber for a store that has just been verified.
func NewScrubber(store Store, recovering func(streams []string) []string, log *slog.Logger) *Scrubber {
	return &Scrubber{store: store, log: log, recovering: recovering, streams: map[string]scrubbed{}}
}

// Run verifies each stream when it is due, until ctx ends.
func (s *Scrubber) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(minInterval / 3):
			s.Scrub(ctx, time.Now())
		}
	}
}

// Reset forgets what the blocks had. It must be called when the server restarts.
func (s *Scrubber) Reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.streams)
	s.restarts++
}

// Scrub verifies the streams that are due at a time.
func (s *Scrubber) Scrub(ctx context.Context, now time.Time) {
	names, err := s.store.streams()
	if err != nil {
		return // Store.Reports fails in the same way, and that is reported
	}
	s.mu.Lock()
	maps.DeleteFunc(s.streams, func(known string, _ scrubbed) bool { return !slices.Contains(names, known) })
	before := maps.Clone(s.streams)
	restarts := s.restarts
	s.mu.Unlock()
	recovering := s.recovering(names)
	for _, name := range names {
		if now.Before(before[name].due) {
			continue
		}
		found, next := s.scrubStream(ctx, name, before[name].blocks, !slices.Contains(recovering, name))
		s.mu.Lock()
		outdated := ctx.Err() != nil || s.restarts != restarts
		if !outdated {
			if len(found.faults) > 0 {
				next.err = s.record(name, found)
			}
			s.streams[name] = next
		}
		s.mu.Unlock()
		if outdated {
			return
		}
	}
}

func (s *Scrubber) scrubStream(
	ctx context.Context, stream string, before map[int]fingerprint, settled bool,
) (scan, scrubbed) {
	var found scan
	next := scrubbed{blocks: map[int]fingerprint{}}
	indexes, err := s.store.blocks(stream)
	if err != nil {
		return found, scrubbed{err: err}
	}
	total := 0
	for _, index := range indexes {
		beingWritten := func(b *block, bad span) bool {
			return bad.torn && (!settled || index == indexes[len(indexes)-1] && bad.to == len(b.data))
		}
		id := identify(s.store.blockFile(stream, index))
		b, faults, err := s.store.scanBlock(stream, index, beingWritten)
		if err != nil {
			return found, scrubbed{err: err, blocks: before}
		}
		if id != (fileID{}) && id == identify(s.store.blockFile(stream, index)) {
			if was, known := before[index]; known && was.file == id && !was.matches(b) {
				faults = append(faults, fmt.Sprintf("%d.blk has been truncated", index))
			}
			if settled {
				next.blocks[index] = fingerprintOf(id, b)
			}
		}
		found.faults = append(found.faults, faults...)
		found.lastSeq = max(found.lastSeq, b.lastSeq)
		total += len(b.data)
		select {
		case <-ctx.Done():
			return found, next
		case <-time.After(time.Duration(len(b.data)) * time.Second / peakRate):
		}
	}
	next.due = time.Now().Add(max(minInterval, time.Duration(total/averageRate)*time.Second))
	return found, next
}

func identify(file string) fileID {
	var stat unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, file, 0, unix.STATX_INO|unix.STATX_BTIME, &stat)
	if err != nil || stat.Mask&unix.STATX_BTIME == 0 {
		return fileID{}
	}
	return fileID{inode: stat.Ino, created: stat.Btime}
}

func fingerprintOf(id fileID, b *block) fingerprint {
	f := fingerprint{file: id, size: len(b.data)}
	if len(b.bad) > 0 {
		f.size = b.bad[0].from
	}
	copy(f.checksum[:], b.data[max(0, f.size-checksumSize):f.size])
	return f
}

func (f fingerprint) matches(b *block) bool {
	return f.size == 0 || len(b.data) >= f.size && bytes.HasSuffix(b.data[:f.size], f.checksum[:])
}

// Record marks a stream as damaged for a reason that the server has given.
func (s *Scrubber) Record(stream, detail string) {
	if err := s.record(stream, scan{faults: []string{detail}}); err != nil {
		s.log.Error("cannot record the damage of a stream", "stream", stream, "error", err)
	}
}

// record writes the first damage of a stream to disk, because the server may destroy the evidence.
func (s *Scrubber) record(stream string, found scan) error {
	if readReport(s.store.streamDir(stream), stream) != nil {
		return nil
	}
	r := s.store.reportOf(stream, found)
	s.log.Error("this node's copy of a stream is damaged; run spinifex doctor", "stream", stream, "damage", r.Detail)
	if err := writeReport(*r); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s, which cannot be recorded: %w", r.Detail, err)
	}
	return nil
}

// Unverified returns the streams whose last verification failed.
func (s *Scrubber) Unverified() []Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	var reports []Report
	for _, name := range slices.Sorted(maps.Keys(s.streams)) {
		if err := s.streams[name].err; err != nil {
			reports = append(reports, Report{
				Stream: name, State: Unverified, Detail: err.Error(), Path: s.store.streamDir(name),
			})
		}
	}
	return reports
}
