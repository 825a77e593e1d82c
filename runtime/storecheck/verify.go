package storecheck

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// unsyncedFor is how long before a crash the blocks of a replicated stream may not have been synced. The server syncs
// them every two minutes, and replays the rest from the Raft log.
const unsyncedFor = 5 * time.Minute

// scan is the result of reading all blocks of a stream.
type scan struct {
	faults []string
	// raftFaults are those of the stream's Raft log.
	raftFaults []string
	lastSeq    uint64
	// lastEntry is the latest entry that the Raft log may have had.
	lastEntry position
}

// Verify reads every stream of a server that is not running, and returns the copies that are Damaged or Salvaged. It
// changes nothing.
func (s Store) Verify(ctx context.Context) ([]Report, error) {
	reports, _, err := s.verify(ctx, nil)
	return reports, err
}

// VerifyWithRaftLogs is Verify for a server that is to rejoin its cluster, where a copy is also damaged if its Raft log
// is, and StreamList is verified too. It also returns the last sequence of each stream.
func (s Store) VerifyWithRaftLogs(ctx context.Context) (reports []Report, lastSeqs map[string]uint64, _ error) {
	groups, err := s.groupsByStream()
	if err != nil {
		return nil, nil, fmt.Errorf("verify the Raft logs: %w", err)
	}
	list, err := s.scanRaftLogs([]string{StreamList})
	if err != nil {
		return nil, nil, fmt.Errorf("verify the list of streams: %w", err)
	}
	reports, lastSeqs, err = s.verify(ctx, groups)
	if r := s.streamListReport(list); r != nil && err == nil {
		reports = append(reports, *r)
	}
	return reports, lastSeqs, err
}

func (s Store) verify(
	ctx context.Context, groups map[string][]string,
) (reports []Report, lastSeqs map[string]uint64, _ error) {
	streams, err := s.streams()
	if err != nil {
		return nil, nil, fmt.Errorf("verify the store: %w", err)
	}
	lastSeqs = map[string]uint64{}
	for _, stream := range streams {
		found, err := s.scanStream(ctx, stream, groups[stream])
		if err != nil {
			return nil, nil, fmt.Errorf("verify the stream %s: %w", stream, err)
		}
		lastSeqs[stream] = found.lastSeq
		if r := s.reportOf(stream, found); r != nil {
			reports = append(reports, *r)
		}
	}
	return reports, lastSeqs, nil
}

// reportOf combines a scan with the damage that was recorded earlier. It returns nil for an intact copy.
func (s Store) reportOf(stream string, found scan) *Report {
	if r := newReport(stream, s.streamDir(stream), found); r != nil {
		return r
	}
	recorded := s.streamReport(stream)
	if recorded != nil {
		recorded.LastSeq = max(recorded.LastSeq, found.lastSeq)
	}
	return recorded
}

// newReport returns nil if the scan has found no damage.
func newReport(stream, dir string, found scan) *Report {
	faults := slices.Concat(found.raftFaults, found.faults)
	if len(faults) == 0 {
		return nil
	}
	r := &Report{
		Stream: stream, State: Damaged, Detail: faults[0], Found: time.Now().UTC(), LastSeq: found.lastSeq,
		Path: dir, InRaftLog: len(found.raftFaults) > 0, lastEntry: found.lastEntry,
	}
	if more := len(faults) - 1; more > 0 {
		r.Detail += fmt.Sprintf(", and there are %d more errors", more)
	}
	return r
}

// scanStream verifies a stream and the logs of the given Raft groups as the server would find them if it started now.
func (s Store) scanStream(ctx context.Context, stream string, groups []string) (scan, error) {
	indexes, err := s.blocks(stream)
	if err != nil {
		return scan{}, err
	}
	closed := s.closedSizes(stream)
	found := scan{faults: s.shrunkBlocks(stream, closed)}
	for _, index := range indexes {
		if ctx.Err() != nil {
			return scan{}, context.Cause(ctx)
		}
		last := indexes[len(indexes)-1]
		tolerated := func(b *block, bad span) bool {
			switch {
			case closed != nil || !bad.torn:
				return false
			case s.Clustered:
				modified := s.modified(stream, index)
				return s.modified(stream, last).Sub(modified) < unsyncedFor && !s.wasSynced(b, bad, modified)
			}
			return index == last && bad.to == len(b.data)
		}
		b, faults, err := s.scanBlock(stream, index, tolerated)
		if err != nil {
			return scan{}, err
		}
		found.faults = append(found.faults, faults...)
		found.lastSeq = max(found.lastSeq, b.lastSeq)
	}
	logs, err := s.scanRaftLogs(groups)
	found.raftFaults = logs.raftFaults
	return found, err
}

// shrunkBlocks describes the blocks that have lost data since a clean stop.
func (s Store) shrunkBlocks(stream string, sizes map[int]int64) []string {
	var faults []string
	for _, index := range slices.Sorted(maps.Keys(sizes)) {
		info, err := os.Stat(s.blockFile(stream, index))
		switch {
		case errors.Is(err, fs.ErrNotExist) && sizes[index] > 0:
			faults = append(faults, fmt.Sprintf("%d.blk is missing", index))
		case err == nil && info.Size() < sizes[index]:
			faults = append(faults, fmt.Sprintf("%d.blk has %d of its %d bytes", index, info.Size(), sizes[index]))
		}
	}
	return faults
}

func (s Store) modified(stream string, index int) time.Time {
	info, err := os.Stat(s.blockFile(stream, index))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

func (s Store) scanBlock(stream string, index int, tolerated func(*block, span) bool) (*block, []string, error) {
	return scanFile(s.blockFile(stream, index), stream, index, tolerated)
}

// scanFile reads a block of a stream or Raft group, and describes its damage. A block that the server has just deleted
// is empty.
func scanFile(file, owner string, index int, tolerated func(*block, span) bool) (*block, []string, error) {
	var b *block
	var faults []string
	// A running server may truncate the file and append to it during a read, so damage has to be seen twice.
	for range 2 {
		data, err := os.ReadFile(file)
		faults = nil
		switch {
		case isUnreadable(err):
			data = nil
			faults = []string{err.Error()}
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return nil, nil, err
		}
		b = parseBlock(owner, index, data)
		for _, bad := range b.bad {
			if !tolerated(b, bad) {
				faults = append(faults, b.describe(filepath.Base(file), bad))
			}
		}
		if len(faults) == 0 {
			break
		}
	}
	return b, faults, nil
}

// isUnreadable reports whether the disk or the file system has found a file damaged.
func isUnreadable(err error) bool {
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG) || errors.Is(err, syscall.EUCLEAN)
}
