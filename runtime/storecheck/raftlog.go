package storecheck

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
)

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
func (s Store) StreamsWithDamagedRaftLogs() (streams []string, _ error) {
	byStream, err := s.groupsByStream()
	if err != nil {
		return nil, err
	}
	for _, stream := range slices.Sorted(maps.Keys(byStream)) {
		faults, err := s.scanRaftLogs(byStream[stream])
		if err != nil {
			return nil, err
		}
		if len(faults) > 0 {
			streams = append(streams, stream)
		}
	}
	return streams, nil
}

// scanRaftLogs describes the damage in the logs of Raft groups. The server truncates a log at a damaged entry, and
// after a crash the stream too. It then still votes, so it could elect a node that lacks writes which it had confirmed.
func (s Store) scanRaftLogs(groups []string) (faults []string, _ error) {
	for _, group := range groups {
		dir := filepath.Join(s.groupsDir(), group, "msgs")
		indexes, err := blocksIn(dir)
		if err != nil {
			return nil, err
		}
		for _, index := range indexes {
			// Each entry is synced before it is confirmed, and before the next is written. Tombstones share a sync.
			interrupted := func(b *block, bad span) bool {
				return bad.torn && index == indexes[len(indexes)-1] && bad.nextStored.IsZero()
			}
			name := strconv.Itoa(index) + ".blk"
			_, found, err := scanFile(filepath.Join(dir, name), group, index, interrupted)
			if err != nil {
				return nil, err
			}
			if len(found) > 0 { // their descriptions could quote an entry, which has no subject
				faults = append(faults, fmt.Sprintf("%s of the Raft log %s has damaged entries", name, group))
			}
		}
	}
	return faults, nil
}
