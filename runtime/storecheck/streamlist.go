package storecheck

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
)

// StreamList is the Raft group that lists the streams of a cluster, and is reported like a stream of that name. Every
// server deletes the streams that the elected list lacks.
const StreamList = "_meta_"

// scanStreamList verifies the list of streams. Its last sequence is 0 if the server has none.
func (s Store) scanStreamList() (scan, error) {
	found, err := s.scanRaftLogs([]string{StreamList})
	if found.openEnded {
		found.lastSeq = math.MaxUint64 // no other node can prove that it has every entry
	}
	return found, err
}

func (s Store) streamListReport(found scan) *Report {
	return newReport(StreamList, filepath.Join(s.groupsDir(), StreamList), found)
}

func (s Store) inspectStreamList() (Copy, error) {
	found, err := s.scanStreamList()
	if err != nil {
		return Copy{}, err
	}
	if r := s.streamListReport(found); r != nil {
		return Copy{Condition: CopyDamaged, LastSeq: r.LastSeq, Damage: r.Detail}, nil
	}
	if found.lastSeq == 0 {
		return Copy{Condition: CopyAbsent}, nil
	}
	return Copy{Condition: CopyIntact, LastSeq: found.lastSeq}, nil
}

// streamListReplaceable reports whether an intact node has every committed entry of a damaged list. Unlike with a
// stream, it does not matter who leads: Raft never skips a damaged entry.
func streamListReplaceable(r Report, others Copies) bool {
	members := len(others) + 1
	doubtful := members - others.Count(CopyIntact, CopyUnchecked)
	upToDate := func(c Copy) bool { return c.Condition == CopyIntact && c.LastSeq >= r.LastSeq }
	return doubtful < members/2+1 || slices.ContainsFunc(others, upToDate)
}

// moveStreamListAside leaves the streams in place. The server deletes none before it has fetched the list.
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
