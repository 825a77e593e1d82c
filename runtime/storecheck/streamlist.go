package storecheck

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
)

// StreamList is the Raft group that lists the streams of a cluster, and is reported like a stream of that name. Every
// server deletes the streams that the elected list lacks.
const StreamList = "_meta_"

func isListBeingRebuilt(r Report) bool { return r.Stream == StreamList && r.State == Rebuilding }

func (s Store) streamListReport(found scan) *Report {
	return newReport(StreamList, filepath.Join(s.groupsDir(), StreamList), found)
}

func (s Store) inspectStreamList() (Copy, error) {
	found, err := s.scanRaftLogs([]string{StreamList})
	if err != nil {
		return Copy{}, err
	}
	if r := s.streamListReport(found); r != nil {
		return Copy{Condition: CopyDamaged, Damage: r.Detail}, nil
	}
	if found.lastEntry.index == 0 {
		return Copy{Condition: CopyEmpty}, nil
	}
	if forming, err := s.listHasRestores(); forming || err != nil {
		return Copy{Condition: CopyForming}, err
	}
	return Copy{Condition: CopyIntact, Term: found.lastEntry.term, LastSeq: found.lastEntry.index}, nil
}

// listHasRestores reports whether an entry after the snapshot restores a stream. A server that fetches such an entry
// takes it for a new restore, and panics if it has the stream already. A snapshot replaces it within a minute.
func (s Store) listHasRestores() (bool, error) {
	dir := filepath.Join(s.groupsDir(), StreamList)
	_, snapshot, err := latestSnapshot(filepath.Join(dir, "snapshots"))
	if err != nil {
		return false, err
	}
	indexes, err := blocksIn(filepath.Join(dir, "msgs"))
	if err != nil {
		return false, err
	}
	for _, index := range indexes {
		file := filepath.Join(dir, "msgs", strconv.Itoa(index)+".blk")
		b, _, err := scanFile(file, StreamList, index, tolerateNothing)
		if err != nil {
			return false, err
		}
		for rest := b.withoutBadSpans(); len(rest) > 0; {
			record := rest[:binary.LittleEndian.Uint32(rest)&^hasHeaders]
			rest = rest[len(record):]
			uncompacted := binary.LittleEndian.Uint64(record[4:])&^sequenceFlags > snapshot.index
			if uncompacted && bytes.Contains(record, []byte(`"restore_state":`)) {
				return true, nil
			}
		}
	}
	return false, nil
}

// streamListReplaceable reports whether an intact node has every committed entry of a damaged list. Unlike with a
// stream, it does not matter who leads: Raft never skips a damaged entry.
func streamListReplaceable(r Report, others Copies) bool {
	if others.Count(CopyForming) > 0 {
		return false
	}
	members := len(others) + 1
	doubtful := members - others.Count(CopyIntact, CopyUnchecked)
	if doubtful < members/2+1 {
		return true
	}
	// An empty list's vote counts only if all nodes vote, so until then the node may as well keep its entries.
	upToDate := func(c Copy) bool {
		return c.Condition == CopyIntact && !position{c.Term, c.LastSeq}.before(r.lastEntry)
	}
	return others.Count(CopyUnreachable) == 0 && slices.ContainsFunc(others, upToDate)
}

// moveStreamListAside leaves the streams in place.
func (s Store) moveStreamListAside(r Report) error {
	r.Path = s.newAsidePath(StreamList)
	if err := os.MkdirAll(r.Path, 0o700); err != nil {
		return err
	}
	if err := errors.Join(writeReport(r), syncPath(s.asideDir()), syncPath(s.Dir)); err != nil {
		return err
	}
	return s.moveRaftLog(StreamList, r.Path)
}
