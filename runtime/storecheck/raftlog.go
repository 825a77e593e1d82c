package storecheck

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/minio/highwayhash"
)

// snapshotName has the term and the index of the last entry in a snapshot.
const snapshotName = "snap.%d.%d"

// position identifies an entry of a Raft log.
type position struct{ term, index uint64 }

// unknownEnd stands for the last entry of a log that ends in damage. No other log can prove that it has that entry.
var unknownEnd = position{term: math.MaxUint64}

// before orders logs by their last entries. The later log has everything that the earlier one has committed.
func (p position) before(q position) bool {
	return cmp.Or(cmp.Compare(p.term, q.term), cmp.Compare(p.index, q.index)) < 0
}

func (f *scan) noteEntry(p position) {
	if f.lastEntry.before(p) {
		f.lastEntry = p
	}
}

// lastEntry returns the position of a block's last entry. Its value starts with the leader's ID and the term.
func (b *block) lastEntry() position {
	const termOffset = prefixSize + 8
	if len(b.lastMessage) < termOffset+8 {
		return position{}
	}
	return position{
		term:  binary.LittleEndian.Uint64(b.lastMessage[termOffset:]),
		index: binary.LittleEndian.Uint64(b.lastMessage[4:]),
	}
}

func (s Store) groupsDir() string { return filepath.Join(s.Dir, "jetstream", systemAccount, "_js_") }

// RaftGroups returns the names of the Raft groups that have files in the store.
func (s Store) RaftGroups() ([]string, error) { return subdirectories(s.groupsDir()) }

// groupsByStream returns the Raft groups of each replicated stream.
func (s Store) groupsByStream() (map[string][]string, error) {
	groups, err := s.RaftGroups()
	byStream := map[string][]string{}
	for _, group := range groups {
		if labels := readConfig(filepath.Join(s.groupsDir(), group)).Metadata; labels["type"] == "stream" {
			byStream[labels["stream"]] = append(byStream[labels["stream"]], group)
		}
	}
	return byStream, err
}

// StreamsWithDamagedRaftLogs returns the sorted names of the streams whose Raft logs the server cannot replay whole.
// StreamList can be one of them, also while it is being fetched again.
func (s Store) StreamsWithDamagedRaftLogs() (streams []string, _ error) {
	byStream, err := s.groupsByStream()
	if err != nil {
		return nil, err
	}
	aside, err := s.asideReports()
	if err != nil {
		return nil, err
	}
	byStream[StreamList] = []string{StreamList}
	for _, stream := range slices.Sorted(maps.Keys(byStream)) {
		found, err := s.scanRaftLogs(byStream[stream])
		if err != nil {
			return nil, err
		}
		if len(found.raftFaults) > 0 || stream == StreamList && slices.ContainsFunc(aside, isListBeingRebuilt) {
			streams = append(streams, stream)
		}
	}
	return streams, nil
}

// scanRaftLogs verifies the logs and snapshots of Raft groups. The server truncates a log at a damaged entry, and after
// a crash the stream too. It then still votes, so it could elect a node that lacks writes which it had confirmed. It
// does not start a group whose snapshot is damaged.
func (s Store) scanRaftLogs(groups []string) (found scan, _ error) {
	for _, group := range groups {
		if err := errors.Join(s.scanEntries(group, &found), s.scanSnapshot(group, &found)); err != nil {
			return scan{}, err
		}
	}
	return found, nil
}

func (s Store) scanEntries(group string, found *scan) error {
	dir := filepath.Join(s.groupsDir(), group, "msgs")
	indexes, err := blocksIn(dir)
	if err != nil {
		return err
	}
	for _, index := range indexes {
		last := index == indexes[len(indexes)-1]
		atEnd := func(bad span) bool { return last && bad.nextStored.IsZero() }
		// Each entry is synced before it is confirmed, and before the next is written. Tombstones share a sync.
		interrupted := func(_ *block, bad span) bool { return bad.torn && atEnd(bad) }
		name := strconv.Itoa(index) + ".blk"
		b, faults, err := scanFile(filepath.Join(dir, name), group, index, interrupted)
		if err != nil {
			return err
		}
		found.noteEntry(b.lastEntry())
		if len(faults) == 0 {
			continue
		}
		// The descriptions of the faults could quote an entry, which has no subject.
		fault := fmt.Sprintf("%s of the Raft log %s has damaged entries", name, group)
		found.raftFaults = append(found.raftFaults, fault)
		unreadable := len(b.data) == 0
		if last && unreadable || slices.ContainsFunc(b.bad, atEnd) {
			found.noteEntry(unknownEnd)
		}
	}
	return nil
}

// scanSnapshot verifies the snapshot that the server would load. The server replaces snapshots atomically.
func (s Store) scanSnapshot(group string, found *scan) error {
	dir := filepath.Join(s.groupsDir(), group, "snapshots")
	name, last, err := latestSnapshot(dir)
	if name == "" {
		return err
	}
	found.noteEntry(last)
	data, err := os.ReadFile(filepath.Join(dir, name))
	switch {
	case errors.Is(err, fs.ErrNotExist): // a running server has written a later one
	case err != nil && !isUnreadable(err):
		return err
	case err != nil || !snapshotIntact(group, data):
		found.raftFaults = append(found.raftFaults, fmt.Sprintf("%s of the Raft log %s is damaged", name, group))
	}
	return nil
}

// latestSnapshot returns an empty name if there is none.
func latestSnapshot(dir string) (name string, last position, _ error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return "", last, nil
	}
	if err != nil {
		return "", last, err
	}
	for _, entry := range entries {
		var p position
		_, err := fmt.Sscanf(entry.Name(), snapshotName, &p.term, &p.index)
		complete := err == nil && entry.Name() == fmt.Sprintf(snapshotName, p.term, p.index)
		if complete && last.before(p) {
			name, last = entry.Name(), p
		}
	}
	return name, last, nil
}

func snapshotIntact(group string, data []byte) bool {
	end := len(data) - checksumSize
	if end <= 0 {
		return false
	}
	key := sha256.Sum256([]byte(group))
	digest, _ := highwayhash.New64(key[:]) // fails only for a key of another size
	digest.Write(data[:end])
	return bytes.Equal(digest.Sum(nil), data[end:])
}

// moveRaftLog moves the entries and snapshots of a group into a directory. The term and the vote stay, or the server
// could vote twice in one term.
func (s Store) moveRaftLog(group, target string) error {
	dir := filepath.Join(s.groupsDir(), group)
	// The snapshot goes first: after a crash it would pass for a whole log, but the server discards entries without it.
	for _, part := range []string{"snapshots", "msgs"} {
		err := os.Rename(filepath.Join(dir, part), filepath.Join(target, group+"-"+part))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := syncPath(dir); err != nil {
			return err
		}
	}
	return nil
}
